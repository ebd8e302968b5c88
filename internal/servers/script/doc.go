// Package script finds the commands that a shell script would start. Nothing is executed.
//
// [Read] and [Run] follow assignments, functions and "sh -c", and return each [Call] with its words.
// A [Word] remembers where each of its bytes was written, so that a value can be replaced there, and
// names the variables whose values only the running script would know.
// The package knows no program but the shell.
package script
