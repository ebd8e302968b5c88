package probe

import "slices"

// ListedModel is an entry of /v1/models.
type ListedModel struct {
	ID     string
	Root   string // its checkpoint; "" if not reported
	Parent string // the base model of a LoRA adapter; "" for any other model
}

// Adapters returns the LoRA adapters that the server lists, except those of another model than [Capabilities].Model.
func (c *Capabilities) Adapters() (names []string) {
	for _, entry := range c.Listed {
		isOtherParent := func(m ListedModel) bool {
			isAlias := m.ID == c.Model || (m.Root != "" && m.Root == c.Root)
			return m.ID == entry.Parent && !isAlias
		}
		if entry.Parent != "" && (c.ModelIsAdapter || !slices.ContainsFunc(c.Listed, isOtherParent)) {
			names = append(names, entry.ID)
		}
	}
	return names
}
