// Package servercmd reads and writes the command lines of vLLM and SGLang servers. Nothing is executed.
// Package fleetcmd does the same for their routers.
//
// [ParsePools] finds the servers' commands in a pasted script, and [FindPools] in a container's command. Flags are
// matched as the server's parser matches them. [Command.Translate] turns flags into configuration keys, and lists the
// flags that have no key. In the other direction, [Command.Changes] says how a user's own command must change for other
// settings, and [Variables.Line] writes a server's command for a launch script, without secrets.
//
// Each engine has one table that pairs flags with keys; "make reference" checks it against the
// engine's own parser. Values of flags without a key may be secrets, so no message holds them.
package servercmd
