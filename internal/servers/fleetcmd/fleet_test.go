package fleetcmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// describeFleet writes each pool as its role, servers, GPUs and router's values.
func describeFleet(f *Fleet) string {
	var pools []string
	for _, p := range f.Pools {
		text := fmt.Sprintf("%s %d×%d", p.Role, p.Servers, p.Command().GPUs())
		if p.Uncounted {
			text += "?"
		}

		if f.Router != nil {
			t, gap := f.Router.Translate(p.Role)
			for _, s := range t.Settings {
				text += " " + s.Value
			}
			if gap != nil {
				text += " ?" + gap.Subject
			}
		}
		pools = append(pools, strings.TrimSpace(text))
	}

	return strings.Join(pools, "; ")
}

func TestTheCommandsOfAScriptAreOneFleet(t *testing.T) {
	const (
		producer = ` --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_producer","kv_port":'$PORT'}'`
		consumer = ` --kv-transfer-config '{"kv_connector":"NixlConnector","kv_role":"kv_consumer"}'`
	)

	for _, c := range []struct{ script, want string }{
		{"vllm serve M -tp 2", "0×2"},
		{"vllm serve M -tp 2 --node-rank 1", "0×2"},
		{"vllm serve M --port 1 & vllm serve M --port 2 & wait", "2×1"},
		{"for gpu in 0 1 2; do CUDA_VISIBLE_DEVICES=$gpu vllm serve M & done", "3×1"},
		{"for i in $(seq 4); do vllm serve M & done", "0×1?"},
		{"while true; do vllm serve M; pkill -f vllm.entrypoints.openai.api_server; done", "0×1"},
		{`run() { "$@" & }; run vllm serve M; run vllm serve M; run vllm-router --policy power_of_two`, "2×1 power_of_two"},
		{"if [ $1 = one ]; then exec vllm serve M; fi\nvllm serve M &\nvllm serve M &\nwait", "2×1"},
		{"case ${1:-0} in one) vllm serve M;; 0) vllm serve M & vllm serve M & ;; 1) vllm serve M & ;; esac", "3×1"},
		{"case $1 in 0) vllm serve M -tp 16 --node-rank 0;; 1) vllm serve M -tp 16 --node-rank 1 --headless;; esac", "0×16"},
		{"vllm serve M & vllm-router --worker-urls http://$A:1 http://b:2", "2×1 cache_aware vllm_router"},
		{"vllm serve M & vllm-router --policy cache_aware --cache-threshold 1.0", "1×1 least_loaded"},
		{"command -v vllm-router || exit; vllm serve M & vllm-router --policy random", "1×1 random"},
		{"vllm serve M & vllm-router --policy=consistent_hash", "1×1 session_affinity"},
		{"vllm serve M & vllm-router --policy kv_aware", "1×1 ?--policy of vllm-router"},
		{"vllm serve M & vllm-router --routing-logic roundrobin --static-backends http://a,http://b", "2×1 round_robin"},
		{"sglang serve M & python3 -m sglang_router.launch_router --balance-abs-threshold 8", "1×1 cache_aware sglang_router 8"},
		{"python -m dynamo.vllm --model M & DYN_ROUTER_MODE=kv python -m dynamo.frontend", "1×1 kv_router"},
		{"vllm serve M -tp 4" + consumer + " & vllm serve M" + producer + " & vllm-router --prefill http://a 9 --prefill http://b --decode http://c " +
			"--prefill-policy random --decode-policy round_robin", "prefill 2×1 random; decode 1×4 round_robin"},
	} {
		f, err := ParseFleet(c.script, nil)
		if err != nil {
			t.Errorf("%s: %v", c.script, err)
		} else if got := describeFleet(f); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.script, got, c.want)
		}
	}
}

func TestAPolicyThatIsNotModelledIsNamedWithTheNearestRouter(t *testing.T) {
	f, err := ParseFleet("vllm serve M & vllm-router --routing-logic prefixaware", nil)
	if err != nil {
		t.Fatal(err)
	}

	const want = `"prefixaware" is a policy that Reprise does not model (the nearest is cache_aware)`
	if _, gap := f.Router.Translate(""); gap == nil || gap.Cause != want {
		t.Errorf("%+v, want %s", gap, want)
	}
}

func TestYAMLIsNoCommand(t *testing.T) {
	for _, text := range []string{
		"vllm serve M\n- --tensor-parallel-size=2",
		"vllm serve M\n  - \"-tp\"\n  - 2",
		"services:\n  a:\n    image: vllm/vllm-openai:v0.32.0\n    command: --model M -tp 2",
		"command: vllm serve M\nresources: {limits: {gpu: 2}}",
		"args: [\"vllm\", \"serve\", \"$(M)\"]\nname: it's",
		"{\n \"kind\": \"Pod\"\n}",
	} {
		if _, err := ParseFleet(text, nil); !errors.Is(err, servercmd.ErrYAML) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestDynamosFlagsSetTheKeysOfTheirNames(t *testing.T) {
	f, err := ParseFleet("vllm serve M & python -m dynamo.frontend --router-mode kv --no-router-assume-kv-reuse "+
		"--router-kv-overlap-score-credit 0.5 --router-queue-policy wspt --router-prefill-load-model new", nil)
	if err != nil {
		t.Fatal(err)
	}

	translation, _ := f.Router.Translate("")

	var got []string
	for _, s := range translation.Settings[1:] {
		got = append(got, strings.TrimPrefix(s.Key, "cluster.router.")+"="+s.Value)
	}
	want := []string{"assume_kv_reuse=false", "overlap_score_credit=0.5", `queue_policy="wspt"`, "--router-prefill-load-model"}
	if got = append(got, translation.Unmodelled...); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestFlagsThatPlaceRequestsOutsideThePolicyAreNamed(t *testing.T) {
	f, err := ParseFleet("vllm serve M & vllm-router --session-affinity hard --pd-bypass-d-max-tokens 64 --port 1", nil)
	if err != nil {
		t.Fatal(err)
	}

	translation, _ := f.Router.Translate("")

	want := []string{"--pd-bypass-d-max-tokens", "--session-affinity"}
	if got := slices.Sorted(slices.Values(translation.Unmodelled)); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

// Any text is refused, or gives pools that its router can be asked about.
func FuzzFleet(f *testing.F) {
	f.Add("vllm serve M & vllm-router --policy=cache_aware --cache-threshold $T --worker-urls http://a http://b")
	f.Add("sglang serve M --disaggregation-mode prefill & sglang serve M --disaggregation-mode decode & smg --prefill http://a 9 --decode")
	f.Add("vllm serve M & DYN_ROUTER_LOAD_AWARE=1 DYN_ROUTER_MODE=$M python -m dynamo.frontend --no-kv-events")
	f.Fuzz(func(t *testing.T, text string) {
		fleet, err := ParseFleet(text, func(string) ([]byte, error) { return nil, errors.ErrUnsupported })
		if err == nil && describeFleet(fleet) == "" {
			t.Error("a fleet has no pool")
		}
	})
}

func TestDynamosVariablesStandForItsFlags(t *testing.T) {
	translate := func(frontend string) string {
		f, err := ParseFleet("vllm serve M & "+frontend, nil)
		if err != nil {
			t.Fatal(err)
		}
		translation, _ := f.Router.Translate("")
		return fmt.Sprint(translation.Settings, translation.Unmodelled)
	}

	const frontend = " python -m dynamo.frontend "
	for launcher, flags := range map[string]string{
		"env DYN_ROUTER_MODE=kv DYN_ROUTER_QUEUE_POLICY=wspt":      "--router-mode kv --router-queue-policy wspt",
		"docker run -e DYN_ROUTER_MODE=random image":               "--router-mode random",
		"export DYN_ROUTER_TTL_SECS=9 DYN_ROUTER_REPLICA_SYNC=ON;": "--router-ttl-secs 9 --router-replica-sync",
		"DYN_ROUTER_USE_KV_EVENTS=1 DYN_LOG=debug ROUTER_MODE=kv":  "",
		"DYN_ROUTER_LOAD_AWARE=true DYN_ROUTER_ASSUME_KV_REUSE=yes": "--router-mode kv --router-kv-overlap-score-credit 0 " +
			"--no-router-assume-kv-reuse --router-track-active-blocks --router-track-prefill-tokens",
	} {
		if got, want := translate(launcher+frontend), translate(frontend+flags); got != want {
			t.Errorf("%s: %s, want %s", launcher, got, want)
		}
	}
}

func TestARoleWithoutAPoolTakesThePoolThatDecodes(t *testing.T) {
	pair := &Fleet{Pools: []servercmd.Pool{{Role: servercmd.Prefill}, {Role: servercmd.Decode}}}

	for role, want := range map[string]string{
		servercmd.Prefill: servercmd.Prefill,
		servercmd.Decode:  servercmd.Decode,
		"":                servercmd.Decode,
	} {
		if got := pair.PoolFor(role).Role; got != want {
			t.Errorf("role %q: got the pool %q, want %q", role, got, want)
		}
	}
}
