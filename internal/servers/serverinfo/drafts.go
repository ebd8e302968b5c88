package serverinfo

import (
	"bytes"
	"crypto/sha256"
	"fmt"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/results/draftreuse"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/internal/simulate/monitoring/servermetric"
)

// ParseMetrics parses the page /metrics, up to its first error.
func ParseMetrics(text []byte) map[string]*dto.MetricFamily {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, _ := parser.TextToMetricFamilies(bytes.NewReader(text))
	return families
}

// Drafts returns a server's output tokens and accepted draft tokens since it started,
// or nil if its metrics do not count drafts.
func Drafts(families map[string]*dto.MetricFamily) *draftreuse.Count {
	p := metricsPage(families)
	accepted := servermetric.VLLMAcceptedTokens.Name // v1/spec_decode/metrics.py
	switch {
	case p[accepted] != nil:
		return &draftreuse.Count{
			Accepted: int64(p.sum(accepted)),
			Outputs:  int64(p.sum(dialect.VLLM.Metrics.Outputs)),
		}
	case !p.hasPrefix("sglang:"):
		return nil
	}

	// SGLang counts the verifications of each finished request (observe_one_finished_request). The prefill and each
	// verification yield one token that is no draft.
	c := &draftreuse.Count{Outputs: int64(p.sum(dialect.SGLang.Metrics.Outputs))}
	if verifications := p.sum(servermetric.SGLangVerifications.Name); verifications > 0 {
		c.Accepted = c.Outputs - int64(verifications+p.sum(servermetric.SGLangFinished.Name))
	}
	return c
}

// Identity returns a digest that tells a server from others, and from itself after a restart, which may have changed
// its drafts. If the server's pages do not identify its process, the digest is that of its address.
// get returns a page, or nil.
func Identity(address string, get func(page string) []byte) string {
	return fmt.Sprintf("sha256:%.8x", sha256.Sum256([]byte(processFingerprint(address, get))))
}

func processFingerprint(address string, get func(page string) []byte) string {
	// llama.cpp picks a random marker when it starts (get_media_marker), and older versions have a fixed one.
	if marker := laxjson.Get(get("/props"), "media_marker").Str; marker != "" && marker != "<__media__>" {
		return marker
	}

	if started := metricsPage(ParseMetrics(get("/metrics"))).sum("process_start_time_seconds"); started > 0 {
		return fmt.Sprint(started)
	}

	// SGLang picks a random seed unless it is given one.
	if info := laxjson.Parse(get("/server_info")); info.Get("random_seed").Exists() {
		return info.Get("[random_seed,speculative_algorithm,speculative_draft_model_path,speculative_num_draft_tokens]").Raw
	}
	return address
}
