package traffic

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/common/model"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// withLabels gives further labels to series of the model "chat".
func withLabels(labels, series string) string {
	return strings.ReplaceAll(series, "=chat", "=chat,"+labels)
}

func TestJobsThatAreNamedTogetherAreOneService(t *testing.T) {
	const bothJobs = `job=~"a|b"`
	for name, c := range map[string]struct {
		first, second, match string
		servers              int
		note, err            string
	}{
		"two pods":                     {first: "pod=x", second: "pod=y", match: bothJobs, servers: 2},
		"one pod":                      {first: "pod=x,instance=i", second: "pod=x,instance=i", match: bothJobs, servers: 1, note: "one server"},
		"one pod at two addresses":     {first: "pod=x,instance=i", second: "pod=x,instance=j", match: bothJobs, servers: 1, note: "one server"},
		"one job does not name a pod":  {first: "pod=x,instance=i,namespace=n", second: "instance=i", match: bothJobs, servers: 1, note: "one server"},
		"nothing ties the two":         {first: "instance=i", second: "instance=j", match: bothJobs, servers: 2, note: "similar counts"},
		"one name in two namespaces":   {first: "pod=x,namespace=m", second: "pod=x,namespace=n", match: bothJobs, servers: 2},
		"jobs that are only left over": {first: "pod=x", second: "pod=y", match: "job!=c", err: `job="a", job="b"*together`},
	} {
		series := vllmSeries("job=a,"+c.first, 0, 4, 10) + vllmSeries("job=b,"+c.second, 0, 4, 10)

		got, err := readTexts(t, c.match, "", prometheusJSON(series))

		expect.Says(t, name, err, c.err)
		if err == nil {
			expect.Equal(t, name, totalsOf(got).requests, 10*c.servers)
			expect.Says(t, name, strings.Join(got.Notes, ";"), c.note)
		}
	}
}

func TestNamespacesThatWereNotNamedGetAWarning(t *testing.T) {
	series := prometheusJSON(vllmSeries("model_name=chat,namespace=dev", 0, 3) +
		vllmSeries("model_name=chat,namespace=prod", 0, 10) +
		vllmSeries("model_name=chat,namespace=idle", 5, 5))

	for match, want := range map[string]string{
		"model_name=chat":       `(namespace="dev", namespace="prod")*--match 'model_name="chat",namespace="prod"'`,
		"namespace!=other":      `namespace="dev"`,
		`namespace=~"dev|prod"`: "",
		"namespace!=dev":        "",
	} {
		got, err := readTexts(t, match, "", series)

		expect.NoError(t, err)
		expect.Says(t, match, got.ScopeWarning, want)
	}
}

func TestPodsAreNamedByWhatTellsThemApart(t *testing.T) {
	var series string
	for i, labels := range []string{"pod=a,instance=1", "instance=2", "pod=b,instance=3,namespace=m", "pod=b,instance=4,namespace=n"} {
		series += withLabels(labels, strings.ReplaceAll(vllmTraffic, "2500", fmt.Sprint(2500+10*i))+vllmLatency)
	}

	var names []string
	for _, pod := range decodingOfSeries(t, "", series).Pods {
		names = append(names, pod.Name)
	}

	slices.Sort(names)
	expect.Equal(t, "names", names, []string{"2", "a", `b{namespace="m"}`, `b{namespace="n"}`})
}

func TestAPodHasEndedIfAnotherIsScrapedOverTwoMinutesLater(t *testing.T) {
	for scrapesLater, want := range map[int]bool{8: false, 9: true} {
		series := withLabels("pod=a", vllmTraffic+vllmLatency) + skipFirstScrapes(scrapesLater, withLabels("pod=b", vllmTraffic+vllmLatency))

		pods := decodingOfSeries(t, "", series).Pods

		expect.Equal(t, scrapesLater, []bool{pods[0].HasEnded, pods[1].HasEnded}, []bool{want, false})
	}
}

func TestRepeatedLookupsAreNotBelieved(t *testing.T) {
	// In the second step, a waiting request without hits is looked up for 20,000 further tokens.
	repeated := strings.Replace(vllmTraffic, "queries_total,model_name=chat 500 1500 2500", "queries_total,model_name=chat 500 1500 22500", 1)
	const exact = "vllm:prompt_tokens_cached_total,model_name=chat 0 500 1100\n"

	for name, c := range map[string]struct {
		series          string
		cached, guessed float64
	}{
		"possible counts":   {series: vllmTraffic, cached: 50},
		"the exact counter": {series: repeated + exact, cached: 55},
		"the earlier steps": {series: repeated, cached: 50, guessed: 0.5},
		"both names":        {series: vllmTraffic + strings.ReplaceAll(vllmTraffic, ":prefix_cache", ":gpu_prefix_cache"), cached: 50},
	} {
		decoding := decodingOfSeries(t, "", c.series+vllmLatency)
		traffic, err := readTexts(t, "", "", prometheusJSON(c.series))

		expect.NoError(t, err)
		expect.Near(t, name, decoding.CachedTokens, c.cached)
		expect.Near(t, name+": guessed", decoding.GuessedHitsFraction, c.guessed)
		if percent := 100 * traffic.HitRate(); percent < c.cached-3 || percent > c.cached+3 {
			t.Errorf("%s: the traffic has %v %% of hits", name, percent)
		}
	}
}

// promptBuckets divides the prompts of [vllmTraffic]. None has up to 20 tokens, or from 50 to 100.
const promptBuckets = `vllm:request_prompt_tokens_bucket,model_name=chat,le=20.0 0 0 0
vllm:request_prompt_tokens_bucket,model_name=chat,le=50.0 0 4 8
vllm:request_prompt_tokens_bucket,model_name=chat,le=100.0 0 4 8
vllm:request_prompt_tokens_bucket,model_name=chat,le=200.0 5 15 25
vllm:request_prompt_tokens_bucket,model_name=chat,le=+Inf 5 15 25
`

// asNative converts the histogram of prompts, which must have [promptBuckets], as Prometheus does.
func asNative(matrix model.Matrix, keepsClassic bool) model.Matrix {
	native := &model.SampleStream{Metric: model.Metric{"__name__": "vllm:request_prompt_tokens", "model_name": "chat"}}
	for i, numShort := range []model.FloatString{0, 4, 8} {
		count := model.FloatString(5 + 10*i)
		h := &model.SampleHistogram{Count: count, Sum: 100 * count}
		if numShort > 0 {
			h.Buckets = append(h.Buckets, &model.HistogramBucket{Lower: 20, Upper: 50, Count: numShort})
		}
		h.Buckets = append(h.Buckets, &model.HistogramBucket{Lower: 100, Upper: 200, Count: count - numShort})
		native.Histograms = append(native.Histograms, model.SampleHistogramPair{Timestamp: model.Time(15_000 * i), Histogram: h})
	}

	return append(slices.DeleteFunc(matrix, func(s *model.SampleStream) bool {
		return !keepsClassic && strings.HasPrefix(string(s.Metric["__name__"]), "vllm:request_prompt_tokens_")
	}), native)
}

func TestNativeHistogramsGiveTheRequestsOfClassicOnes(t *testing.T) {
	const series = vllmTraffic + vllmLatency + promptBuckets
	want, err := readTexts(t, "", "", prometheusJSON(series))
	expect.NoError(t, err)
	wantFetched, err := fetchFromFakePrometheus(matrixOf(15, series))
	expect.NoError(t, err)

	for _, keepsClassic := range []bool{false, true} {
		saved, err := readTexts(t, "", "", answerOf(asNative(matrixOf(15, series), keepsClassic)))
		expect.NoError(t, err)
		fetched, err := fetchFromFakePrometheus(asNative(matrixOf(15, series), keepsClassic))
		expect.NoError(t, err)

		expect.Equal(t, fmt.Sprint("saved, with classic series: ", keepsClassic), saved, want)
		expect.Equal(t, fmt.Sprint("fetched, with classic series: ", keepsClassic), fetched, wantFetched)
	}
}

func TestTheMeanTTFTCoversOnlyThePeriod(t *testing.T) {
	got, err := readTexts(t, "", "", prometheusJSON(vllmTraffic+"vllm:time_to_first_token_seconds_sum,model_name=chat 90 91 94"))

	expect.NoError(t, err)
	expect.Equal(t, "4 s for 20 requests", got.TTFTMs, 200)
}
