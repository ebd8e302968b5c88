package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/api"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/workload/frommetrics"
)

const (
	hourMs       = 3600_000
	dayMs        = 24 * hourMs
	queryTimeout = time.Minute
)

// IsURL reports whether the path of a trace names a Prometheus.
func IsURL(path string) bool {
	scheme, _, found := strings.Cut(strings.ToLower(path), "://")
	return found && (scheme == "http" || scheme == "https")
}

// RedactURL returns a path without the user and the query that a URL may have.
func RedactURL(path string) string {
	if !IsURL(path) {
		return path
	}
	u, err := parseURL(path)
	if err != nil {
		return "the URL"
	}
	return u.Scheme + "://" + u.Host + u.EscapedPath()
}

// parseURL rejects a URL whose password has an unescaped /, ? or #,
// because the password's parts would pass for host and path.
func parseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") {
		return nil, usererr.New("the address is not a valid URL").
			Remedy("Write it like http://prometheus:9090, and percent-encode any password or query.")
	}
	return u, nil
}

// RoundTrip sends the user's headers, and follows no redirect. It keeps the server's reason for a failure.
func (p *prometheusClient) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	maps.Copy(r.Header, p.header)
	r.Host = cmp.Or(p.header.Get("Host"), r.Host)

	response, err := api.DefaultRoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}

	// The API client repeats a POST as a GET after these statuses, so it must see them.
	status := response.StatusCode
	isRepeatedAsGet := r.Method == http.MethodPost &&
		slices.Contains([]int{http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusNotImplemented}, status)
	if status < 300 || isRepeatedAsGet {
		return response, nil
	}

	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 1<<16)) // a part is better than nothing
	return nil, statusError(status, p.reasonOf(body, r), isPagePath(r.URL)).Wrap(&httpStatus{
		code:        status,
		retryAfter:  response.Header.Get("Retry-After"),
		isTimeLimit: laxjson.Get(body, "errorType").Str == string(v1.ErrTimeout),
	})
}

// wholeAnswerClient refuses an answer that is marked as partial. The API's own client does not know that mark.
type wholeAnswerClient struct{ api.Client }

func (c wholeAnswerClient) Do(ctx context.Context, r *http.Request) (*http.Response, []byte, error) {
	response, body, err := c.Client.Do(ctx, r)
	if err == nil && laxjson.Get(body, "isPartial").Bool() {
		err = errMarkedPartial
	}
	return response, body, err
}

// httpStatus is the cause of a [statusError].
type httpStatus struct {
	code       int
	retryAfter string
	// isTimeLimit tells a query beyond --query.timeout from a busy store. Prometheus gives both status 503.
	isTimeLimit bool
}

func (s *httpStatus) Error() string { return http.StatusText(s.code) }

func statusError(status int, reason string, isPage bool) *usererr.Error {
	newError := func(reason string) *usererr.Error {
		return usererr.New("the server answered with status %d (%.250s)",
			status, cmp.Or(reason, http.StatusText(status)))
	}

	switch {
	case strings.Contains(reason, "no org id"): // Mimir and Cortex
		return newError(reason).
			Remedy("Name your tenant in the environment: export %s='X-Scope-OrgID: TENANT'", headersVariable)
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return newError(reason).
			Remedy("Put a valid bearer token into the environment variable %s, or other headers into %s.",
				tokenVariable, headersVariable).
			Remedy("For basic authentication, put USER:PASSWORD and an @ before the host in the URL.")
	case status == http.StatusNotFound && isPage:
		return newError(reason).Remedy("Give the address of the engine itself, and start SGLang with --enable-metrics.")
	case status == http.StatusNotFound:
		return newError(reason).Remedy("Give the address of a Prometheus, without /api/v1/query.").
			Remedy("If this is an engine, end the URL with /metrics for reprise fit and reprise explain.")
	case status/100 == 3: // The reason may repeat the URL.
		return newError("").Remedy("Give the final address, because redirects are not followed.")
	}
	return newError(reason)
}

// reasonOf returns the text of a failure without the request's credentials, or "" for a web page.
func (p *prometheusClient) reasonOf(text []byte, r *http.Request) string {
	reason := strings.TrimSpace(cmp.Or(
		laxjson.Get(text, "error").Str,
		laxjson.Get(text, "error.message").Str,
		string(text),
	))
	if strings.HasPrefix(reason, "<") {
		return ""
	}
	_, credentials, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	reason = redact(reason, slices.Concat([]string{credentials}, p.secrets, p.privateValues))
	return human.EscapeControls(strings.Join(strings.Fields(reason), " "))
}

// prometheusClient reads the raw samples of a period.
type prometheusClient struct {
	api     v1.API
	period  frommetrics.Span
	header  http.Header
	secrets []string

	// privateValues holds the URL's user and the values of its query and of the headers. They may be too short to hide
	// in every text, so they are hidden only in the server's reason for a failure.
	privateValues []string

	maxBatchMs int64 // the longest time that a query may cover; it shrinks if the store refuses a query
}

func newPrometheusClient(address *url.URL) (*prometheusClient, error) {
	header, err := headerOfEnvironment()
	if err != nil {
		return nil, err
	}

	password, _ := address.User.Password()
	p := &prometheusClient{
		header:        header,
		secrets:       []string{strings.TrimSpace(os.Getenv(tokenVariable)), password, address.RawQuery},
		privateValues: append(slices.Concat(slices.Collect(maps.Values(address.Query()))...), address.User.Username()),
		maxBatchMs:    dayMs,
	}

	// A server may quote only a part of a value, such as the key after its scheme, or one of several tenants.
	const minSecretBytes = 6
	for _, value := range slices.Concat(slices.Collect(maps.Values(header))...) {
		parts := strings.FieldsFunc(strings.TrimPrefix(value, "Bearer "), func(r rune) bool { return r == ' ' || r == '|' })
		p.privateValues = append(p.privateValues, parts...)
		p.secrets = append(p.secrets, lists.Filter(parts, func(part string) bool { return len(part) >= minSecretBytes })...)
	}
	return p, nil
}

// isPagePath reports whether a URL names a server's own metrics, and not a Prometheus.
func isPagePath(address *url.URL) bool { return strings.HasSuffix(address.Path, "/metrics") }

// fetch reads a period in two passes. The first reads only the counts of requests, which are a small part of the
// samples and reveal most errors.
func fetch(address string, p purpose, selection Selection, timeout time.Duration) (*observation, error) {
	parsedURL, err := parseURL(address)
	if err != nil {
		return nil, err
	}

	prometheus, err := newPrometheusClient(parsedURL)
	if err != nil {
		return nil, err
	}
	nowMs := time.Now().UnixMilli()
	prometheus.period = selection.span(frommetrics.Span{FromMs: nowMs - dayMs, ToMs: nowMs})
	httpClient := &http.Client{Transport: prometheus, Timeout: timeout}

	// A server's own page gives no traffic. It is read only for the means that the error suggests.
	if isPagePath(parsedURL) {
		response, err := httpClient.Get(address)
		if err != nil {
			return nil, prometheus.withoutSecrets(err)
		}
		defer response.Body.Close()
		return nil, singlePageError(response.Body, selection)
	}

	client, _ := api.NewClient(api.Config{Address: address, Client: httpClient}) // the address is valid
	prometheus.api = v1.NewAPI(wholeAnswerClient{client})

	names := prometheus.metricNames(p)
	counters := lists.Filter(names, func(name string) bool {
		return roleOfName(name) == roleFinished || roleOfName(name+"_count") == roleFinished
	})
	firstPass := newFleetCollector(p, selection, prometheus.period)
	counts := &readingPass{client: prometheus, selection: selection, names: counters, collector: firstPass}
	if err := counts.run(); err != nil {
		return nil, err
	}
	if len(firstPass.servers) == 0 {
		counts.selection = Selection{}
		_ = counts.run() // only for the message
		return nil, firstPass.noSeriesError()
	}

	// Read all metrics, but only under the prefixes that the selected servers use.
	all := &readingPass{
		client:    prometheus,
		selection: selection,
		names: lists.Filter(names, func(name string) bool {
			_, prefix := splitName(name)
			return roleOfName(name) == roleGatewayQueue || firstPass.namePrefixes[prefix]
		}),
		collector:        newFleetCollector(p, selection, prometheus.period),
		peakSamplesPerMs: counts.peakSamplesPerMs,
		isLast:           true,
	}
	if p == forTraffic {
		const usualBuckets = 16 // of vLLM's histograms of lengths
		all.peakSamplesPerMs *= usualBuckets
	}
	if err := all.run(); err != nil {
		return nil, err
	}
	return all.collector.buildObservation()
}

// metricNames returns the names under which this Prometheus has the needed metrics. If it lists none, as behind a proxy
// that allows only queries, or if its list comes with a warning, the usual variants of all names are added.
func (p *prometheusClient) metricNames(purpose purpose) (names []string) {
	var listed model.LabelValues
	var warnings v1.Warnings
	_ = repeatWhileBusy(context.Background(), 0, func() (err error) {
		listed, warnings, _, err = p.api.LabelValues(context.Background(), model.MetricNameLabel, nil,
			time.UnixMilli(p.period.FromMs), time.UnixMilli(p.period.ToMs))
		return err
	})
	for _, name := range listed {
		names = append(names, string(name))
	}

	if !slices.ContainsFunc(names, purpose.needsName) || len(warnings) > 0 {
		for _, name := range namesOf() {
			for _, suffix := range append([]string{"_total"}, histogramSuffixes...) {
				short := strings.TrimSuffix(name, suffix)
				names = append(names, name, short, strings.Replace(name, ":", "_", 1), strings.Replace(short, ":", "_", 1))
			}
		}
	}
	slices.Sort(names)
	return lists.Filter(slices.Compact(names), purpose.needsName)
}

// withoutSecrets removes the URL and the secrets from an error.
// It also shortens the text, which the server may have chosen.
func (p *prometheusClient) withoutSecrets(err error) error {
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		err = usererr.New("the server cannot be reached (%v)", failed.Err).
			Remedy("Check the host and the port, and that the server is running.")
	}
	return usererr.Of(err).Edited(func(text string) string {
		return fmt.Sprintf("%.400s", redact(text, p.secrets))
	})
}

// redact hides the longer secrets first, since they may contain the shorter.
func redact(text string, secrets []string) string {
	for _, secret := range slices.SortedFunc(slices.Values(secrets), func(a, b string) int { return len(b) - len(a) }) {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "***")
		}
	}
	return text
}
