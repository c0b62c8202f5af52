package yakttest

// This file runs the agent: a process of the program yakt that does what the standard library cannot, or what `yakt dev` does
// too. It takes requests on its standard input, and kills its brokers when that ends, so they cannot outlive the test.

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
)

type agent struct {
	// cmd is nil after endProcess.
	cmd       *exec.Cmd
	requests  io.WriteCloser
	responses *json.Decoder
	stderr    strings.Builder
}

// fields are those of a JSON object.
type fields map[string]any

type agentResponse struct {
	Error          string           `json:"error"`
	Addrs          []string         `json:"addrs"`
	ExternalAddrs  []string         `json:"externalAddrs"`
	CAFile         string           `json:"caFile"`
	CredentialFile string           `json:"credentialFile"`
	ControllerArgs []string         `json:"controllerArgs"`
	LogFiles       map[int32]string `json:"logFiles"`
	Progress       []string         `json:"progress"`
}

func startAgent(binary string) (*agent, error) {
	a := &agent{cmd: exec.Command(binary, "yakttest-brokers")}
	a.cmd.Stderr = &a.stderr
	requests, requestsErr := a.cmd.StdinPipe()
	responses, responsesErr := a.cmd.StdoutPipe()
	if err := errors.Join(requestsErr, responsesErr); err != nil {
		return nil, err
	}
	if err := a.cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot start yakt: %w", err)
	}
	a.requests, a.responses = requests, json.NewDecoder(responses)
	return a, nil
}

// call sends a request, and waits for its response. The program limits each of its waits.
func (a *agent) call(request fields) (response agentResponse, err error) {
	if a.cmd == nil {
		return response, errors.New("the real brokers have been stopped")
	}
	err = json.NewEncoder(a.requests).Encode(request)
	if err == nil {
		err = a.responses.Decode(&response)
	}
	if err != nil {
		exit := a.endProcess()
		return response, fmt.Errorf("the process that runs the real brokers has ended (%v); is yakt from the same release as this folder?\n%s",
			exit, &a.stderr)
	}
	if response.Error != "" {
		return response, errors.New(response.Error)
	}
	return response, nil
}

func (a *agent) endProcess() error {
	if a.cmd == nil {
		return nil
	}
	a.requests.Close()
	err := a.cmd.Wait()
	a.cmd = nil
	return err
}
