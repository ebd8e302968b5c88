// Package measured reads what users have measured on their own servers: request logs with times, and
// the results of benchmark tools.
//
// A [Load] holds such times, and the requests that reproduce their load in a simulation. A [Sample]
// sets a log's medians beside those of a simulation, and [WriteRun] makes a run folder of a log. The
// package runs no simulation, and knows no latency model.
package measured
