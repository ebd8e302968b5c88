// Package manifest finds vLLM and SGLang servers in Kubernetes objects and compose files, and changes
// their values in the user's own text.
//
// [Read] returns the [Deployment] that some files describe. It knows no custom resource: a server is any
// mapping whose command starts one, and its count is the product of the "replicas" above it.
// [Deployment.Edit] splices new values into the text, and reads the result back to check it.
//
// The files may hold secrets, so a message gives the file and the line, and never quotes it.
package manifest
