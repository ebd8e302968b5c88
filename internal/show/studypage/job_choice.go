package studypage

import (
	"fmt"

	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// describeJobChoice says in a sentence why the best fleet is not the cheapest by the hour, or returns "".
func describeJobChoice(r *study.Recommendation) string {
	choice := r.JobChoice
	if choice == nil || r.Best == nil {
		return ""
	}

	total := func(f *study.Fleet) string { return page.Dollars(f.Job.CostWithStartup(choice.StartupMs)) }
	return fmt.Sprintf("With an assumed start-up of %s, the job costs %s on this fleet, and %s on %s%s.",
		human.Duration(choice.StartupMs), total(r.Best),
		total(choice.CheapestByHour), fleetSize(choice.CheapestByHour), forAnHour(choice.CheapestByHour))
}

// ofChosenType returns a suffix for "cheaper fleet" if the search has left the other GPU types, and otherwise "".
func ofChosenType(r *study.Recommendation) string {
	if r.JobChoice == nil {
		return ""
	}
	return " of this GPU type"
}
