// Package ui is the page of "reprise ui": one screen that says whether a model fits, how much load it
// takes and what it costs.
//
// The form becomes command lines, the program runs itself with them, and their JSON becomes HTML. The
// package simulates nothing and derives no metric, so the commands that the page shows give its numbers.
//
// A [Server] answers these requests. Each POST needs the token of the address in the header X-Token.
//
//	GET  /            the form, with the values of the query
//	POST /answer      the form's fields; a missing one has the value of the example
//	POST /fleet       the same, for the search for the cheapest fleet
//	POST /upload      a file, whose kind and id are returned
//	POST /take        the form's fields; returns those that change with the uploads of the query
//	POST /keep/ID     a launch line, which is kept under the id
//	POST /kept/ID     returns that line
//	GET  /report/ID   the report of a folder
//
// The answers to a form are lines of JSON, each of which maps the ids of elements to their new HTML.
package ui
