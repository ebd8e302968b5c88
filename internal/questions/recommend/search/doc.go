// Package search finds the cheapest fleet of a space that meets the target, and confirms it on longer traffic.
//
// A [Search] runs candidates on one traffic, and remembers each [Outcome]. A [Selection] has a search on the given
// traffic and one for each number of copies, and [Selection.Run] picks the answer. The steps build on each other:
//
//	shapeSizer     finds the cheapest size of one shape
//	costMinimizer  finds the cheapest of many shapes, with about one trial for each loser
//	pairSearch     sizes the prefill and the decode pool apart, and then together
//	finalist       is a fleet on its way through the stages of the confirmation
//
// The package knows no files and no frontier. Package recommend explains the stages with an example.
package search
