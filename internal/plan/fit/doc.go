// Package fit adjusts the latency model until simulated requests take as long as measured ones.
//
// A [Correction] is the usual fit. It has two parameters: a factor on the time of all passes, and a time that each
// request spends outside the engine, which includes the user's network and gateway. With two or more different loads,
// it also has the [roofline.Scales] of the parts of a pass, which let the correction vary with the load. [FitFrontEnd] adds the
// time in front of the engine to a model that was fitted to a pass log. The result of a fit is a file, called a card.
// Package predict applies the card, and decides to which other deployments it carries over. A [Check] fits nothing: it
// says whether the same measurements lie in the range expected of real servers. An engine's own statistics give only
// the factor: its log as a [LoggedServer], and its metrics as [ScrapedServers].
//
// # Stages of a correction
//
//	user config ─┐
//	             ├─▶ prepare ─▶ factor ─▶ request time ─▶ refine ─▶ scales ─▶ check ─▶ card, or a refusal
//	measurements ┘                 └───────────┴────────────┴────────┴── each step simulates all loads again
//
//	prepare       resolves the servers, and refuses what cannot be fitted (prepare.go, measured_fleet.go)
//	factor        is moved until the median of the primary metric, usually TPOT, matches (correction.go)
//	image time    is fitted to the TTFT of loads with images, alternating with the factor (images.go)
//	request time  is estimated from the part of the TTFT that the passes leave unexplained
//	refine        fits factor and request time to the medians and the mean of each fifth (refine.go)
//	scales        are fitted with the time per request, to the loads that have a TPOT (scales.go)
//	check         turns signs of a wrong configuration into findings or a refusal (guards.go, residuals.go)
//
// Package leastsquares solves both refine and scales. The planned loads of a running server go from the factor straight to
// the scales, and only they tell all scales apart.
//
// Each file, and each summary in a file, is a [measurement.Load] of its own, and all get the same correction.
// Cache hits and accepted drafts save work that the factor must not mistake for speed, so they are simulated
// as the file states them (drafts.go, and package measurement).
//
// # Example
//
// A log has a median TPOT of 20 ms and a TTFT of 200 ms, and its simulation has 16 ms and 120 ms. Slower
// passes make the batches larger, so a factor slightly below 20 ÷ 16 matches the TPOT. If the engine then
// takes 150 ms to the first token, the time per request is about 50 ms. Had the log shown a TPOT of 80 ms,
// the fit would be refused, because a factor above 3 means that the configuration is probably wrong.
//
// # Where a new check goes
//
// A check that needs no simulation belongs in [PrepareCorrection]. A check of the fitted simulation belongs
// in fitter.warnOfLoad, with its threshold at the top of guards.go, and its statistic in residuals.go if it
// compares request by request. The card stores the finding, and every run with that card repeats it.
// A new kind of file needs no edit here: package measurement reads it.
package fit
