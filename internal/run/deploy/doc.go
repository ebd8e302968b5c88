// Package deploy says what runs on which GPUs.
//
// [Resolve] loads the GPU and the language model of an instance, and derives the engine settings that
// the user left open as the real server would. Its [Deployment] then answers all that follows from
// them: GPUs, memory, the bytes of KV, and whether the server would start. No other package looks these
// up again.
package deploy
