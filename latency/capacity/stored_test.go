package capacity

import "testing"

func TestGroupsMoveWholeBlocksAndStoreOneWindow(t *testing.T) {
	l := &Layout{
		Layers: []Layers{
			{Kind: Window, Window: 128, Count: 3, Bytes: 1},
			{Kind: State, Count: 2, Bytes: 500},
			{Kind: Full, Count: 1, Bytes: 1},
		},
		Groups: []Group{
			{Kind: Window, Window: 128, BlockSize: 64},
			{Kind: State, BlockSize: 64},
			{Kind: Full, BlockSize: 192},
		},
	}

	for _, c := range []struct{ prompt, sent, full, window int }{
		{10, 10, 192, 64},
		{1000, 1000, 1152, 192},
		{1024, 1024, 1152, 128},
		{1000, 64, 192, 192},
	} {
		if got, want := l.TransferBytes(c.prompt, c.sent, 1, 4), float64(c.full+3*c.window+1000); got != want {
			t.Errorf("%d of %d tokens move %v bytes, want %v", c.sent, c.prompt, got, want)
		}
	}

	if token, resume := l.StoredBytes(1, 4); token != 1 || resume != 3*128+1000 {
		t.Errorf("a token takes %v bytes and a resume point %v", token, resume)
	}
}
