// Package graph turns a journal into tasks: calls, tools, their dependencies and shared prefixes.
//
// [Build] turns the outlines of entries into a [Recording]. It trusts the client's headers and
// marks first, then evidence in requests (tool call and response ids, repeated messages and
// tokens), and then order. Edges that the client did not state are marked as inferred.
package graph
