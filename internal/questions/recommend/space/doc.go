// Package space says which fleets a search may try. It runs no trial.
//
// A [Scope] holds the user's [Constraints] and the facts about the traffic. [Scope.List] forms every combination
// of the axes, repairs the defaults with which a server would not start, and excludes what still cannot run. The
// result is a [Space] of shapes. A [Shape] with a number of instances in each pool is a [Candidate], and
// [Candidate.Configure] gives the configuration that a trial simulates.
//
// The default axes are the GPU, the router and the pools (axes.go), the layout (layouts.go), and the token budget
// (engine_axes.go). A flag or key that the user has set fixes its axis. Package recommend explains the whole search.
//
// A short search, such as that for the price of a lever, holds most axes constant. Their values are called held
// (held.go), which has nothing to do with a fleet that holds on copies of the traffic.
package space
