// Package livefit measures a running server with a few short loads, and prepares the fit of a correction to them.
//
//	QueryServer ─▶ New ─▶ Measure ─▶ Prepare ─▶ Solve
//
// [QueryServer] reads what the server says of itself, and generates nothing. [New] completes the user's configuration with
// that, and plans the loads. [Probe.Measure] replays them and keeps each in a folder, from which a later command
// goes on. [Probe.Prepare] reads those runs, and [fitting.Correction.Solve] fits all but the last,
// which checks the fit.
//
//	hazard           rule
//	production       no load starts while the server is busy; if it does not tell, the user must say what is there (watch.go)
//	other traffic    a load is dropped if the server has counted more tokens than it explains (watch.go)
//	replicas         their number must be described, and a counter must not miss tokens (describe.go, watch.go)
//	batch limit      growing bursts find it, but only on a server that is seen to be idle (batch_limit.go)
//	stale runs       are reused only while the server's counter stands where they left it (folder.go)
//	drafts           are refused, since random tokens give a false acceptance rate (describe.go)
//	prefix cache     each load has new prompts and a new salt (plan.go, measure.go)
//	EOS, tokenizer   lengths are forced, ids are sent, and the received counts are fitted (measure.go)
//	cold start       a warm-up comes first, and is discarded (measure.go)
package livefit
