package cli

import (
	"cmp"
	"context"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"
)

// stopSignals returns the signals that stop a command: SIGINT, SIGTERM and, unless ignored as under
// nohup, SIGHUP.
func stopSignals() []os.Signal {
	if signal.Ignored(syscall.SIGHUP) {
		return []os.Signal{os.Interrupt, syscall.SIGTERM}
	}
	return []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP}
}

// survivePipeReader keeps the process alive if the reader of its output ends. Ctrl-C also ends a reader such as tee, and
// the next remark must not end Reprise before its results are written. Unlike an ignored signal, a caught one is not
// inherited by child processes.
func survivePipeReader() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// onInterrupt returns a context that the first stop signal cancels. A second signal aborts the
// process, as does the first during preparation, when there are no results yet. stop removes the
// handler.
func onInterrupt(parent context.Context, a *aborter) (ctx context.Context, stop func()) {
	return onSignals(parent, a, a.exitNow)
}

// abortUntilWriting makes a stop signal exit the process while there is nothing to clean up. After a call of
// beginWriting, a signal only cancels the context that beginWriting returns. stop removes the handler.
func abortUntilWriting(parent context.Context) (beginWriting func() context.Context, stop func()) {
	var a aborter
	ctx, stop := onSignals(parent, &a, func() {})
	return func() context.Context { a.isRunning.Store(true); return ctx }, stop
}

// onSignals returns a context that the first stop signal cancels. If the aborter's run has not started, that signal
// exits the process instead. The second signal calls onSecond.
func onSignals(parent context.Context, a *aborter, onSecond func()) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancel(parent)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, stopSignals()...)

	done := make(chan struct{})
	onFirst := func() {
		if !a.isRunning.Load() {
			a.exitNow()
		}
		survivePipeReader()
		cancel()
	}
	go watchSignals(signals, done, onFirst, onSecond)

	return ctx, func() {
		signal.Stop(signals)
		close(done)
		cancel()
	}
}

// signalDebounce is the time within which a repeated signal counts as the same one. Ctrl-C reaches both the
// program and a wrapper (timeout, uv run, npm), which forwards it.
const signalDebounce = 200 * time.Millisecond

// watchSignals calls onFirst at the first signal, and onSecond at the next one that comes at least [signalDebounce]
// later. It returns early if done is closed.
func watchSignals(signals <-chan os.Signal, done <-chan struct{}, onFirst, onSecond func()) {
	var last time.Time
	for _, handle := range []func(){onFirst, onSecond} {
		for distinct := false; !distinct; {
			select {
			case <-signals:
				distinct = time.Since(last) >= signalDebounce
			case <-done:
				return
			}
		}
		last = time.Now()
		handle()
	}
}

// aborter deletes a run's files and exits the process.
type aborter struct {
	runningMessage   string // printed on an abort during the run; names any files left behind
	preparingMessage string // printed on an abort before the run; names earlier files
	cleanup          atomic.Pointer[func() error]
	isRunning        atomic.Bool // the run has started and can stop gracefully
}

// setCleanup sets the function that deletes the files.
func (a *aborter) setCleanup(cleanup func() error) { a.cleanup.Store(&cleanup) }

// deleteFiles calls the cleanup function, if one is set, and exits if that fails.
func (a *aborter) deleteFiles() {
	if cleanup := a.cleanup.Load(); cleanup != nil {
		if err := (*cleanup)(); err != nil {
			os.Exit(reportError(asRunFailure(err), os.Stderr))
		}
	}
}

func (a *aborter) exitNow() {
	a.deleteFiles()
	message := cmp.Or(a.preparingMessage, noFileMessage)
	if a.isRunning.Load() {
		message = cmp.Or(a.runningMessage, noFileMessage)
	}
	printRemark(os.Stderr, message)
	os.Exit(exitInterrupted)
}
