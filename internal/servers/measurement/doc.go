// Package measurement reads what users have measured on their own servers: request logs with times, and
// the results of benchmark tools.
//
// A [Reader] finds each [Source] in a file, a folder or the output of a terminal, for all commands.
// A [Load] holds such times, and the requests that reproduce their load in a simulation. A [Sample]
// compares a log's medians with those of a simulation, and [Source.WriteRun] makes a run folder. The
// package runs no simulation, and knows no latency model.
//
// # Stages of Read
//
//	      ┌─ with each request's start ─▶ index ─▶ choose ─▶ collect ─▶ divide ─┐
//	file ─┤                                                                     ├─▶ Load
//	      └─ without ───────────────────▶ summary ─────────▶ rebuild ───────────┘
//
//	index    reads a log once, for its starts, sessions and instances (segments.go)
//	choose   decides which calls are compared, which only add load, and which are skipped (segments.go)
//	collect  reads the chosen calls, and checks the unit and the clock of their times (times.go, clock.go)
//	divide   makes one [Part] for each instance that the log names, or else one for all calls (load.go)
//	summary  reads the lengths, the pace and the medians that a benchmark tool states (results.go)
//	rebuild  generates requests of those lengths at that pace (rebuild.go)
//
// On both paths, the prompts of a benchmark get the shared prefixes, the repeats and the images that its settings
// state (reuse.go, repeats.go, images.go). A finding names the settings that are not simulated (settings.go).
//
// A client's own rows enter these paths load by load, as the same requests do in a result of vllm bench serve
// (client_rows.go, client_folder.go).
//
// # Example
//
// A result of vllm bench serve has 200 requests at 4 per second, their total tokens, and a median TPOT of
// 20 ms. It lacks their starts, so the load is rebuilt: five parts of 200 requests with the mean lengths
// and Poisson arrivals. Package fit simulates the parts, and compares their median TPOT with 20 ms.
//
// # Where a new benchmark tool goes
//
// Write a function like parseAIPerf in results.go, and let readJSON recognize the file. unsupported.go lists the
// formats that only get advice. What the tool states about cache hits goes into reuse.go, and about speculative
// decoding into drafts.go. A file with the start of each request needs a trace reader instead, and that format's name
// in benchmarkFormats.
package measurement
