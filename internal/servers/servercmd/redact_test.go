package servercmd

import (
	"strings"
	"testing"
)

func TestAShownLineHasNoSecretAndIsOtherwiseTheSame(t *testing.T) {
	for _, line := range []string{
		"vllm serve m -tp 2 --max-num-batched-tokens 8192",
		"vllm serve m --api-key SECRET -tp 2",
		"vllm serve m \\\n  --api-key \\\n  'SECRET' SECRET-too --hf-token=SECRET",
		"K=SECRET\nvllm serve m --api-key $K",
		"vllm serve m --api-key \"$UNSET\"",
		"export HF_TOKEN=SECRET MODEL=a/b VLLM_ATTENTION_BACKEND=FLASHINFER; vllm serve $MODEL",
		"docker run -e HF_TOKEN=SECRET -e VLLM_UNKNOWN=SECRET vllm/vllm-openai --model m",
		"sh -c 'vllm serve m --api-key SECRET'",
		`vllm serve m --kv-transfer-config '{"kv_role":"kv_both","password":"SECRET"}'`,
	} {
		want := strings.NewReplacer("SECRET-too", "HIDDEN", "SECRET", "HIDDEN").Replace(line)
		if got, ok := WithoutSecrets(strings.ReplaceAll(line, "SECRET", "made-up-value")); !ok || got != want {
			t.Errorf("got %q, %t, want %q", got, ok, want)
		}
	}
}

func FuzzAShownLineNeverHasItsKey(f *testing.F) {
	f.Add("K=1; ", " -tp 2")
	f.Add("ssh host '", "'")

	f.Fuzz(func(t *testing.T, before, after string) {
		const key = "made-up-value"
		if shown, _ := WithoutSecrets(before + " vllm serve m --api-key " + key + " " + after); strings.Contains(shown, "--api-key "+key) {
			t.Errorf("shown as %q", shown)
		}
	})
}

func TestALineIsNotShownIfASecretMayRemain(t *testing.T) {
	for _, line := range []string{
		"vllm serve m --api-key 'unclosed",
		"vllm serve m # the key is made-up-value",
		`vllm serve m --api-key made-"up"-value`,
		"vllm serve m -tp 2 --api-key 2",
		"ssh host 'vllm serve m --api-key made-up-value'",
		"vllm serve m; API_KEY=made-up-value",
	} {
		if got, ok := WithoutSecrets(line); ok {
			t.Errorf("%q is shown as %q", line, got)
		}
	}
}
