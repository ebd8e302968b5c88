package servercmd

import "testing"

func TestTheImageOfADockerLineIsItsFirstWordOutsideOptions(t *testing.T) {
	for text, want := range map[string]string{
		"docker run -dp 80:8000 -v data:/data --name a/b --rm vllm/vllm-openai:v0.11.0 --model M":  "vllm/vllm-openai:v0.11.0",
		"sudo podman run --ipc=host -it lmsysorg/sglang:v0.5.2 python3 -m sglang.launch_server M":  "lmsysorg/sglang:v0.5.2",
		"docker run --entrypoint bash -e KEY=a:b -p 80:80 vllm/vllm-openai:$TAG -c 'vllm serve M'": "vllm/vllm-openai:${TAG}",
		"docker container run registry:5000/mine sh -c 'vllm serve M'":                             "registry:5000/mine",
		"docker run a/b sh -c true; vllm serve M":                                                  "",
		"docker run $IMAGE /opt/bin/vllm serve M":                                                  "",
		"uv run env/bin/vllm serve M":                                                              "",
	} {
		if c, err := parseOne(text, readFile); err != nil {
			t.Errorf("%s: %v", text, err)
		} else if c.Image != want {
			t.Errorf("%s: %q: want %q", text, c.Image, want)
		}
	}
}

func TestOnlyTheImagesOfTheEngineAndOfLLMDGiveAVersion(t *testing.T) {
	for image, want := range map[string]string{
		"mirror.example/vllm/vllm-openai:v0.14.0": "0.14.0",
		"vllm-openai:v0.14.0":                     "0.14.0",
		"vllm-openai:1.0":                         "",
		"lmcache/vllm-openai:v0.3.9":              "",

		"ghcr.io/llm-d/llm-d-cuda:v0.5.0":           "0.14.1",
		"ghcr.io/llm-d/llm-d-cuda:v0.5.1":           "0.15.1",
		"ghcr.io/llm-d/llm-d-cuda:v0.9.0-rc1":       "",
		"ghcr.io/llm-d/llm-d-cuda:v0.8.1":           "0.23.0",
		"ghcr.io/llm-d/llm-d-cuda:v0.9.0@sha256:ab": "0.26.0",
		"ghcr.io/llm-d/llm-d-cuda:v0.10.0":          "0.30.0",
		"ghcr.io/llm-d/llm-d-cuda:v1.1.0":           "",
		"ghcr.io/llm-d/llm-d-cuda:v0.9.0-rc.1":      "",
		"ghcr.io/llm-d/llm-d-cuda-dev:v0.9.0":       "",
	} {
		if got := ImageVersion("vllm", image); got != want {
			t.Errorf("%s: %q: want %q", image, got, want)
		}
	}
}

func TestAnUnknownTagOfLLMDGetsTheVLLMOfTheNearestRelease(t *testing.T) {
	for tag, want := range map[string]string{"v0.4.0": "0.15.1", "v0.7.1": "0.19.1", "v0.9.0-rc1": "0.26.0", "v9.0.0": ""} {
		if got, isRelease := LikelyLLMDVersion("ghcr.io/llm-d/llm-d-cuda:" + tag); got != want || !isRelease {
			t.Errorf("%s: %q: want %q", tag, got, want)
		}
	}
}
