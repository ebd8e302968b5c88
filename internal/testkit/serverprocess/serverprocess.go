//go:build linux

// Package serverprocess starts and stops the real servers of tests, with all the processes that they start.
package serverprocess

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	pollInterval = 100 * time.Millisecond
	stopTimeout  = 10 * time.Second
)

// Process is a running server.
type Process struct {
	groupID int
	logPath string
	exited  chan struct{}
	exitErr error // valid once exited is closed
}

// Start runs a command, and writes its output to a log.
func Start(cmd *exec.Cmd, logPath string) (*Process, error) {
	log, err := os.Create(logPath)
	if err != nil {
		return nil, err
	}
	defer log.Close()

	cmd.Stdout, cmd.Stderr = log, log
	// The process group covers the server's children. Pdeathsig stops the server if the caller is killed.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	p := &Process{groupID: cmd.Process.Pid, logPath: logPath, exited: make(chan struct{})}
	go func() {
		p.exitErr = cmd.Wait()
		close(p.exited)
	}()
	return p, nil
}

// AwaitReady waits until probe has returned, the server has exited, or the context has ended.
// An error has the end of the server's log.
func (p *Process) AwaitReady(ctx context.Context, probe func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	probed := make(chan error, 1)
	go func() { probed <- probe(ctx) }()

	select {
	case err := <-probed:
		if err != nil {
			return fmt.Errorf("the server does not serve: %w\n%s", err, p.LogTail())
		}
		return nil
	case <-p.exited:
		return fmt.Errorf("the server ended at its start: %v\n%s", p.exitErr, p.LogTail())
	case <-ctx.Done():
		return fmt.Errorf("the server is not ready: %w\n%s", context.Cause(ctx), p.LogTail())
	}
}

// LogTail returns the last lines of the server's log.
func (p *Process) LogTail() string {
	text, err := os.ReadFile(p.logPath)
	if err != nil {
		return err.Error()
	}
	return LastLines(string(text), 30)
}

// Stop ends the server and its children, and waits for them, since a GPU's memory is free only then.
// It may be called again.
func (p *Process) Stop() {
	if p.groupID == 0 {
		return
	}

	// The group may have exited already.
	_ = syscall.Kill(-p.groupID, syscall.SIGTERM)
	select {
	case <-p.exited:
	case <-time.After(stopTimeout):
	}

	// A child that nobody reaps stays in the group, so this wait is limited too.
	deadline := time.Now().Add(stopTimeout)
	for syscall.Kill(-p.groupID, syscall.SIGKILL) == nil && time.Now().Before(deadline) {
		time.Sleep(pollInterval)
	}
	p.groupID = 0
}

// AwaitURL asks for a URL until it answers with status 200.
func AwaitURL(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}

	for ctx.Err() == nil {
		if response, err := http.DefaultClient.Do(request); err == nil {
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return nil
			}
		}
		time.Sleep(pollInterval)
	}
	return fmt.Errorf("%s does not answer: %w", url, context.Cause(ctx))
}

// FreePort returns an unused port of the loopback interface. It lies below the ephemeral range (32768 and up), so that
// no outgoing connection takes it while the server starts.
func FreePort() (port int, err error) {
	for range 100 {
		port = 10000 + rand.IntN(20000)

		var listener net.Listener
		listener, err = net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port))
		if err == nil {
			return port, listener.Close()
		}
	}
	return 0, err
}

// LastLines returns the last n lines of a text.
func LastLines(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
