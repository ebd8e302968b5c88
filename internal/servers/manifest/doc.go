// Package manifest finds vLLM and SGLang servers in Kubernetes objects and compose files, and changes
// their values in the user's own text.
//
// [Read] returns the [Deployment] that a set of files describes. It needs no schema of a custom resource: a server is
// any YAML mapping whose command starts one, and the number of servers is the product of the "replicas" fields around
// that mapping. [Deployment.Edit] splices new values into the text, and reads the result back to check it.
//
// The files may hold secrets, so a message gives the file name and the line number, and never quotes the line.
package manifest
