// Package fleetcmd reads and writes the command lines of routers, and joins a router and the pools of
// package servercmd into a [Fleet]. Nothing is executed.
//
// [ParseFleet] reads a pasted script, and [Find] the command of a container. router.go has a row for each router
// program, and [Router.Translate] turns a router's flags into configuration keys. In the other direction,
// [NewRouterLine] writes the command of a router for simulated pools, and lists the simulated behaviour that the
// command cannot reproduce.
package fleetcmd
