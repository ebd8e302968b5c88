package trace

import (
	"encoding/json"
	"fmt"
	"math"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/trace/internal/jsonrow"
)

var (
	expertFields   = []string{"key", "from", "holes"}
	recordedFields = []string{"start_ms", "first_token_ms", "end_ms", "ids", "instance", "cached_tokens", "output_tokens"}
)

// detail parses a field of Details.
func (r *nativeReader) detail(name string, d *Details, slab *Slab) {
	s := &r.scan
	switch name {
	case "model":
		d.Model = slab.Text(s.Text(wantText))
	case "attempt":
		d.Attempt = s.Count(wantCount)
	case "strict_priority":
		d.StrictPriority = uint32(s.Int(0, math.MaxUint32, "a whole number from 0 to 4,294,967,295"))
	case "dp_rank":
		d.DPRank = new(s.Count(wantCount))
	case "images":
		d.Images = s.Count(wantCount)
	case "image_tokens":
		d.ImageTokens = s.Count(wantCount)
	case "class":
		d.Class = slab.Text(s.Text(wantText))
	case "accepted":
		r.counts = r.counts[:0]
		for s.OpenArray("an array in []"); s.More(); {
			r.counts = append(r.counts, s.Count(wantCount))
		}
		d.Accepted = slab.Counts(r.counts)
	case "experts":
		d.Experts = r.experts(slab)
	case "sampling":
		d.Sampling = r.raw(slab)
	case "messages":
		d.Messages = r.messages(slab)
	case "args":
		d.Args = r.raw(slab)
	case "result":
		d.Result = r.raw(slab)
	case "recorded":
		d.Recorded = r.recorded(slab)
	}
}

// raw reads a JSON value verbatim.
func (r *nativeReader) raw(slab *Slab) json.RawMessage { return slab.Bytes(r.scan.Raw()) }

// messages reads a conversation. It may name the call that it continues.
func (r *nativeReader) messages(slab *Slab) json.RawMessage {
	raw := r.scan.Raw()
	if r.prefix != "" {
		if e := gjson.GetBytes(raw, "extends"); e.Type == gjson.String && e.Str != "" {
			name := e.Index + len(`"`)
			r.text = append(append(append(r.text[:0], raw[:name]...), r.prefix...), raw[name:]...)
			raw = r.text
		}
	}
	return slab.Bytes(raw)
}

// experts parses the "experts" field.
func (r *nativeReader) experts(slab *Slab) *Experts {
	s, e := &r.scan, &Experts{}
	m := jsonrow.Members{Names: expertFields}
	for s.Open(); s.Member(&m); {
		switch m.Name {
		case "key":
			e.Key = r.name(slab)
		case "from":
			e.From = s.Count(wantCount)
		case "holes":
			for s.OpenArray("an array in []"); s.More(); {
				e.Holes = append(e.Holes, r.hole())
			}
		}
	}
	if !m.Has("key") {
		s.Missing("key", wantName)
	}
	return e
}

// hole reads one range of positions.
func (r *nativeReader) hole() (h [2]int32) {
	s, n := &r.scan, 0
	for s.OpenArray("a list of pairs [first, last+1]"); s.More(); n++ {
		p := s.Count(wantCount)
		if n < len(h) {
			h[n] = p
		}
	}
	if n != len(h) || h[0] >= h[1] {
		s.Fail("", fmt.Sprintf("%d positions from %d", n, h[0]), "a list of pairs [first, last+1]")
	}
	return h
}

// recorded parses the "recorded" field.
func (r *nativeReader) recorded(slab *Slab) *Recorded {
	s, rec := &r.scan, slab.Recorded()
	*rec = Recorded{StartMs: math.NaN(), FirstTokenMs: math.NaN(), EndMs: math.NaN()}
	m := jsonrow.Members{Names: recordedFields}
	for s.Open(); s.Member(&m); {
		switch m.Name {
		case "start_ms":
			rec.StartMs = s.Time(wantMs)
		case "first_token_ms":
			rec.FirstTokenMs = s.Time(wantMs)
		case "end_ms":
			rec.EndMs = s.Time(wantMs)
		case "ids":
			rec.IDs = slab.Text(s.Text(wantText))
		case "instance":
			rec.Instance = slab.Text(s.Text(wantText))
		case "cached_tokens":
			rec.CachedTokens = s.Count(wantCount)
			rec.CacheMiss = rec.CachedTokens == 0
		case "output_tokens":
			rec.AllOutputTokens = s.Count(wantCount)
		}
	}
	return rec
}
