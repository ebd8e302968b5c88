// Package config loads a configuration and resolves it into the plan of a run.
//
// A [Config] combines the settings of the other packages, each of which validates its own. [Load]
// reads one from YAML, from an earlier run's run.json and from key=value arguments; errors name the
// file and line. It remembers which keys the user set, so that derived values follow their inputs.
// [Prepare] builds a [Simulation] from it. [Schema], [Reference] and [Help] describe the keys. The
// package neither prints nor exits.
package config
