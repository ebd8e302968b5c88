package lists

import (
	"slices"
	"testing"
)

func TestMissingItemsAreAppendedOnceAndInOrder(t *testing.T) {
	got := AppendMissing([]int{2, 1}, 3, 1, 0, 3)
	if want := []int{2, 1, 3, 0}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
