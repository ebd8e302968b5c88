package servercmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
)

// AdapterCountKey may stand among the settings of a command that is to be written. The server then keeps at least that
// many LoRA adapters in host memory.
const AdapterCountKey = "trace.adapters"

// The flags for LoRA that both engines name alike.
const (
	enableLoRAFlag  = "enable-lora"
	loRARankFlag    = "max-lora-rank"
	loRATargetsFlag = "lora-target-modules"
)

// overlapLoadingFlag makes SGLang pin its adapters in host memory, which may then hold at most maxPinnedPerSlot of them
// for each slot (check_lora_server_args).
const (
	overlapLoadingFlag = "enable-lora-overlap-loading"
	maxPinnedPerSlot   = 2
)

// adapterSyntax holds an engine's other flags for LoRA. It is zero if the engine's adapters are not modelled.
type adapterSyntax struct {
	slotsFlag, hostFlag, listFlag string
	defaultSlots                  int
	// hostDefaultsToSlots is set if the host memory holds only as many adapters as the GPU, unless hostFlag is given.
	hostDefaultsToSlots bool
	// listEnables is set if listFlag turns LoRA on, and tells the server the adapters' target modules.
	listEnables bool
}

// adapterFlagPattern matches the names of all flags for LoRA.
var adapterFlagPattern = lazyregexp.New(`\bloras?\b`)

// IsAdapterFlag reports whether a flag concerns LoRA.
func IsAdapterFlag(name string) bool { return adapterFlagPattern.MatchString(name) }

// IsSlotFlag reports whether an option, such as --max-loras, is modelled in any run that has LoRA slots.
func IsSlotFlag(option string) bool {
	return slices.ContainsFunc(writableEngines, func(s *engineSyntax) bool {
		modelled := []string{enableLoRAFlag, s.adapters.slotsFlag, s.adapters.listFlag}
		return slices.Contains(modelled, strings.TrimPrefix(option, "--"))
	})
}

func (c *Command) enablesAdapters() bool {
	flags := &c.syntax.adapters
	if enabled := c.flagValues[enableLoRAFlag]; enabled != "" {
		return enabled == "true"
	}
	return flags.listEnables && c.flagValues[flags.listFlag] != ""
}

// withoutAdapters returns a copy of the command that has no values for LoRA.
func (c *Command) withoutAdapters() *Command {
	plain := *c
	plain.flagValues = maps.Clone(c.flagValues)
	maps.DeleteFunc(plain.flagValues, func(name, _ string) bool { return IsAdapterFlag(name) })
	return &plain
}

// hasUnequalSlots reports whether the pool's servers differ in the number or the rank of their LoRA slots.
func (p Pool) hasUnequalSlots() bool {
	type slotShape struct{ count, rank int }
	shapes := map[slotShape]bool{}
	for _, c := range p.Commands {
		if c.Follows() {
			continue
		}

		var shape slotShape
		if c.enablesAdapters() {
			shape.count, shape.rank = c.AdapterSlots()
		}
		shapes[shape] = true
	}
	return len(shapes) > 1
}

// leaveAdaptersOut removes the settings for LoRA, and lists it as unmodelled.
func (t *Translation) leaveAdaptersOut() {
	t.Settings = slices.DeleteFunc(t.Settings, func(s Setting) bool {
		return s.Key == tunable.MaxLoRAs || s.Key == tunable.MaxLoRARank
	})
	t.Unmodelled = append(t.Unmodelled, "--"+enableLoRAFlag, "the unequal LoRA slots")
}

// listedAdapter is an item of --lora-modules or --lora-paths.
type listedAdapter struct {
	name     string // "" if it cannot be read
	path     string
	isPinned bool
}

// listedAdapters reads items of the forms NAME=PATH, PATH and JSON (vLLM's LoRAParserAction, and SGLang's
// check_lora_server_args).
func (c *Command) listedAdapters() (adapters []listedAdapter) {
	for item := range strings.SplitSeq(c.flagValues[c.syntax.adapters.listFlag], itemSeparator) {
		item = strings.TrimSpace(item)
		if item == "" {
			continue
		}

		var adapter listedAdapter
		if item[0] == '{' || item[0] == '[' {
			fields := laxjson.Parse(script.QuoteUnknown(item))
			adapter.name = cmp.Or(fields.Get("name").Str, fields.Get("lora_name").Str)
			adapter.path = cmp.Or(fields.Get("path").Str, fields.Get("lora_path").Str)
			adapter.isPinned = fields.Get("pinned").Bool()
		} else if !script.IsUnknown(item) { // a variable may hold any number of items
			adapter.name, adapter.path, _ = strings.Cut(item, "=")
		}

		adapter.name = script.Show(credentials.ReplaceAllString(adapter.name, "$1$2"))
		adapters = append(adapters, adapter)
	}
	return adapters
}

// Adapters returns what the command says of its LoRA adapters. It is zero unless the command enables them.
func (c *Command) Adapters() (served deploy.ServedAdapters) {
	if !c.enablesAdapters() {
		return served
	}

	isListed := map[string]bool{}
	for _, adapter := range c.listedAdapters() {
		if adapter.name != "" && !isListed[adapter.name] {
			isListed[adapter.name] = true
			served.Names = append(served.Names, adapter.name)
		}
	}

	flags := &c.syntax.adapters
	served.HostLimit = int(positiveOrZero(c.flagValues[flags.hostFlag]))
	if hostText := c.flagValues[flags.hostFlag]; flags.hostDefaultsToSlots && (hostText == "" || hostText == "None") {
		served.HostLimit, _ = c.AdapterSlots()
	}
	return served
}

// AdapterPaths returns the paths of the listed adapters by their names, without the credentials or the query of a URL.
func (c *Command) AdapterPaths() map[string]string {
	pathsByName := map[string]string{}
	for _, adapter := range c.listedAdapters() {
		path, _, _ := strings.Cut(adapter.path, "?")
		pathsByName[adapter.name] = script.Show(credentials.ReplaceAllString(path, "$1$2"))
	}
	return pathsByName
}

// AdapterSlots returns the number and the rank of the slots that the server has if it enables LoRA.
func (c *Command) AdapterSlots() (slots, rank int) {
	flags := &c.syntax.adapters
	slots = int(positiveOrZero(c.flagValues[flags.slotsFlag]))
	rank = int(positiveOrZero(c.flagValues[loRARankFlag]))
	return cmp.Or(slots, flags.defaultSlots), cmp.Or(rank, deploy.DefaultLoRARank)
}

// translateAdapters sets the slots and their rank. The flags stay unmodelled if LoRA is off, or if a variable holds the
// number of slots.
func (t *translator) translateAdapters(c *Command) error {
	flags := &c.syntax.adapters
	isKnown := func(name string) bool { return script.Variables(t.remaining[name]) == nil }
	if !c.enablesAdapters() || !isKnown(flags.slotsFlag) {
		for _, name := range []string{flags.slotsFlag, loRARankFlag} {
			if t.take(name) != "" { // its row must not set its key
				t.Unmodelled = append(t.Unmodelled, "--"+name)
			}
		}
		return nil
	}
	if _, err := t.peekCounts(flags.slotsFlag, loRARankFlag); err != nil {
		return err
	}

	slots, rank := c.AdapterSlots()
	t.take(enableLoRAFlag)
	t.setKey(flags.slotsFlag, tunable.MaxLoRAs, slots)
	if isKnown(loRARankFlag) {
		t.setKey(loRARankFlag, tunable.MaxLoRARank, rank)
	}
	if isKnown(flags.hostFlag) {
		t.take(flags.hostFlag)
	}

	t.take(flags.listFlag)
	for _, adapter := range c.listedAdapters() {
		if adapter.isPinned {
			t.Unmodelled = append(t.Unmodelled, "the pinning in --"+flags.listFlag)
		}
		if adapter.name == "" {
			t.Unmodelled = append(t.Unmodelled, "an unreadable item in --"+flags.listFlag)
		}
	}
	return nil
}

// writeAdapters is the inverse of [translator.translateAdapters].
func (b *commandBuilder) writeAdapters() {
	flags := &b.syntax.adapters
	slots, _ := strconv.Atoi(b.take(tunable.MaxLoRAs))
	rank, _ := strconv.Atoi(b.take(tunable.MaxLoRARank))
	numAdapters, _ := strconv.Atoi(b.take(AdapterCountKey))
	if slots == 0 {
		return
	}

	b.addFlag(enableLoRAFlag)
	b.addFlag(flags.slotsFlag, slots)
	b.addFlag(loRARankFlag, cmp.Or(rank, deploy.DefaultLoRARank))
	if flags.hostDefaultsToSlots && numAdapters > 0 {
		b.addFlag(flags.hostFlag, max(slots, numAdapters))
	}
	if flags.listEnables { // without a list, the server does not start unless it is told the modules
		b.addFlag(loRATargetsFlag, "all")
	}
}

// AdapterNotes says how to load adapters if the line has slots for them, but lists none.
func (l *Line) AdapterNotes() []string {
	if !l.hasFlag(enableLoRAFlag) || l.hasFlag(l.syntax.adapters.listFlag) {
		return nil
	}
	return []string{fmt.Sprintf(
		"The server's command enables LoRA but loads no adapters, so add --%s with a NAME=PATH for each, unless you load them at run time.",
		l.syntax.adapters.listFlag)}
}

// adapterChanges returns the changes that the wanted slots imply for the flags without a key: room for all adapters in
// host memory, or the removal of these flags if no slot is wanted. It deletes [AdapterCountKey] from want.
func (c *Command) adapterChanges(want map[string]json.RawMessage) (changes []Change) {
	wanted := commandBuilder{remaining: want}
	numAdapters, _ := strconv.Atoi(wanted.take(AdapterCountKey))
	slots, err := strconv.Atoi(wanted.peek(tunable.MaxLoRAs))
	if err != nil {
		return nil
	}

	if slots == 0 {
		for _, a := range c.arguments {
			if IsAdapterFlag(a.Name) {
				changes = append(changes, Change{Name: a.Name})
			}
		}
		return changes
	}

	flags, served := &c.syntax.adapters, c.Adapters()
	needed := max(slots, numAdapters, len(served.Names))
	isLimited := served.HostLimit > 0 || (flags.hostDefaultsToSlots && !c.enablesAdapters())
	if isLimited && served.HostLimit < needed {
		changes = append(changes, Change{flags.hostFlag, "--" + flags.hostFlag, strconv.Itoa(needed)})
	}
	if c.flagValues[overlapLoadingFlag] == "true" && max(needed, served.HostLimit) > maxPinnedPerSlot*slots {
		changes = append(changes, Change{Name: overlapLoadingFlag})
	}
	return changes
}

// adapterRefusal says why the engine would reject the flags for LoRA, or returns "" (vLLM's LoRAConfig, and SGLang's
// check_lora_server_args). A variable may hold any value.
func (c *Command) adapterRefusal() string {
	slots, _ := c.AdapterSlots()
	flags := &c.syntax.adapters
	if limit := c.Adapters().HostLimit; c.hasKnownValue(flags.slotsFlag) && limit > 0 && limit < slots {
		return "--" + flags.hostFlag + " must be at least --" + flags.slotsFlag + ", which is " + strconv.Itoa(slots)
	}

	if c.Engine() != "sglang" || !c.enablesAdapters() {
		return ""
	}
	return c.sglangAdapterRefusal()
}

func (c *Command) sglangAdapterRefusal() string {
	flags := &c.syntax.adapters
	slots, _ := c.AdapterSlots()
	limit := c.Adapters().HostLimit
	numListed := len(lists.Filter(c.listedAdapters(), func(a listedAdapter) bool { return a.name != "" }))

	lacks := func(flag string) bool { return c.showsAllFlags() && c.flagValues[flag] == "" }
	pinsTooMany := lacks(flags.hostFlag) || (c.hasKnownValue(flags.slotsFlag) && limit > maxPinnedPerSlot*slots)

	switch {
	case lacks(flags.listFlag) && (lacks(loRARankFlag) || lacks(loRATargetsFlag)):
		return fmt.Sprintf("without --%s, --%s needs both --%s and --%s",
			flags.listFlag, enableLoRAFlag, loRARankFlag, loRATargetsFlag)
	case limit > 0 && numListed > limit:
		return fmt.Sprintf("--%s must be at least the number of --%s, which is %d", flags.hostFlag, flags.listFlag, numListed)
	case c.flagValues[overlapLoadingFlag] == "true" && pinsTooMany:
		return fmt.Sprintf("--%s needs a --%s of at most twice --%s, which is %d",
			overlapLoadingFlag, flags.hostFlag, flags.slotsFlag, slots)
	}
	return ""
}

// hasKnownValue reports whether the value of a flag, or its default, depends on no variable.
func (c *Command) hasKnownValue(flag string) bool { return script.Variables(c.flagValues[flag]) == nil }

// dropUnusedAdapterValues removes the defaults for LoRA from the report of a server that does not enable it.
func dropUnusedAdapterValues(values map[string]string) {
	isEnabled := values[enableLoRAFlag] == "true" || (values[enableLoRAFlag] == "" && values["lora-paths"] != "")
	maps.DeleteFunc(values, func(name, _ string) bool {
		return !isEnabled && name != enableLoRAFlag && IsAdapterFlag(name)
	})
}

// jsonItems returns the items of a JSON list as arguments. Any other text is a single item.
func jsonItems(list string) (items []string) {
	if !strings.HasPrefix(list, "[") {
		return []string{list}
	}
	for _, item := range gjson.Parse(list).Array() {
		items = append(items, item.String())
	}
	return slices.DeleteFunc(items, FlagForm.MatchString)
}
