package servercmd

import (
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/internal/servers/script"
)

// releaseImages capture the tag of the engines' own images, and of a local copy of vLLM's. The tags of others, such as
// lmcache/vllm-openai, need not be an engine's version.
var releaseImages = map[string]*lazyregexp.Regexp{
	"vllm":   lazyregexp.New(`(?:(?:^|/)vllm/vllm-openai[\w-]*:|^vllm-openai:v)(.+)`),
	"sglang": lazyregexp.New(`(?:^|/)lmsysorg/sglang:(.+)`),
}

// llmdImage captures the tag of llm-d's image for NVIDIA GPUs, without its "v".
var llmdImage = lazyregexp.New(`(?:^|/)llm-d-cuda:v?(\d[^@]*)`)

// vllmByLLMDTag has the vLLM that each release of llm-d builds on, from VLLM_COMMIT_SHA in docker/common-versions or
// docker/Dockerfile.cuda. Releases 0.10 and 1.0 pin it only for other hardware. They have no Dockerfile.cuda, and list
// llm-d-cuda without a tag. A patch release or a release candidate may have another vLLM, so only these tags count.
var vllmByLLMDTag = map[string]string{
	"0.5.0": "0.14.1",
	"0.5":   "0.15.1", "0.5.1": "0.15.1",
	"0.6": "0.17.1", "0.6.0": "0.17.1",
	"0.7": "0.19.1", "0.7.0": "0.19.1",
	"0.8": "0.23.0", "0.8.0": "0.23.0", "0.8.1": "0.23.0",
	"0.9": "0.26.0", "0.9.0": "0.26.0",
	"0.10": "0.30.0", "0.10.0": "0.30.0",
	"1.0": "0.30.0", "1.0.0": "0.30.0",
}

// ImageVersion returns the version of an engine in a container image, or "".
func ImageVersion(engine, image string) string {
	if pattern := releaseImages[engine]; pattern != nil && pattern.MatchString(image) {
		return releases.Numbers(pattern.FindStringSubmatch(image)[1])
	}
	if match := llmdImage.FindStringSubmatch(image); match != nil && engine == "vllm" {
		return vllmByLLMDTag[match[1]]
	}
	return ""
}

// LikelyLLMDVersion reports whether an image is a numbered one of llm-d. It returns the vLLM of the first known minor
// release that is not older than the image's, or "" if the image is newer than all.
func LikelyLLMDVersion(image string) (version string, isRelease bool) {
	match := llmdImage.FindStringSubmatch(image)
	if match == nil {
		return "", false
	}

	stated, nearest := releases.Parse(match[1]).Ordinal(), math.MaxInt
	for tag, vllmVersion := range vllmByLLMDTag {
		known := releases.Parse(tag).Ordinal()
		if isMinor := strings.Count(tag, ".") == 1; isMinor && stated > 0 && stated <= known && known < nearest {
			version, nearest = vllmVersion, known
		}
	}
	return version, true
}

// EarlierMemoryUtilization returns the default GPU memory utilization of an engine version, if it differs from the
// default of the oldest simulated version. vLLM's CacheConfig has 0.9 up to version 0.19.1, and 0.92 in 0.20.0.
func EarlierMemoryUtilization(engine, version string) (utilization Setting, differs bool) {
	if !isVLLMBefore(20, engine, version) {
		return Setting{}, false
	}
	return Setting{Key: "engine.gpu_memory_utilization", Value: "0.9"}, true
}

// EarlierCaching is like [EarlierMemoryUtilization] for prefix caching. Before 0.28, vLLM leaves prefix caching off for
// a model with Mamba layers (vLLM's pull request 50991). m may be nil.
func EarlierCaching(engine, version string, m *arch.Model) (caching Setting, differs bool) {
	return Setting{Key: "engine.enable_prefix_caching", Value: "false"},
		isVLLMBefore(28, engine, version) && isRecurrent(m)
}

func isVLLMBefore(minor int, engine, version string) bool {
	number := support.VLLMVersion(version, "")
	return engine == "vllm" && number > 0 && number < minor
}

func isRecurrent(m *arch.Model) bool {
	return m != nil && slices.ContainsFunc(m.Layers, func(l arch.Layer) bool { return l.Attention.Linear != nil })
}

var (
	containerTool = lazyregexp.New(`(^|/)(docker|podman|nerdctl|container)$`)
	// imageName requires a repository or a tag, which distinguishes an image from the program after it.
	imageName = lazyregexp.New(`^\w[\w.-]*[/:][\w./:@${}-]+$`)
	// Of the options of docker run, those that match runOption and not runToggle take the next word as their value.
	runOption = lazyregexp.New(`^(-[ditPq]*[acehlmpuvw]|--[\w-]+)$`)
	runToggle = lazyregexp.New(`^--(detach|init|interactive|no-healthcheck|oom-kill-disable|privileged|publish-all|quiet|read-only|replace|rm|sig-proxy|tty)$`)
	// mountOption captures the value of an option that mounts something.
	mountOption = lazyregexp.New(`^(?:-[ditPq]*v=?|--volume=|--mount=)(.+)`)
)

// containerOf returns the image, or "", and the mounts in words such as "docker run OPTIONS IMAGE …".
func containerOf(words []script.Word) (image string, mounts []Mount) {
	afterRun := false
	for i := 1; i < len(words); i++ {
		previous, word := words[i-1].Text(), script.Show(words[i].Text())
		isValue := runOption.MatchString(previous) && !runToggle.MatchString(previous)
		if afterRun && !isValue && imageName.MatchString(word) {
			return word, mounts
		}

		if isValue {
			word = previous + "=" + word
		}
		if m := mountOption.FindStringSubmatch(word); afterRun && m != nil {
			mounts = append(mounts, ParseMount(m[1]))
		}
		afterRun = afterRun || (word == "run" && containerTool.MatchString(previous))
	}
	return "", mounts
}
