package main

// minSupportFraction is the fraction of a run's time that a group must take for the run to support the group's terms.
const minSupportFraction = 0.02

// confineToPublisher keeps each term that only one publisher supports to that publisher's runs. One publisher's
// servers differ from other people's in ways that such a term cannot tell from what it stands for.
func (p *jointFit) confineToPublisher(isEligible func(*fitTerm) bool) {
	support := p.maxTimeFractions()
	for i := range p.unknowns {
		term := &p.unknowns[i]
		if term.scope.Source != "" || !isEligible(term) {
			continue
		}

		publishers := map[string]bool{}
		var maxFraction float64
		var mainPublisher string // the publisher with maxFraction
		for c := range p.Cells {
			fraction := support[c][term.group]
			if fraction == 0 || !term.scope.Scales(p.Cells[c].Pooled(groupName(term.group))) {
				continue
			}
			if fraction >= minSupportFraction {
				publishers[p.Cells[c].Source] = true
			}
			if fraction > maxFraction {
				maxFraction = fraction
				mainPublisher = p.Cells[c].Source
			}
		}

		if len(publishers) < 2 {
			term.scope.Source = mainPublisher
		}
	}
}

// maxTimeFractions returns the largest fraction of a used sample's uncalibrated time that each group has, by cell.
func (p *jointFit) maxTimeFractions() [][numGroups]float64 {
	support := make([][numGroups]float64, len(p.Cells))
	for _, s := range p.usedSamples {
		front := &support[s.Front.Cell][numGroups-1]
		*front = max(*front, s.Front.Parts[numGroups-1]/s.SimulatedMs)
		for _, t := range s.Pools {
			for g, fraction := range t.Parts[:numGroups-1] {
				support[t.Cell][g] = max(support[t.Cell][g], fraction)
			}
		}
	}
	return support
}
