package search

import "testing"

func TestOneGPUMovesOnlyASmallFleet(t *testing.T) {
	for fleets, want := range map[[2]int]bool{
		{1, 2}: false,
		{5, 4}: false,
		{5, 6}: true,
		{7, 6}: true,
		{5, 7}: false,
	} {
		if isRounding(fleets[0], fleets[1]) != want {
			t.Errorf("%v: want %v", fleets, want)
		}
	}
}
