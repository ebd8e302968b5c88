package fleetcmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAStoredFleetHasItsFlagsButNoSecrets(t *testing.T) {
	const text = `export VLLM_API_KEY=secret-1 LMCACHE_X=secret-2 OTHER=secret-3
		vllm serve s3://me:secret-4@bucket/model --root-path /secret-5 --chat-template '${x} $' --config a.yaml --model-loader-extra-config '{"pw": "secret-6"}' &
		sglang-router --policy power_of_two --api-key secret-5 --worker-urls http://a http://me:secret-7@b`
	readConfig := func(string) ([]byte, error) { return []byte("api-key: secret-8"), nil }
	fleet, err := ParseFleet(text, readConfig)
	expect.NoError(t, err)

	stored, err := json.Marshal(fleet)
	expect.NoError(t, err)
	var restored Fleet
	expect.NoError(t, json.Unmarshal(stored, &restored))
	again, _ := json.Marshal(&restored)

	if strings.Contains(string(stored), "secret-") || string(again) != string(stored) {
		t.Errorf("stored as %s, and then as %s", stored, again)
	}

	pool := restored.Pools[0]
	if template := pool.Command().Argument("chat-template").Value.Text(); template != "${x} $" || pool.Servers != 2 {
		t.Errorf("%d servers with the template %q", pool.Servers, template)
	}
	if !restored.Router.Equal(fleet.Router) || restored.Router.ClientKey() == "" {
		t.Errorf("the router has lost its policy or its key: %s", stored)
	}
}
