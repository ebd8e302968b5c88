package manifest

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
)

// publicFile is a deployment file of another project, with a row of facts for each pool.
type publicFile struct {
	File
	facts []map[string]string
}

func publicFiles(t *testing.T) (files []*publicFile) {
	dir := externaldata.Data(t, "manifests")
	table, err := os.ReadFile(filepath.Join(dir, "facts.csv"))
	if err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(strings.NewReader(string(table))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}

	for _, row := range rows[1:] {
		if len(files) == 0 || files[len(files)-1].Name != row[0] {
			f, err := Open(filepath.Join(dir, row[0]))
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, &publicFile{File: File{row[0], f.Text}})
		}

		facts := map[string]string{}
		for i, column := range rows[0] {
			facts[column] = row[i]
		}
		last := files[len(files)-1]
		last.facts = append(last.facts, facts)
	}

	for _, f := range files {
		if facts, isRestated := kserveFacts[f.Name]; isRestated {
			f.facts = facts
		}
		if version, isRestated := llmdVersions[f.Name]; isRestated {
			f.facts[0]["version"] = version
		}
	}
	return files
}

// llmdVersions has the vLLM of the files with an image of llm-d, for which facts.csv lists no version.
var llmdVersions = map[string]string{"kserve/llmisvc_config_default.yaml": "0.26.0"}

// kserveFacts replaces the rows of KServe's samples, which facts.csv lists as having no command.
var kserveFacts = map[string][]map[string]string{
	"kserve/llm-inference-service-dp-ep-deepseek-r1-gpu-deepep-ht.yaml": {{"outcome": "worker"}},
	"kserve/llm-inference-service-kv-cache-offloading.yaml":             {kservePool("", "1", "1")},
	"kserve/llm-inference-service-latency-predictor.yaml":               {kservePool("", "3", "1")},
	"kserve/llm-inference-service-managed-dra-minimal.yaml":             {kservePool("", "1", "")},
	"kserve/llm-inference-service-qwen2-7b-amd-no-scheduler.yaml":       {kservePool("", "2", "1")},
	"kserve/llm-inference-service-qwen2-7b-gpu-kv-cache-routing.yaml":   {kservePool("", "2", "1")},
	"kserve/llm-inference-service-pd-qwen2-7b-gpu.yaml": {
		kservePool(servercmd.Prefill, "2", "1"),
		kservePool(servercmd.Decode, "1", "1"),
	},
}

// kservePool returns the facts of a pool that has the command of KServe's preset, without parallelism.
func kservePool(role, replicas, gpusPerPod string) map[string]string {
	return map[string]string{
		"outcome": "preset", "engine": "vllm", "role": role, "model": kserveModelFolder,
		"tensor_parallel": "1", "pipeline_parallel": "1", "data_parallel": "1",
		"replicas": replicas, "gpus_per_pod": gpusPerPod,
	}
}

// factsOf describes a pool in the columns of facts.csv.
func factsOf(p *servercmd.Pool, s *Site) map[string]string {
	c := p.Command()
	size := func(names ...string) string {
		for _, name := range names {
			if c.Value(name) != "" {
				return c.Value(name)
			}
		}
		return "1"
	}

	return map[string]string{
		"engine":            c.Engine(),
		"role":              p.Role,
		"model":             c.Value("model"),
		"replicas":          fmt.Sprint(p.Servers),
		"tensor_parallel":   size("tensor-parallel-size", "tp-size"),
		"pipeline_parallel": size("pipeline-parallel-size", "pp-size"),
		"data_parallel":     size("data-parallel-size", "dp-size"),
		"gpus_per_pod":      strings.TrimPrefix(fmt.Sprint(s.GPUsPerPod), "0"),
		"gpu":               s.GPU,
		"version":           p.Command().Version,
	}
}

func TestPublicFilesGiveTheirFactsOrAreRefused(t *testing.T) {
	advice := map[string]string{
		"no_command": "kubectl get", "worker": "kubectl get",
		"values": "helm template", "template": "helm template", "not_yaml": "not valid YAML",
	}
	for _, f := range publicFiles(t) {
		d, err := Read([]File{f.File}, "")

		outcome := f.facts[0]["outcome"]
		if want := advice[outcome]; want != "" {
			isAdvised := err != nil && strings.Contains(err.Error(), want)
			if !isAdvised || !strings.HasPrefix(err.Error(), f.Name+":") {
				t.Errorf("%s: %v; want a refusal with %q", f.Name, err, want)
			}
			continue
		}

		if err != nil || len(d.Pools) != len(f.facts) {
			t.Errorf("%s: %v; want %d pools", f.Name, err, len(f.facts))
			continue
		}

		for i, facts := range f.facts {
			c := d.Pools[i].Command()
			for column, got := range factsOf(&d.Pools[i], d.Sites[i]) {
				if got != facts[column] {
					t.Errorf("%s: %s: %q, want %q", f.Name, column, got, facts[column])
				}
			}

			if refused := c.Gaps() != nil; refused != (outcome == "variable") {
				t.Errorf("%s: gaps %v, want the outcome %s", f.Name, c.Gaps(), outcome)
			}

			named := fmt.Sprint(c.Value("model"), c.Gaps(), d.Sites[i].Notes)
			for name := range strings.FieldsSeq(facts["unknown_variables"]) {
				if assigned := name == "SAMPLER_ARGS"; !strings.Contains(named, name) && !assigned { // the script itself sets that one
					t.Errorf("%s: $%s is not named in %s", f.Name, name, named)
				}
			}
		}
	}
}

// unrelatedChangedLines reports the lines of a text that an edit changed, although they hold none of some words.
func unrelatedChangedLines(before, after string, words ...string) (lost []string) {
	remaining := strings.Split(after, "\n")
	previous := ""
	for line := range strings.SplitSeq(before, "\n") {
		concerned := slices.ContainsFunc(words, func(w string) bool {
			return strings.Contains(line, w) || strings.HasSuffix(strings.Trim(previous, `"' `), w)
		})
		previous = line
		if concerned {
			continue
		}

		if i := slices.Index(remaining, line); i >= 0 {
			remaining = remaining[i+1:]
		} else {
			lost = append(lost, line)
		}
	}
	return lost
}

func TestPublicFilesSurviveAnEdit(t *testing.T) {
	for n, f := range publicFiles(t) {
		if f.facts[0]["outcome"] != "read" || (testing.Short() && n%8 != 0) {
			continue
		}
		d, err := Read([]File{f.File}, "")
		if err != nil {
			continue // the other test reports it
		}

		// The edit doubles the tensor parallel size, sets the token budget and adds two servers.
		budgetKeys := map[string]string{"vllm": "engine.max_num_batched_tokens", "sglang": "engine.sglang.chunked_prefill_size"}
		budget := budgetKeys[d.Pools[0].Command().Engine()]
		var targets, removals []Target
		for _, p := range d.Pools {
			var tp int
			fmt.Sscan(factsOf(&p, &Site{})["tensor_parallel"], &tp)
			settings := map[string]json.RawMessage{
				"engine.tensor_parallel_size": fmt.Append(nil, 2*tp),
				budget:                        []byte("1536"),
			}
			r, err := p.Command().Changes(nil, settings, countEngines(t, &p))
			if err != nil || len(r.Changes) != 2 {
				t.Fatalf("%s: %v, %v", f.Name, r, err)
			}

			targets = append(targets, Target{Changes: r.Changes, Servers: p.Servers + 2})
			removals = append(removals, Target{
				Changes: []servercmd.Change{{Name: r.Changes[0].Name}},
				Servers: p.Servers + 2,
			})
		}

		edit, err := d.Edit(targets)
		if err != nil {
			t.Errorf("%s: %v: %q", f.Name, err, edit.Changes)
			continue
		}

		back, _ := Read([]File{{f.Name, edit.Text}}, "")
		byHand := fmt.Sprint(edit.ByHand)
		for i, p := range back.Pools {
			gpus := p.Command().GPUs()
			wantServers := targets[i].Servers
			counted := p.Servers == wantServers || strings.Contains(byHand, pluralServers(wantServers, p.Role))
			placed := back.Sites[i].GPUsPerPod*d.Sites[i].Pods == gpus || strings.Contains(byHand, "give each")
			if !counted || gpus != 2*d.Pools[i].Command().GPUs() || !placed {
				t.Errorf("%s: %d servers of %d GPUs, %+v; by hand: %q", f.Name, p.Servers, gpus, back.Sites[i], edit.ByHand)
			}
		}

		// A new flag joins the line of the first one, unless that begins its line.
		words := []string{"replicas", "gpu", "-size", "_size", "--tp", "--max-num-batched-tokens", "api_server --", "launch_server --", "dynamo.sglang --", "command: \"--"}
		if lost := unrelatedChangedLines(string(f.Text), string(edit.Text), words...); lost != nil {
			t.Errorf("%s: changed %q", f.Name, lost)
		}

		checkRemovals(t, f.Name, d, back, removals)
	}
}

// countEngines returns the number of independent engines that a pool's command starts.
func countEngines(t *testing.T, p *servercmd.Pool) int {
	translation, err := p.Translate(nil)
	if err != nil {
		t.Fatal(err)
	}
	return translation.Replicas
}

// checkRemovals removes the token budget from an edited file, and the first and the last flag from the original.
func checkRemovals(t *testing.T, name string, original, edited *Deployment, budget []Target) {
	if edit, err := edited.Edit(budget); err != nil || strings.Contains(string(edit.Text), "1536") {
		t.Errorf("%s: removing the budget: %v", name, err)
	}

	c := original.Pools[0].Command()
	arguments := c.Arguments()
	for _, a := range []servercmd.Argument{arguments[0], arguments[len(arguments)-1]} {
		defining := slices.Contains([]string{"", "model", "model-path", "kv-transfer-config", "disaggregation-mode", "node-rank", "data-parallel-rank"}, a.Name)
		if defining || strings.HasSuffix(a.Name, "-size") {
			continue
		}

		var targets []Target
		for _, p := range original.Pools {
			targets = append(targets, Target{
				Changes: []servercmd.Change{{Name: a.Name}},
				Servers: p.Servers,
			})
		}
		if _, err := original.Edit(targets); err != nil {
			t.Errorf("%s: removing --%s: %v", name, a.Name, err)
		}
	}
}
