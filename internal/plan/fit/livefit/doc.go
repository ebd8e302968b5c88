// Package livefit measures a running server with short loads that each show one thing (plan.go),
// and prepares the fit of a correction to them.
//
//	QueryServer ─▶ New ─▶ Measure ─▶ Prepare ─▶ Solve
//
// [QueryServer] reads the settings that the server reports, and generates no tokens. [New] completes the user's
// configuration with those settings, and plans the loads. [Probe.Measure] replays the loads and saves each run in a
// folder, so that a later command can resume. [Probe.Prepare] reads the runs, and [fit.Correction.Solve] fits all
// but the last, which checks the fit.
//
//	hazard           rule
//	production       no load starts while the server is busy; without metrics, --instances is required (watch.go)
//	other traffic    a load is dropped if the server has counted more tokens than the load had (watch.go)
//	replicas         their number must be configured, and a counter must not miss tokens (describe.go, watch.go)
//	batch limit      growing bursts find it, but only on a server that is seen to be idle (batch_limit.go)
//	stale runs       are reused only while the server's counter has not moved since (folder.go)
//	drafts           are refused, since random tokens give a false acceptance rate (describe.go)
//	prefix cache     each load has new prompts and a new salt (plan.go, measure.go)
//	EOS, tokenizer   lengths are forced, ids are sent, and the received counts are fitted (measure.go)
//	cold start       a warm-up comes first, and is discarded (measure.go)
package livefit
