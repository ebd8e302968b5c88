// Package ui is the page of "reprise ui": one screen that says whether a model fits, how much load it
// takes and what it costs.
//
// The server turns the form into command lines, runs reprise with them as child processes, and renders their JSON as
// HTML. The package simulates nothing and derives no metric, so the commands that the page shows reproduce its numbers.
// The form compares up to three deployments, called setups "a", "b" and "c".
// Each has a card with its fields and results.
//
// A [Server] answers these requests. Each POST must carry the token from [Server.Address] in the header X-Token.
//
//	GET  /            the form, with the values of the query
//	POST /answer      the form's fields; a missing one has the value of the example
//	POST /fleet       the form's fields, to search for the cheapest fleet
//	POST /upload      a file, whose kind and id are returned
//	POST /take        the form's fields; returns the fields changed by the uploads that the query names
//	POST /pasted/ID   returns the text of an upload that was pasted
//	POST /keep/ID     a launch line, which is kept under the id
//	POST /kept/ID     returns that line
//	GET  /report/ID   the report of a folder
//
// The answers to a form are lines of JSON, each of which maps the ids of elements to their new HTML.
package ui
