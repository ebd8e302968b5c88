// Package support knows what GPUs, links and versions of vLLM can run: which 16-bit floats a GPU and a model compute in,
// which models fit DeepEP's kernels, what is assumed of PCIe, and what follows from a version.
//
// It holds facts about other people's hardware and programs, for the latency model and the checks of a deployment alike.
package support
