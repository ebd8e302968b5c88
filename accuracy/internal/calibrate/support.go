package main

// leastShare is the share of a run's time that a group must take for the run to tell of its terms.
const leastShare = 0.02

// confine keeps each term that only one publisher supports to that publisher's runs. One publisher's
// servers differ from other people's in ways that such a term cannot tell from what it stands for.
func (p *problem) confine(among func(*unknown) bool) {
	support := p.support()
	for i := range p.unknowns {
		u := &p.unknowns[i]
		if u.scope.Source != "" || !among(u) {
			continue
		}
		publishers := map[string]bool{}
		var most float64
		var chief string // the publisher with the largest share
		for c := range p.Cells {
			share := support[c][u.group]
			if share == 0 || !u.scope.Scales(p.Cells[c].Pooled(groupName(u.group))) {
				continue
			}
			if share >= leastShare {
				publishers[p.Cells[c].Source] = true
			}
			if share > most {
				most = share
				chief = p.Cells[c].Source
			}
		}
		if len(publishers) < 2 {
			u.scope.Source = chief
		}
	}
}

// support returns the largest share of a used sample's uncalibrated time that each group has, by cell.
func (p *problem) support() [][groups]float64 {
	support := make([][groups]float64, len(p.Cells))
	for _, s := range p.used {
		front := &support[s.Front.Cell][groups-1]
		*front = max(*front, s.Front.Parts[groups-1]/s.SimulatedMs)
		for _, t := range s.Pools {
			for g, share := range t.Parts[:groups-1] {
				support[t.Cell][g] = max(support[t.Cell][g], share)
			}
		}
	}
	return support
}
