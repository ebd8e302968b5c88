// Package conformance checks the simulated engines against recorded decisions and results of the
// real ones. Its tests run a bundled set of cases in test/testdata/oracle (at the module root) and every
// case below the folder that the environment variable REPRISE_ORACLE names, relative to the module
// root. reference/long_cases.py recorded the bundled cases whose folders end in -long.
//
// reference/vllm_tiers.py and reference/sglang_tiers.py recorded the cases of cache tiers, which must agree
// within limits instead of exactly.
//
// test/testdata/planner has decisions of the Planner of NVIDIA Dynamo 1.8.0, and REPRISE_PLANNER names a folder with more.
// A toy fleet that obeyed the Planner made its inputs, and a linear formula replaced its estimate of a forward pass.
//
// test/testdata/hpa has decisions of the HPA controller of Kubernetes 1.37.3, and REPRISE_HPA names a folder with more. The
// controller ran on a virtual clock, with a toy fleet, and with stand-ins for the API server, the adapter and KEDA.
//
// A case that needs an unimplemented feature is skipped with the feature's name; it never passes
// silently.
//
// # Known differences
//
// docs/models.md has the main differences from the real engines. Reprise differs from AISimulate as follows:
//
//   - A request that can never run is rejected. AISimulate stalls or fails.
//   - Percentiles of gaps and token rates are exact; AISimulate's are off by up to 0.1 %. An undefined
//     metric is null, not 0.
//   - The default acceptance of drafts follows measurements; AISimulate's is [0.85, 0.3].
//   - cluster.transfer.latency_ms also applies when a bandwidth is set. As in AISimulate, every transfer
//     gets the whole bandwidth under its rules.
//   - A closed loop starts tasks by recorded time, not in the order of the file.
//   - A session of added tokens keeps the whole recorded output of a rejected or clipped turn.
//   - A snapshot draws different cut points, and the trace does not wrap around.
//
// These are the corner cases:
//
//   - Reprise accepts max_num_seqs above max_num_batched_tokens, and limits counts of tokens and blocks
//     to 2,147,483,647.
//   - A rejected request has an instance but takes no room there. The vLLM rules also reject an
//     empty output.
//   - Under vLLM's priority policy, requests of equal priority and time keep the order of the
//     trace. vLLM's clock has no ties.
//   - With async_scheduling_depth above 2, an empty step takes no place in the queue of passes.
//   - vLLM skips requests that wait for a grammar. Reprise does not simulate that.
//   - AISimulate's vLLM decode worker idles if a preempted request needs the blocks of received
//     prompts queued behind it. Reprise runs those prompts, and "make reference" skips such cases.
//   - AISimulate accepts Mooncake rows with more ids than prompt blocks.
package conformance
