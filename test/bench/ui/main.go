// Ui times the stages of an answer of `reprise ui`, in CPU time of the page and its command. It fails
// if a stage takes longer than its limit. It reads the time of a running command from Linux's /proc.
//
//	make build && go run ./test/bench/ui
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/show/ui"
)

var (
	program     = flag.String("reprise", filepath.Join("bin", "reprise"), "the program")
	repetitions = flag.Int("n", 5, "repetitions, of which the median counts")
)

// The stages of an answer.
const (
	stageVerdict = iota
	stageFirstPoints
	stageKnee
	stageBand
	numStages
)

var (
	stageNames = [numStages]string{"verdict", "first points", "knee", "band"}

	oneInstanceLimitsS = [numStages]float64{0.25, 0.5, 2, 3.5}
	largeFleetLimitsS  = [numStages]float64{1, 1.5, 15, 35}
)

// setups change the example with which the page opens: 4 requests a second, of 1,000 tokens in and 200 out.
var setups = []struct {
	name, form string
	limitsS    [numStages]float64
}{
	{"Llama 8B, 1 H100", "model=llama-3.1-8b&a.tp=1", oneInstanceLimitsS},
	{"Llama 70B, 4 H100", "model=llama-3.1-70b&a.tp=4", oneInstanceLimitsS},
	{"DeepSeek-V3, 8 H200", "model=deepseek-v3&a.gpu=h200-sxm&a.tp=8", oneInstanceLimitsS},
	{"Qwen3 14B, 32 H100", "model=qwen3-14b&load=60&a.tp=4&a.instances=8", largeFleetLimitsS},
}

func main() {
	flag.Parse()
	printRow("CPU seconds", stageNames[:])

	var late []string
	for _, s := range setups {
		var seconds [numStages][]float64
		for range *repetitions {
			for stage, used := range timeAnswer(s.form) {
				seconds[stage] = append(seconds[stage], used)
			}
		}

		var cells []string
		for stage, samples := range seconds {
			median := slices.Sorted(slices.Values(samples))[len(samples)/2]
			cells = append(cells, fmt.Sprintf("%.2f", median))
			if median > s.limitsS[stage] {
				late = append(late, fmt.Sprintf("%s: %s: over %v s", s.name, stageNames[stage], s.limitsS[stage]))
			}
		}
		printRow(s.name, cells)
	}

	if late != nil {
		log.Fatal(strings.Join(late, "\n"))
	}
}

func printRow(name string, cells []string) {
	fmt.Printf("%-20s", name)
	for _, cell := range cells {
		fmt.Printf("%14s", cell)
	}
	fmt.Println()
}

// timeAnswer posts a form to a new server, whose cache is empty, and returns the CPU seconds until each stage.
func timeAnswer(form string) [numStages]float64 {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var watch stopwatch
	server, err := ui.Listen(ctx, ui.Options{Run: watch.run})
	exitOnError(err)
	defer server.Close()
	go server.Serve(ctx)

	address, token, _ := strings.Cut(server.Address(), "#")
	request, err := http.NewRequest(http.MethodPost, address+"answer", strings.NewReader(form))
	exitOnError(err)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Header.Set("X-Token", token)

	watch = stopwatch{startCPUS: cpuSeconds(os.Getpid())}
	response, err := http.DefaultClient.Do(request)
	exitOnError(err)
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	exitOnError(err)

	watch.cpuSByStage[stageBand] = watch.pageCPUS() + watch.commandCPU.Seconds()
	if watch.numTrials < 2 || watch.cpuSByStage[stageKnee] == 0 {
		log.Fatalf("%s: the page gave no whole answer", form)
	}
	return watch.cpuSByStage
}

// stopwatch runs the page's command and forwards its progress events. It notes the CPU time once the page has rendered
// the event that completes a stage.
type stopwatch struct {
	startCPUS   float64
	cmd         *exec.Cmd
	stderr      io.Writer // the page's writer, to which the events are forwarded
	partialLine []byte
	numTrials   int
	commandCPU  time.Duration
	cpuSByStage [numStages]float64
}

func (w *stopwatch) run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
	w.cmd = exec.CommandContext(ctx, *program, args...)
	w.cmd.Stdin = stdin
	w.cmd.Stdout = stdout
	w.cmd.Stderr = w
	w.stderr = stderr
	if err := w.cmd.Run(); err != nil {
		return err
	}
	w.commandCPU = w.cmd.ProcessState.UserTime() + w.cmd.ProcessState.SystemTime()
	return nil
}

func (w *stopwatch) Write(p []byte) (int, error) {
	n, err := w.stderr.Write(p)
	lines := bytes.Split(append(w.partialLine, p...), []byte("\n"))
	w.partialLine = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		var e study.Event
		if json.Unmarshal(line, &e) != nil {
			continue
		}

		w.numTrials = e.Trials
		reached := [...]bool{
			stageVerdict:     e.Trials >= 1,
			stageFirstPoints: e.Trials >= 2,
			stageKnee:        e.Knee != nil,
		}
		for stage, isReached := range reached {
			if isReached && w.cpuSByStage[stage] == 0 {
				w.cpuSByStage[stage] = w.pageCPUS() + cpuSeconds(w.cmd.Process.Pid)
			}
		}
	}
	return n, err
}

func (w *stopwatch) pageCPUS() float64 { return cpuSeconds(os.Getpid()) - w.startCPUS }

// cpuSeconds returns the CPU seconds of a process: fields 14 and 15 of proc_pid_stat(5), in hundredths of a second.
func cpuSeconds(pid int) (seconds float64) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	exitOnError(err)
	fromThird := bytes.Fields(text[bytes.LastIndexByte(text, ')')+1:])
	for _, field := range fromThird[11:13] {
		ticks, err := strconv.Atoi(string(field))
		exitOnError(err)
		seconds += float64(ticks) / 100
	}
	return seconds
}

func exitOnError(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
