// Package serve exposes a simulated cluster as an OpenAI-compatible server in real time.
//
// A [Backend] is the goroutine that owns the simulation's stepper and the clock: it takes calls and reports their token
// times. A [Server] implements vLLM's HTTP API in front of it. Each API has a parser for requests and a format for
// responses, and shares everything in between. The simulation makes all scheduling and timing decisions.
//
// Chats, responses and messages become the same chat messages as in vLLM, so a prompt has the same
// tokens in all three APIs.
//
// A token's log probability follows from its frequency in a fixed word list, or -9999 for a forced token outside
// it.
package serve
