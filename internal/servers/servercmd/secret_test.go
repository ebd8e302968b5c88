package servercmd

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// lineOf returns the line that starts a pasted command unchanged, and its variables.
func lineOf(text string) (string, *Variables, error) {
	c, err := parseOne(text, readFile)
	if err != nil {
		return "", nil, err
	}

	variables := new(Variables)
	line := variables.Line(Server{Engine: c.Engine(), Own: c})
	environment, command := line.At(Place{Host: "h", Port: "1"})
	for _, c := range variables.Checkpoints() {
		command = strings.Replace(command, `"$`+c.Name+`"`, c.Default, 1)
	}

	words := slices.Concat(environment, []string{command, "#"}, line.Notes, line.Missing)
	return strings.Join(words, " "), variables, nil
}

func TestSecretsBecomeVariables(t *testing.T) {
	for text, want := range map[string]string{
		"vllm serve M --api-key PLANTED PLANTED2":                                    `--api-key "$API_KEY" "$API_KEY_2"`,
		"vllm serve M --api_k=PLANTED --hf-token PLANTED":                            `--api_k "$API_KEY" --hf-token "$HF_TOKEN"`,
		"export PGPASSWORD=2048 MYAPIKEY=/PLANTED JWTSECRET2=1; vllm serve M":        `JWTSECRET2="$JWTSECRET2" MYAPIKEY="$MYAPIKEY" PGPASSWORD="$PGPASSWORD" vllm`,
		"vllm serve M --api-key=-PLANTED":                                            `--api-key="$API_KEY"`,
		"vllm serve M --api-key ${K:-PLANTED}":                                       `--api-key "$API_KEY"`,
		"vllm serve M --api-key $MINE --chat-template $(cat PLANTED)":                `--api-key "$MINE" --chat-template "$CHAT_TEMPLATE"`,
		"sglang serve --model M --admin-api-key PLANTED --ssl-keyfile k.pem":         `--admin-api-key "$ADMIN_API_KEY" --ssl-keyfile k.pem`,
		"VLLM_API_KEY=PLANTED HF_TOKEN=PLANTED DB=PLANTED NCCL_DEBUG=1 vllm serve M": `NCCL_DEBUG=1 VLLM_API_KEY="$VLLM_API_KEY" vllm serve M`,
		"MY_TOKEN=a-PLANTED; vllm serve M --root-path /$MY_TOKEN/v1":                 `--root-path /"$MY_TOKEN"/v1`,
		"HF_ENDPOINT=https://u:PLANTED@hub vllm serve s3://b/m?sig=PLANTED":          `HF_ENDPOINT="$HF_ENDPOINT" vllm serve "$MODEL"`,
		`vllm serve M --x '{"url": "redis://:PLANTED@h:1", "n": 1}'`:                 `--x '{"url": "'"$X_URL"'", "n": 1}'`,
		`vllm serve M --x '{"a": {"apiKey": "\"PLANTED"}, "keys": ["PLANTED"]}'`:     `--x '{"a": {"apiKey": "'"$X_API_KEY"'"}, "keys": '"$X_KEYS"'}'`,
		`vllm serve M --x '{"inner": "{\"password\": \"PLANTED\"}"}'`:                `'{"inner": "{\"password\": \"'"$X_PASSWORD"'\"}"}'`,
		`vllm serve M --x.auth_token PLANTED --y 'a=b,Authorization=Bearer PLANTED'`: `--x.auth_token "$X_AUTH_TOKEN" --y a=b,Authorization="$Y_AUTHORIZATION"`,
		`HF_PAT=PLANTED vllm serve M --x '{"X-Auth": "PLANTED"}'`:                    `HF_PAT="$HF_PAT" vllm serve M --x '{"X-Auth": "'"$X_X_AUTH"'"}'`,
		`HF_LOGIN=hf_PLANTEDPLANTEDPLANTED vllm serve M --x 'h: Bearer PLANTED'`:     `HF_LOGIN="$HF_LOGIN" vllm serve M --x 'h: Bearer '"$X_TOKEN"`,
		`vllm serve sk-a-company-with-a-long-name/M --x a=sk-PLANTEDPLANTEDPLANTED`:  `serve sk-a-company-with-a-long-name/M --x a="$X_TOKEN"`,
		`vllm serve M --hf-overrides '{"num_key_value_heads": 8}' --spec-tokens 2`:   `--hf-overrides '{"num_key_value_heads": 8}' --spec-tokens 2`,
		`OTEL_EXPORTER_OTLP_HEADERS=team=PLANTED HF_TOKEN_READ=PLANTED vllm serve M`: `HF_TOKEN_READ="$HF_TOKEN_READ" OTEL_EXPORTER_OTLP_HEADERS="$OTEL_EXPORTER_OTLP_HEADERS"`,
		`HF_HOME=/hf NCCL_SOCKET_IFNAME=eth0 VLLM_X=0.5 MC_Y=PLANTED vllm serve M`:   `HF_HOME=/hf MC_Y="$MC_Y" NCCL_SOCKET_IFNAME=eth0 VLLM_X=0.5`,
		`vllm serve M --x-extra-config '{"a": "PLANTED", "b": "h:1", "type": "fs"}'`: `'{"a": "'"$X_EXTRA_CONFIG_A"'", "b": "h:1", "type": "fs"}'`,
		`vllm serve M --x-extra-config.a PLANTED --y '{"sas": "PLANTED"}'`:           `"$X_EXTRA_CONFIG_A" --y '{"sas": "'"$Y_SAS"'"}'`,
	} {
		line, variables, err := lineOf(text)
		if err != nil || !strings.Contains(line, want) || strings.Contains(line, "PLANTED") {
			t.Errorf("%s\ngives %s, %v\n want %s", text, line, err, want)
			continue
		}

		for _, m := range regexp.MustCompile(`"\$(\w+)"`).FindAllStringSubmatch(line, -1) {
			hasName := func(r Variable) bool { return r.Name == m[1] }
			if !slices.ContainsFunc(variables.Required(), hasName) {
				t.Errorf("%s does not require %s", line, m[1])
			}
		}
	}
}

func TestAShellGetsEveryWordAsText(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("there is no sh")
	}

	texts := []string{"", "a b", "it's", `"$(false)"`, "`false`", "$HOME", "~", "*", "a\nb", `\`, "#", "a;b&c|d", "é\x1b", "{a,b}", "!"}
	command := `printf '%s\0'`
	for _, text := range texts {
		command += " " + new(Variables).Word(text)
	}

	got, err := exec.Command("sh", "-c", command).Output()
	if want := strings.Join(texts, "\x00") + "\x00"; err != nil || string(got) != want {
		t.Errorf("%q, %v", got, err)
	}
}

// Whatever surrounds a key, the line does not hold it.
func FuzzLine(f *testing.F) {
	f.Add(`--x '{"token": "a", "b": [1]}' --y.z=$A`)
	f.Add(`--kv-transfer-config '{"kv_connector": "C", "secret": {' ~/x`)

	f.Fuzz(func(t *testing.T, more string) {
		const key = "sk-0f3a9c71"
		line, _, err := lineOf("vllm serve M --api-key " + key + " " + more)
		if err == nil && !strings.Contains(more, key) && strings.Contains(line, key) {
			t.Error(line)
		}
	})
}
