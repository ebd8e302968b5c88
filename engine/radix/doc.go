// Package radix is the scheduler of SGLang: prefill passes before decode passes, over
// pages under a radix tree ([kvcache.Radix]).
//
// A [Rank] keeps requests, pages, passes in flight, hand-offs and loads from lower tiers.
// A planner chooses each batch: the files sglang*.go decide as SGLang 0.5 and 1.0 do,
// reference*.go as NVIDIA AISimulate 0.13 does. A model with sliding windows or recurrent
// states has a second pool ([kvcache.Side]). docs/design/sglang.md has the rules.
package radix
