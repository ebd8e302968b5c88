package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/serve"
	"github.com/reprise-sim/reprise/simulate"
	"github.com/reprise-sim/reprise/tokenize"
)

// serveFlags are the flags of `reprise serve`.
type serveFlags struct {
	listen     string
	model      string
	output     int
	vocabulary int
	tokenizer  string
	speed      float64
	events     string
	topic      string
	replay     string
	until      time.Duration
	out        string
	set        []string
	overwrite  bool
	quiet      bool
	keys       keyFlags
}

func newServe() *cobra.Command {
	var f serveFlags
	cmd := &cobra.Command{
		Use:   "serve [CONFIG.yaml]",
		Short: "Serve a simulated cluster over HTTP",
		Long: `Serve a simulated cluster in real time, with vLLM's API: /v1/completions,
/v1/chat/completions, /v1/responses, /v1/messages, /inference/v1/generate, /v1/models,
/tokenize, /detokenize, /metrics, /version and /health. No model runs. Outputs are synthetic
and depend only on the prompt and seed, unless the request forces token ids.

It takes the configuration of "reprise simulate" and ignores trace and arrival.
Ctrl-C stops new requests and finishes the open ones. A second Ctrl-C cancels them.

Exit codes: 0 stopped, 1 the server failed, 2 bad command line or configuration.`,
		Example: `  reprise serve examples/serve.yaml --listen 127.0.0.1:0 --for 100ms
  reprise serve examples/serve.yaml --listen 127.0.0.1:0 --for 100ms --out served
  reprise serve --gpu h100-sxm --model llama-3.1-8b --instances 2 --listen 127.0.0.1:0 --for 100ms`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.listen, "listen", "127.0.0.1:8000", "`ADDRESS` to listen on; port 0 picks a free one")
	flags.StringVar(&f.model, "model", "simulated", "served model `NAME`; with --gpu, also the model from the catalogue")
	flags.IntVar(&f.output, "output-tokens", 256, "output length if a request sets no limit")
	flags.StringVar(&f.tokenizer, "tokenizer", "", "model `DIR` with tokenizer.json (default: one token per byte)")
	flags.IntVar(&f.vocabulary, "vocabulary", 0, "vocabulary size (default: the tokenizer's)")
	flags.Float64Var(&f.speed, "speed", 1, "simulated time per real time; 0: as fast as possible")
	flags.StringVar(&f.events, "kv-events", "", "publish KV events over ZMQ, on one port per data-parallel rank from this one: `tcp://HOST:PORT`")
	flags.StringVar(&f.topic, "kv-events-topic", "", "KV event `TOPIC`; {instance} becomes the instance number")
	flags.StringVar(&f.replay, "kv-events-replay", "", "serve missed KV events, also on one port per DP rank: `tcp://HOST:PORT`")
	flags.DurationVar(&f.until, "for", 0, "stop after this time")
	flags.StringVar(&f.out, "out", "", "`DIR` for the results (output.dir)")
	flags.StringArrayVar(&f.set, "set", nil, "set a configuration `key=value`; repeatable")
	flags.BoolVar(&f.overwrite, "overwrite", false, "replace existing output")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "hide progress and remarks")
	f.keys.addSystem(cmd)
	complete(cmd, "set", settings(config.Defaults()))
	return cmd
}

func (f *serveFlags) check(cmd *cobra.Command) error {
	const addEvents = "Add an address for the events, such as --kv-events tcp://127.0.0.1:5557"
	switch {
	case f.out == "" && cmd.Flags().Changed("out"):
		return usererr.Invalid("--out", f.out, "a folder")
	case f.model == "":
		return usererr.Invalid("--model", f.model, "a name")
	case !(f.speed >= 0 && f.speed <= 1e6):
		return usererr.Invalid("--speed", f.speed, "from 0 to 1,000,000")
	case f.output < 1:
		return usererr.Invalid("--output-tokens", f.output, "at least 1")
	case f.vocabulary < 0 || f.vocabulary > 1<<31:
		return usererr.Invalid("--vocabulary", f.vocabulary, "a number of token ids up to 2,147,483,648, or 0 for the tokenizer's")
	case f.replay != "" && f.events == "":
		return usererr.Needs("--kv-events-replay", "--kv-events").Remedy(addEvents)
	case f.topic != "" && f.events == "":
		return usererr.Needs("--kv-events-topic", "--kv-events").Remedy(addEvents)
	case f.until < 0:
		return usererr.Invalid("--for", f.until, "a time such as 30s, or 0 for no limit")
	}
	return nil
}

// byteTokens is the vocabulary size when each byte is a token.
const byteTokens = 1 << 8

// openTokenizer loads --tokenizer, or returns the byte tokenizer.
func (f *serveFlags) openTokenizer() (serve.Tokenizer, error) {
	if f.tokenizer == "" {
		if f.vocabulary != 0 && f.vocabulary < byteTokens {
			return nil, usererr.Invalid("--vocabulary", f.vocabulary, fmt.Sprintf("at least %d, a token for each byte", byteTokens))
		}
		return serve.Bytes{}, nil
	}
	m, err := tokenize.Open(f.tokenizer)
	switch {
	case err != nil:
		return nil, invalid.FileOfFlag("--tokenizer", f.tokenizer, err)
	case len(m.Words()) == 0:
		return nil, usererr.New("--tokenizer %s has no token to make up outputs from", f.tokenizer).
			Because("no token's text encodes to its own id").Remedy("Choose another tokenizer, or remove --tokenizer.")
	case f.vocabulary != 0 && f.vocabulary < m.Vocabulary():
		return nil, usererr.Invalid("--vocabulary", f.vocabulary, fmt.Sprintf("at least the %d ids of the tokenizer", m.Vocabulary()))
	}
	return m, nil
}

// load reads the configuration that the command line describes, and settles the served name.
func (f *serveFlags) load(cmd *cobra.Command, args []string) (*config.Config, error) {
	flags, sources := cmd.Flags(), config.Sources{Out: f.out, Set: f.set, Served: true}
	if len(args) == 1 {
		sources.File = setupsOf(args)[0]
	}
	if flags.Changed("model") && flags.Changed("gpu") {
		sources.Short = []config.Short{{Flag: "--model", Set: "latency.model_name=" + strconv.Quote(f.model)}}
	}
	if err := f.keys.apply(flags, &sources); err != nil {
		return nil, err
	}
	c, err := config.Load(sources)
	if err == nil && !flags.Changed("model") {
		f.model = cmp.Or(c.ServedName(), f.model)
	}
	return c, err
}

func (f *serveFlags) run(cmd *cobra.Command, args []string) error {
	if err := f.check(cmd); err != nil {
		return err
	}
	tokenizer, err := f.openTokenizer()
	if err != nil {
		return err
	}
	c, err := f.load(cmd, args)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", f.listen)
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	defer listener.Close()
	var v *config.Serving
	var events *serve.KVEvents
	options := config.Options{Tool: tool(), Overwrite: f.overwrite}
	if f.events != "" {
		options.Blocks = func(in *cluster.Instance, e *engine.BlockEvent, atMs float64) { events.Tell(v.Position(in), e, atMs) }
	}
	v, err = config.PrepareServing(c, options)
	if err != nil {
		return suggestOverwrite(err)
	}
	if f.events != "" && v.Changes() {
		conflict := usererr.Conflict("--kv-events", "cluster.scaling or cluster.faults").Because("each instance has a fixed port").
			Remedy("Remove those sections, or remove --kv-events.")
		return errors.Join(conflict, v.Abort())
	}
	for _, p := range c.Plan().Pools {
		if f.events != "" && p.Engine.BlockSize != v.Engine().BlockSize {
			conflict := usererr.New("--kv-events needs one size of block, but the pools have blocks of %d and %d tokens",
				v.Engine().BlockSize, p.Engine.BlockSize).
				Remedy("Give all pools the same engine.block_size and engine.decode_context_parallel_size, or remove --kv-events.")
			return errors.Join(conflict, v.Abort())
		}
	}
	events, err = f.publisher(cmd.Context(), v.Ranks(), v.Engine().BlockSize)
	if err != nil {
		return errors.Join(err, v.Abort())
	}
	if !f.quiet {
		remark(cmd.ErrOrStderr(), c.Rederived()...)
		found := v.Findings()
		for _, line := range append(found.Opening(metrics.TableWidth), found.Closing(metrics.TableWidth, "")...) {
			fmt.Fprintln(cmd.ErrOrStderr(), line)
		}
		remark(cmd.ErrOrStderr(), fmt.Sprintf("serving %s on http://%s (Ctrl-C to end)", f.model, listener.Addr()))
	}
	end, err := f.serve(cmd, listener, tokenizer, v, events)
	if events != nil && events.Dropped() > 0 {
		remark(cmd.ErrOrStderr(), fmt.Sprintf("--kv-events: slow subscribers missed %s; --kv-events-replay lets them catch up", human.Plural(events.Dropped(), "message")))
	}
	if err != nil {
		return fail(errors.Join(err, v.Abort()))
	}
	result, err := v.Finish(end)
	if err != nil {
		return fail(err)
	}
	if err := printSummary(cmd.OutOrStdout(), result, nil); err != nil {
		return fail(err)
	}
	if result.Dir != "" && !f.quiet {
		remark(cmd.ErrOrStderr(), "files of the run: "+result.Dir)
	}
	return runDisplaced(c, result)
}

// publisher returns the KV event publisher, or nil without --kv-events. ranks holds each instance's
// rank count.
func (f *serveFlags) publisher(ctx context.Context, ranks []int, blockSize int) (*serve.KVEvents, error) {
	if f.events == "" {
		return nil, nil
	}
	events, err := serve.NewRankKVEvents(ctx, f.events, f.topic, ranks, blockSize)
	if err != nil {
		return nil, fmt.Errorf("--kv-events: %w", err)
	}
	if f.replay != "" {
		if err := events.Replay(ctx, f.replay); err != nil {
			return nil, fmt.Errorf("--kv-events-replay: %w", err)
		}
	}
	return events, nil
}

// serve answers requests until the server is stopped.
func (f *serveFlags) serve(
	cmd *cobra.Command, listener net.Listener, tokenizer serve.Tokenizer, v *config.Serving, events *serve.KVEvents,
) (simulate.End, error) {
	closing, now, stop := f.stopContexts(cmd.Context())
	defer stop()
	c, e := v.Config(), v.Engine()
	speculates := false
	for _, p := range c.Plan().Pools {
		speculates = speculates || p.Engine.Speculative != nil
	}
	pools := c.Plan().Pools
	first := &pools[0]
	var share float64
	if pools[len(pools)-1].MemoryShare() > 0 { // e is its engine
		share = e.GPUMemoryUtilization
	}
	var imageTokens func(width, height int) int
	if vision := first.Vision(); vision.Hidden > 0 {
		imageTokens = vision.ImageTokens
	}
	backend := serve.NewBackend(f.speed, v.Stepper)
	server := serve.NewServer(backend, serve.Options{
		Model: f.model, Tokenizer: tokenizer, Vocabulary: f.vocabulary, ContextTokens: v.ContextTokens(), OutputTokens: f.output,
		Seed: uint64(c.Seed), Version: build().String(), ImageTokens: imageTokens,
		Checkpoint: checkpoint.Given(first.Latency.ModelName, first.Checkpoint()), MemoryShare: share,
		BlockSize: e.BlockSize, Blocks: e.NumGPUBlocks, Caching: e.EnablePrefixCaching,
		Tiered: c.Cluster.Cache.Host() || c.Cluster.Cache.Store.On(), Events: events,
		CacheTokens: e.Layout.Tokens(e.NumGPUBlocks, e.BlockSize),
		Speculates:  speculates, LargestPriorityFirst: e.Backend == "sglang" && e.SGLang.Priorities && !e.SGLang.LowValuesFirst,
	})
	defer context.AfterFunc(closing, func() {
		if n := backend.Open(); n > 0 && !f.quiet {
			remark(cmd.ErrOrStderr(), fmt.Sprintf("waiting for %s to finish; a second Ctrl-C ends the server now", human.Plural(n, "open request")))
		}
	})()
	return serve.Listen(listener, server, backend, closing, now)
}

// stopContexts returns contexts that the first and the second stop signal cancel. The expiry of --for
// counts as a first signal.
func (f *serveFlags) stopContexts(parent context.Context) (closing, now context.Context, stop func()) {
	now, second := context.WithCancel(parent)
	closing, first := context.WithCancel(now)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	done := make(chan struct{})
	go watch(signals, done, first, second)
	if f.until > 0 {
		time.AfterFunc(f.until, first)
	}
	return closing, now, func() {
		signal.Stop(signals)
		close(done)
		second()
	}
}
