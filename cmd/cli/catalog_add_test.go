package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

const (
	hubToken  = "hf_PLANTEDPLANTED"
	hubConfig = `{"model_type": "llama", "num_hidden_layers": 2, "hidden_size": 512, "num_attention_heads": 8, "intermediate_size": 1024, "vocab_size": 1000}`
)

// startHub serves some repositories on loopback, points the environment at them, and counts the requests.
func startHub(t *testing.T) *atomic.Int32 {
	storage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("the token went to another server than the endpoint")
		}
		io.WriteString(w, hubConfig)
	}))
	t.Cleanup(storage.Close)

	var requests atomic.Int32
	hub := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if r.Header.Get("Authorization") != "Bearer "+hubToken {
			t.Errorf("%s: no token", r.URL)
		}

		switch strings.Replace(strings.TrimPrefix(r.URL.Path, "/acme/"), "/resolve/main", "", 1) {
		case "Qwen3-8B/config.json", "opt/config.json", "old/config.json", "half/config.json", "cut/config.json", "sized/config.json", "unsized/config.json":
			http.Redirect(w, r, storage.URL, http.StatusFound)
		case "sized/model.safetensors.index.json": // longer than any other file may be
			io.WriteString(w, `{"metadata": {"total_size": 20000000}`+strings.Repeat(" ", 17<<20)+"}")
		case "renamed/config.json":
			http.Redirect(w, r, "/acme/opt/resolve/main/config.json", http.StatusTemporaryRedirect)
		case "opt/hf_quant_config.json":
			io.WriteString(w, `{"quantization": {"quant_algo": "FP8"}}`)
		case "old/quant_config.json":
			io.WriteString(w, `{"w_bit": 4, "q_group_size": 128}`)
		case "cut/quantize_config.json":
			io.WriteString(w, `{"bits": 4, "gro`)
		case "half/hf_quant_config.json", "unsized/model.safetensors.index.json":
			w.WriteHeader(http.StatusBadGateway)
		case "gated/config.json":
			w.Header().Set("X-Error-Code", "GatedRepo")
			http.Error(w, hubToken, http.StatusUnauthorized)
		case "private/config.json":
			w.WriteHeader(http.StatusUnauthorized)
		case "echo/config.json":
			io.WriteString(w, `{"model_type": "`+hubToken+`"}`)
		case "huge/config.json":
			w.Write(make([]byte, 17<<20))
		case "slow/config.json":
			<-r.Context().Done()
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(hub.Close)

	t.Setenv("HF_ENDPOINT", hub.URL+"/")
	t.Setenv("HF_HOME", t.TempDir())
	t.Setenv("HF_TOKEN", hubToken)
	t.Setenv("HF_HUB_OFFLINE", "0")
	t.Setenv("REPRISE_MODELS", filepath.Join(t.TempDir(), "models.csv"))
	return &requests
}

// expectOfHub checks the exit code and the output of a command, which must not show the token.
func expectOfHub(t *testing.T, command string, code int, want string) {
	t.Helper()
	var out strings.Builder
	got := run(strings.Fields(command), strings.NewReader(""), &out, &out)

	showsToken := strings.Contains(strings.ToUpper(out.String()), "PLANTED")
	if got != code || !strings.Contains(out.String(), want) || showsToken {
		t.Errorf("%s: exit %d, %s: want %d, %s", command, got, &out, code, want)
	}
}

func TestOnlyCatalogAddContactsTheHub(t *testing.T) {
	requests := startHub(t)
	const simulate = "simulate ../../examples/gateway.csv --limit 1 --gpu h100 --model "
	dir := t.TempDir()

	expectOfHub(t, simulate+"acme/opt", exitBadInput, "run: reprise catalog add acme/opt")
	expectOfHub(t, simulate+"acme/Qwen3-8B --out "+dir+"/before", exitOK, "× Qwen3-8B on")
	if n := requests.Load(); n > 0 {
		t.Errorf("simulate sent %d requests", n)
	}

	expectOfHub(t, "catalog add acme/opt", exitOK, "weights fp8")
	expectOfHub(t, "catalog add acme/opt", exitOK, "weights fp8")
	expectOfHub(t, "catalog add acme/old --name mine", exitOK, "weights int4")
	expectOfHub(t, "catalog add acme/renamed", exitOK, "weights bf16")
	expectOfHub(t, simulate+"/models/opt", exitOK, "× acme/opt on")

	// A download stands above the built-in model of its name, and no repeated run changes from one to the other.
	expectOfHub(t, "catalog add acme/Qwen3-8B", exitOK, "2 layers")
	expectOfHub(t, simulate+"acme/Qwen3-8B --out "+dir+"/after", exitOK, "× acme/Qwen3-8B on")
	expectOfHub(t, "simulate "+dir+"/before", exitBadInput, "Add --model Qwen3-8B to repeat")

	t.Setenv("REPRISE_MODELS", filepath.Join(dir, "none.csv"))
	expectOfHub(t, "simulate "+dir+"/after", exitBadInput, "needs the config.json of acme/Qwen3-8B")
}

func TestAFailedDownloadChangesNothing(t *testing.T) {
	startHub(t)

	expectOfHub(t, "catalog add acme/gated", exitBadInput, "Accept its terms")
	expectOfHub(t, "catalog add acme/private", exitBadInput, "no such model")
	expectOfHub(t, "catalog add acme/absent", exitBadInput, "does not exist")
	expectOfHub(t, "catalog add acme/huge", exitBadInput, "more than 16 MiB")
	expectOfHub(t, "catalog add acme/echo", exitBadInput, "catalog add acme/echo --family")
	expectOfHub(t, "catalog add acme/cut", exitBadInput, "quantize_config.json")
	expectOfHub(t, "catalog add acme/half", exitFailed, "status 502")

	t.Setenv("HF_HUB_DOWNLOAD_TIMEOUT", "0.01")
	expectOfHub(t, "catalog add acme/slow", exitFailed, "timed out")

	t.Setenv("HF_HUB_OFFLINE", "yes")
	expectOfHub(t, "catalog add acme/opt", exitBadInput, "offline mode")

	for _, dir := range []string{os.Getenv("HF_HOME"), filepath.Dir(os.Getenv("REPRISE_MODELS"))} {
		if entries, _ := os.ReadDir(dir); len(entries) > 0 {
			t.Errorf("%s holds %v", dir, entries)
		}
	}
}

func TestARejectedTokenIsNamedAndCanBeWithheld(t *testing.T) {
	startHub(t)
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "":
			w.Header().Set("X-Error-Message", "Invalid credentials in Authorization header")
			w.WriteHeader(http.StatusUnauthorized)
		case strings.HasSuffix(r.URL.Path, "/config.json"):
			io.WriteString(w, hubConfig)
		default:
			http.NotFound(w, r)
		}
	}))
	defer mirror.Close()
	t.Setenv("HF_ENDPOINT", mirror.URL)

	expectOfHub(t, "catalog add acme/open", exitBadInput, "your token was rejected")

	t.Setenv("HF_HUB_DISABLE_IMPLICIT_TOKEN", "1")
	expectOfHub(t, "catalog add acme/open", exitOK, "2 layers")
}

func TestADownloadKeepsTheSizeOfTheCheckpoint(t *testing.T) {
	startHub(t)
	// A catalog that an earlier release wrote has no column of sizes.
	const row = "name,model_type,layers,hidden,heads,kv_heads,head_dim,mlp,vocab,weights,source\nacme/sized,llama,2,512,8,8,64,1024,1000,bf16,hf://acme/sized\n"
	if err := os.WriteFile(os.Getenv("REPRISE_MODELS"), []byte(row), 0o666); err != nil {
		t.Fatal(err)
	}

	expectOfHub(t, "catalog add acme/unsized", exitOK, "size is unknown")
	expectOfHub(t, "catalog add acme/sized", exitOK, "added")
	expectOfHub(t, "simulate ../../examples/gateway.csv --limit 1 --gpu h100 --model acme/sized --json", exitOK, `"weights": 20000000`)
}
