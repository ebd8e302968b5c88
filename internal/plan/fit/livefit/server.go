package livefit

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/replay"
	"github.com/reprise-sim/reprise/internal/replay/probe"
	"github.com/reprise-sim/reprise/internal/replay/wire"
	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/internal/servers/patience"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/trace"
)

// Server holds what a server reports about itself.
type Server struct {
	URL        string       `json:"url"`
	Model      string       `json:"model"`   // the name that it serves
	Context    int          `json:"context"` // 0 if unknown
	Workers    int          `json:"workers"` // the number behind a gateway; 0 if the server is not a gateway
	Simulated  bool         `json:"simulated"`
	Speculates bool         `json:"speculates"`
	LlamaCpp   bool         `json:"llama_cpp,omitempty"`
	Settings   trace.Server `json:"settings"`

	target string // URL with its query, which may hold a key
}

// Unsimulated returns a warning if no simulated engine schedules like the server, and otherwise "".
func (s *Server) Unsimulated() string {
	if !s.LlamaCpp {
		return ""
	}
	return "The server is llama.cpp, which is not simulated, so a fit describes another engine: measure its capacity with reprise sweep --target."
}

const batchLimitArg = "max_num_seqs"

// withArgument returns a copy of the server that also reports one of vLLM's arguments.
func (s Server) withArgument(name string, value any) *Server {
	args := map[string]json.RawMessage{}
	maps.Copy(args, s.Settings.Args)
	args[name], _ = json.Marshal(value) // a number or a text
	s.Settings.Args = args
	if name == batchLimitArg { // it was read from vLLM's gauges
		s.Settings.Engine = cmp.Or(s.Settings.Engine, "vllm")
	}
	return &s
}

// statusClient reads a server's status endpoints, such as /metrics.
type statusClient struct {
	client *wire.Client
	url    string
	header http.Header
}

// newStatusClient uses the key and the dialer of o. The caller must close the client.
func newStatusClient(target string, o *replay.Options) *statusClient {
	const timeout = 30 * time.Second
	url, query := dialect.SplitQuery(target)
	c := &statusClient{url: url, header: http.Header{}}
	c.client = wire.NewClient(wire.Options{
		Dial:    o.Dial,
		Timeout: timeout,
		Secrets: []string{o.Key},
		Queries: map[string]string{url: query},
	})
	if o.Key != "" {
		c.header.Set("Authorization", "Bearer "+o.Key)
	}
	return c
}

// get returns the body of the response, or nil after any error or a status other than 200.
func (c *statusClient) get(ctx context.Context, path string) []byte {
	text, status, err := c.client.Get(patience.Allow(ctx), c.url+path, c.header)
	if err != nil || status != http.StatusOK {
		return nil
	}
	return text
}

func (c *statusClient) readActivity(ctx context.Context) serverinfo.Activity {
	return serverinfo.ReadActivity(c.get(ctx, "/metrics"))
}

// describe chooses the model to measure. That is the one that the user named, which may be "", if the server lists it,
// lists only a wildcard in its place, or has no list. Otherwise it is the first, as in a recording, because vLLM and
// SGLang list aliases and LoRA adapters after their model.
func (c *statusClient) describe(ctx context.Context, model string) (*probe.Capabilities, error) {
	prober := &probe.Prober{
		Client:   c.client,
		URL:      c.url,
		Header:   c.header,
		Recorded: model,
		Default:  func(listed []probe.ListedModel) string { return listed[0].ID },
	}
	description, err := prober.Describe(ctx)
	switch {
	case model == "":
	case err != nil:
		if _, status, _ := c.client.Get(patience.Allow(ctx), c.url+"/v1/models", c.header); status == http.StatusNotFound {
			prober.Model = model
			return prober.Describe(ctx)
		}
	case strings.Contains(description.Model, "*"):
		description.Model = model
	}
	return description, err
}

// QueryServer reads a server's description. model is the name that the user gave, or "".
func QueryServer(ctx context.Context, target, model string, o *replay.Options) (*Server, error) {
	status := newStatusClient(target, o)
	defer status.client.Close()

	description, err := status.describe(ctx, model)
	if err != nil {
		return nil, err
	}

	var info serverinfo.Info
	for _, path := range serverinfo.Pages {
		info.Read(path, status.get(ctx, path))
	}

	s := &Server{
		URL:       status.url,
		target:    target,
		Model:     description.Model,
		Context:   description.MaxModelLen,
		Simulated: info.Simulated(),
		Settings:  *info.Server(),
	}
	s.LlamaCpp = description.Dialect == dialect.LlamaCpp
	s.Workers = len(laxjson.Get(status.get(ctx, dialect.WorkersPage), "workers").Array())
	_, statesDrafts := config.Like(&s.Settings)["engine.speculative"]
	s.Speculates = statesDrafts || status.readActivity(ctx).Speculates
	return s, ctx.Err()
}
