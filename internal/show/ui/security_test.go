package ui

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyLoopbackIsBound(t *testing.T) {
	s := startServer(t, fakeRunner("{}"))
	if ip := s.listener.Addr().(*net.TCPAddr).IP.String(); ip != "127.0.0.1" {
		t.Errorf("listens on %s", ip)
	}
}

func TestWorkNeedsTheHostTheOriginAndTheToken(t *testing.T) {
	s := startServer(t, fakeRunner("{}"))
	_, port, _ := net.SplitHostPort(s.host)

	for _, c := range []struct {
		name   string
		change func(*http.Request)
		status int
	}{
		{"another host", func(r *http.Request) { r.Host = "other.invalid:" + port }, 421},
		{"another name for this one", func(r *http.Request) { r.Host = "localhost:" + port }, 421},
		{"another port as origin", func(r *http.Request) { r.Header.Set("Origin", "http://127.0.0.1:1") }, 403},
		{"a sandbox", func(r *http.Request) { r.Header.Set("Origin", "null") }, 403},
		{"the same site", func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "same-site") }, 403},
		{"no token", func(r *http.Request) { r.Header.Del("X-Token") }, 401},
		{"a part of the token", func(r *http.Request) { r.Header.Set("X-Token", s.token[1:]) }, 401},
		{"the token as a cookie", func(r *http.Request) { r.Header = http.Header{"Cookie": {"X-Token=" + s.token}} }, 401},
	} {
		for _, path := range []string{"/answer", "/fleet", "/upload", "/take", "/keep/1", "/kept/1"} {
			r := s.newRequest("POST", path, nil)
			c.change(r)

			response, _ := s.sendRequest(r)

			if response.StatusCode != c.status || s.takeCommands() != nil {
				t.Errorf("%s, %s: status %d, want %d and no command", c.name, path, response.StatusCode, c.status)
			}
		}
	}

	r := s.newRequest("GET", "/", nil)
	r.Host = "other.invalid"
	if response, _ := s.sendRequest(r); response.StatusCode != 421 {
		t.Errorf("the page of another host: status %d", response.StatusCode)
	}

	s.postForm("/answer")
	if len(s.takeCommands()) != 1 {
		t.Error("the page's own request ran no command")
	}
}

func TestTheTokenIsOnlyInTheFragment(t *testing.T) {
	s := startServer(t, fakeRunner("{}"), "folder")
	address, err := url.Parse(s.Address())
	mustSucceed(t, err)

	if len(address.Fragment) < 26 || address.Fragment != s.token || address.RawQuery != "" {
		t.Errorf("address %s", address)
	}
	if other := startServer(t, fakeRunner("{}")); other.token == s.token {
		t.Error("two servers have the same token")
	}

	response, page := s.sendRequest(s.newRequest("GET", "/", nil))
	hasSecret := strings.Contains(page, s.token) || strings.Contains(page, s.linkedRuns[0].id)
	if hasSecret || len(response.Cookies()) > 0 {
		t.Error("the page, which needs no token, gives away a token or an id")
	}
}

func TestNoValueBecomesAFlagOrAPath(t *testing.T) {
	s := startServer(t, fakeRunner("{}"))
	names := []string{"policy", "target", "out", "set", "d.gpu", "b.tp", "scale"}
	emptyForm := &checkedForm{formValues: formValues{}}
	for _, f := range slices.Concat(emptyForm.trafficFields(), []formField{modelField}) {
		names = append(names, f.name)
	}
	for _, f := range setupFields {
		names = append(names, f.forSetup("a").name)
	}

	for _, name := range append(names, logFile, benchmarkFile, fittedFile, modelFile, "a.files", "a.settings", "a.lineid") {
		for _, value := range []string{"1 --policy=x", "--out=x", "1,2", "{policy: x}", "1\n2", "./config.json", "/tmp/gpu.csv", "../..", "hf://a/b"} {
			for _, path := range []string{"/answer", "/fleet"} {
				got := s.postForm(path, name, value)

				isRefused := regexp.MustCompile("Check your entry|An input is missing").MatchString(got["headline"])
				if calls := s.takeCommands(); calls != nil || !isRefused {
					t.Errorf("%s=%q ran %q", name, value, calls)
				}
			}
		}
	}
}

func TestAModelReachesTheProgramByItsNameInTheCatalogue(t *testing.T) {
	s := startServer(t, fakeRunner("{}"))

	for _, text := range []string{"Qwen/Qwen3-32B", "/some/folder/qwen3-32b", "qwen3 32b"} {
		s.postForm("/fleet", "model", text)

		calls := s.takeCommands()
		if len(calls) == 0 || !slices.Contains(calls[len(calls)-1].args, "--model=qwen3-32b") {
			t.Errorf("%s: %q", text, calls)
		}
	}
}

func TestALaunchLineStaysOutOfArgumentsAndURLs(t *testing.T) {
	const line = "HF_TOKEN=made-up-token vllm serve Qwen/Qwen3-32B --api-key made-up-key -tp 2"
	s := startServer(t, fakeRunner("{}"))
	_, id := s.dropFile("result.json", "{}")
	file, _ := s.uploads.get(id)
	file.kind = benchmarkFile
	s.uploads.put("result", file, 1)
	s.takeCommands()

	answer := s.postForm("/answer", "a.line", line, "benchmark", "result")
	fleet := s.postForm("/fleet", "a.line", line)
	shown := fmt.Sprint(answer, fleet)

	calls := s.takeCommands()
	for _, c := range calls {
		readsStdin := c.stdin == line && slices.Contains(c.args, "--server-command=-")
		if !readsStdin || strings.Contains(fmt.Sprint(c.args), "made-up") {
			t.Errorf("%q with the input %q", c.args, c.stdin)
		}
	}
	if len(calls) != 4 || strings.Contains(shown, "made-up") {
		t.Errorf("%d commands, shown as %s", len(calls), shown)
	}
	wantIn(t, visibleText(shown), "'HF_TOKEN=HIDDEN vllm serve Qwen/Qwen3-32B --api-key HIDDEN -tp 2'")

	query := url.Values{"a.line": {line}, "log": {id}}
	_, page := s.sendRequest(s.newRequest("GET", "/?"+query.Encode(), nil))
	if strings.Contains(page, "made-up") || strings.Contains(page, id) {
		t.Error("the page takes a launch line or a file from its URL")
	}
}

func TestAnUploadsNameIsNoPath(t *testing.T) {
	s := startServer(t, fakeRunner(`{"format":"csv"}`))
	_, id := s.dropFile("../../my run.yaml", "a,b")
	s.takeCommands()

	got := s.postForm("/answer", "log", id)
	path := filepath.Join(s.tempDir, id)
	args := s.takeCommands()[0].args
	if len(id) < 26 || !slices.Contains(args, "--trace="+path) {
		t.Errorf("the id %s gives %q", id, args)
	}
	wantIn(t, visibleText(got["commands"]), "--trace 'my run.yaml'")

	for path, want := range map[string]os.FileMode{s.tempDir: 0o700, path: 0o600} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: want the mode %o: %v", path, want, err)
		}
	}

	s.postForm("/answer", "fitted", id)
	if s.takeCommands() != nil {
		t.Error("a log has passed for a fitted model")
	}

	s.stop()
	if _, err := os.Stat(s.tempDir); !os.IsNotExist(err) {
		t.Errorf("the folder outlives the server: %v", err)
	}
}

func TestFormsAndUploadsAreBounded(t *testing.T) {
	s := startServer(t, fakeRunner(`{"format":"csv"}`))

	for path, size := range map[string]int{"/answer": 256 << 10, "/upload": 64 << 20} {
		tooLarge := strings.NewReader(strings.Repeat("a", size+1))
		response, _ := s.sendRequest(s.newRequest("POST", path, tooLarge))
		if response.StatusCode != 413 || s.takeCommands() != nil || s.countTempFiles() != 0 {
			t.Errorf("%s: status %d, %d files", path, response.StatusCode, s.countTempFiles())
		}
	}

	_, first := s.dropFile("first", "a")
	for range 256 {
		s.dropFile("later", "a")
	}
	if s.countTempFiles() != 256 {
		t.Errorf("%d files, want 256, which count as 1 MiB each", s.countTempFiles())
	}
	wantIn(t, s.postForm("/answer", "log", first)["headline"], "drop it again")
}

func TestOldSearchesAreDeleted(t *testing.T) {
	s := startServer(t, func(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
		out := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--out=") })
		fmt.Fprint(stdout, "{}")
		if out < 0 {
			return nil
		}
		return os.Mkdir(strings.TrimPrefix(args[out], "--out="), 0o700)
	})

	for range 10 {
		s.postForm("/fleet")
	}

	if s.countTempFiles() != 8 {
		t.Errorf("%d folders, want 8", s.countTempFiles())
	}
}

func TestTheCacheKeepsTheLastAnswersWithinItsBound(t *testing.T) {
	runs := 0
	answer := fakeRunner(`"` + strings.Repeat("a", 100) + `"`)
	p := newExecutor(func(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
		runs++
		return answer(ctx, args, stdin, stdout, stderr)
	})
	p.outputCache.capacity = 300 // two answers with their keys

	for i, c := range []struct {
		line string
		runs int
	}{
		{"a", 1},
		{"b", 2},
		{"a", 2},
		{"c", 3},
		{"a", 3},
		{"b", 4},
	} {
		err := p.runJSON(t.Context(), command{launchLine: c.line}, new(string), nil)
		mustSucceed(t, err)
		if runs != c.runs {
			t.Fatalf("question %d: %d runs, want %d", i, runs, c.runs)
		}
	}
}

func TestChildrenAreBoundedInNumberAndTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		started := make(chan struct{}, 7)
		p := newExecutor(func(ctx context.Context, _ []string, _ io.Reader, _, _ io.Writer) error {
			started <- struct{}{}
			<-ctx.Done()
			return ctx.Err()
		})

		var all sync.WaitGroup
		for range 7 {
			all.Go(func() {
				_, err := p.runCommand(t.Context(), command{}, nil)
				wantIn(t, err.Error(), "stopped after 5 minutes")
			})
		}

		// Five children run at once. The other two start when those are stopped, after five minutes.
		for _, c := range []struct {
			after time.Duration
			want  int
		}{{5*time.Minute - time.Second, 5}, {time.Second, 7}} {
			time.Sleep(c.after)
			synctest.Wait()
			if len(started) != c.want {
				t.Errorf("%d have started, want %d", len(started), c.want)
			}
		}
		all.Wait()
	})
}

func TestALeavingBrowserAndAnEndingServerEndTheChildren(t *testing.T) {
	for _, path := range []string{"/answer", "/fleet"} {
		for _, serverEnds := range []bool{false, true} {
			started := make(chan struct{})
			ended := make(chan struct{})
			s := startServer(t, func(ctx context.Context, _ []string, _ io.Reader, _, _ io.Writer) error {
				close(started)
				<-ctx.Done()
				close(ended)
				return ctx.Err()
			})

			response, err := http.DefaultClient.Do(s.newRequest("POST", path, nil))
			mustSucceed(t, err)
			<-started

			if serverEnds {
				s.stop()
			}
			response.Body.Close()
			<-ended
		}
	}
}

func TestAChildHasNoShellAndLeavesNothingWhenKilled(t *testing.T) {
	self, err := os.Executable()
	mustSucceed(t, err)
	dir := t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	printed, stdout := io.Pipe()
	ended := make(chan error)

	go func() {
		ended <- childRunner(self, dir)(ctx, []string{"wait", "$HOME; *"}, nil, stdout, nil)
	}()
	line, err := bufio.NewReader(printed).ReadString('\n')
	mustSucceed(t, err)
	wantIn(t, line, `["$HOME; *"]`)
	if left, _ := filepath.Glob(dir + "/*/left*"); len(left) != 1 {
		t.Errorf("its temporary files: %q", left)
	}

	cancel()
	wantIn(t, fmt.Sprint(<-ended), "killed")
	if left, _ := os.ReadDir(dir); len(left) != 0 {
		t.Errorf("it has left %v", left)
	}
}

func TestTextStaysText(t *testing.T) {
	const markup = `"><b id=made>`
	quoted := fmt.Sprintf("%q", markup)

	for _, answer := range []string{
		`{"schema":"reprise.error","message":` + quoted + `}`,
		`{"schema":"reprise.error","shortage":{"model":` + quoted + `,"starts":[{"key":"latency.weights","value":` + quoted + `}]}}`,
		strings.NewReplacer(`"llama-3.1-70b"`, quoted, `"A caution."`, quoted).Replace(sweepJSON(4, true)),
		`{"best":{"system":` + quoted + `}}`,
	} {
		s := startServer(t, fakeRunner(answer))
		s.linkedRuns = []linkedRun{{name: markup}}
		_, id := s.dropFile(markup, `{"schema":"reprise.latency"}`)
		form := []string{"a.line", markup, "fitted", id}

		query := url.Values{"model": {markup}, "a.gpu": {markup}, "load": {markup}}
		_, page := s.sendRequest(s.newRequest("GET", "/?"+query.Encode(), nil))
		shown := fmt.Sprint(page,
			s.postForm("/answer", form...),
			s.postForm("/fleet", form...),
			s.postForm("/answer", "model", markup),
			s.postForm("/answer", markup, ""))

		if strings.Contains(shown, "<b id=made") || !strings.Contains(shown, "&lt;b id=made") {
			t.Errorf("with the answer %s: %s", answer, shown)
		}
	}
}

func TestThePageLoadsNothingForeignAndReportsAreSandboxed(t *testing.T) {
	s := startServer(t, func(_ context.Context, args []string, _ io.Reader, _, _ io.Writer) error {
		if file, ok := strings.CutPrefix(args[len(args)-1], "--html="); ok {
			return os.WriteFile(file, []byte("a report"), 0o600)
		}
		return nil
	}, "folder")

	response, page := s.sendRequest(s.newRequest("GET", "/", nil))
	wantIn(t, response.Header.Get("Content-Security-Policy"), "default-src 'self';", "frame-ancestors 'none'")
	for _, m := range regexp.MustCompile(`(?:href|src)="([^"]*)"`).FindAllStringSubmatch(page, -1) {
		response, _ := s.sendRequest(s.newRequest("GET", "/"+m[1], nil))
		if response.StatusCode != 200 {
			t.Errorf("%s: status %d", m[1], response.StatusCode)
		}
	}

	link := regexp.MustCompile(`href="(report/\w{26})"`).FindStringSubmatch(s.postForm("/answer")["runs"])[1]
	response, report := s.sendRequest(s.newRequest("GET", "/"+link, nil))
	wantIn(t, report, "a report")
	wantIn(t, response.Header.Get("Content-Security-Policy"), "sandbox allow-scripts;", "default-src 'none'", "frame-ancestors 'none'")

	for _, id := range []string{"folder", "0", url.PathEscape(s.linkedRuns[0].path)} {
		if response, _ := s.sendRequest(s.newRequest("GET", "/report/"+id, nil)); response.StatusCode != 404 {
			t.Errorf("the report %s: status %d", id, response.StatusCode)
		}
	}
}
