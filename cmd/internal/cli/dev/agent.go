package dev

// This file runs the real brokers of the package yakttest, which may use only Go's standard library. A test starts the command
// and writes requests to its standard input, one JSON object each. Each gets one response on standard output.
//
// The end of the input kills the brokers. So they never outlive the test, even if that is killed.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/dev"
)

// requestTimeout ends a wait that would never succeed. It is generous, because the machines that run tests stall.
const requestTimeout = 3 * time.Minute

// Agent is the hidden command for yakttest.
type Agent struct{ cli.OwnFormat }

// request has an operation, and the fields that it needs.
type request struct {
	Op      string      `json:"op"`
	Options dev.Options `json:"options"`
	Quorum  dev.Quorum  `json:"quorum"`
	// Advertised has the addresses for the clients of the external listeners.
	Advertised []string          `json:"advertised"`
	Broker     int32             `json:"broker"`
	Properties map[string]string `json:"properties"`
}

// response has an error, or the fields that the operation returns.
type response struct {
	Error         string   `json:"error,omitempty"`
	Addrs         []string `json:"addrs,omitempty"`
	ExternalAddrs []string `json:"externalAddrs,omitempty"`
	// CAFile and CredentialFile are the paths of what a client needs for TLS.
	CAFile         string           `json:"caFile,omitempty"`
	CredentialFile string           `json:"credentialFile,omitempty"`
	ControllerArgs []string         `json:"controllerArgs,omitempty"`
	LogFiles       map[int32]string `json:"logFiles,omitempty"`
	// Progress has all that `yakt dev` would have printed so far. It comes with the LogFiles.
	Progress []string `json:"progress,omitempty"`
}

// Run implements cli.Command.
func (*Agent) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	// The input is read during an operation too, so that its end interrupts a wait.
	ctx, cancel := context.WithCancel(ctx)
	requests := make(chan request)
	go func() {
		defer close(requests)
		defer cancel()
		for input := json.NewDecoder(os.Stdin); ; {
			var r request
			if input.Decode(&r) != nil {
				return
			}
			requests <- r
		}
	}()

	var s session
	defer s.close(ctx)
	for r := range requests {
		var result response
		if err := s.handle(ctx, r, &result); err != nil {
			result.Error = err.Error()
		}
		if err := json.NewEncoder(screen).Encode(result); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// A session has the brokers of one test.
type session struct {
	// brokers is nil before the operation open, and after close.
	brokers *dev.Brokers

	mu       sync.Mutex
	progress []string
}

func (s *session) report(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress = append(s.progress, line)
}

func (s *session) close(ctx context.Context) {
	if s.brokers != nil {
		s.brokers.Close(ctx)
		s.brokers = nil
	}
}

func (s *session) handle(ctx context.Context, r request, result *response) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, fmt.Errorf("timed out after %v", requestTimeout))
	defer cancel()

	if r.Op == "secure" { // Dummy brokers need only this operation.
		properties, err := r.Options.Security.PrepareControllers(r.Options.Dir)
		result.ControllerArgs = overrides(properties)
		result.CAFile, result.CredentialFile = r.Options.Security.ClientFiles(r.Options.Dir)
		return err
	}
	if s.brokers == nil {
		if r.Op != "open" {
			return errors.New("the brokers are not open")
		}
		if s.brokers, err = dev.Open(ctx, r.Options, s.report); err != nil {
			return err
		}
		result.Addrs = s.brokers.Addrs()
		result.ExternalAddrs = s.brokers.ExternalAddrs()
		result.ControllerArgs = append(s.brokers.NewClusterArgs(), overrides(s.brokers.ControllerProperties())...)
		return nil
	}

	switch r.Op {
	case "start":
		if err := s.brokers.Advertise(r.Advertised); err != nil {
			return err
		}
		return s.brokers.Start(ctx, r.Quorum)
	case "kill":
		return s.brokers.Kill(r.Broker)
	case "stop":
		return s.brokers.Stop(ctx, r.Broker)
	case "restart":
		return s.brokers.Restart(ctx, r.Broker)
	case "freeze":
		return s.brokers.SetFrozen(r.Broker, true)
	case "thaw":
		return s.brokers.SetFrozen(r.Broker, false)
	case "wipe":
		return s.brokers.Wipe(r.Broker)
	case "set-properties":
		return s.brokers.SetProperties(r.Broker, r.Properties)
	case "await-isrs":
		return s.brokers.AwaitISRs(ctx)
	case "check-processes":
		return s.brokers.CheckProcesses()
	case "logs":
		s.mu.Lock()
		defer s.mu.Unlock()
		result.LogFiles, result.Progress = s.brokers.LogFiles(), s.progress
		return nil
	case "close":
		s.close(ctx)
		return nil
	}
	return fmt.Errorf("this yakt lacks the operation %q; take the program and the folder yakttest from the same release", r.Op)
}

// overrides returns the flags that give a controller some properties.
func overrides(properties map[string]string) (args []string) {
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		args = append(args, "--override", key+"="+properties[key])
	}
	return args
}
