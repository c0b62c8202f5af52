package yakttest

// This file drives the real brokers. A process of the program yakt formats, configures and starts them, as for `yakt dev`.
// It takes requests on its standard input, and kills the brokers when that ends, so they cannot outlive the test.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
)

// realBrokers are the Apache brokers of a cluster.
type realBrokers struct {
	addrs []string
	// controllerArgs are the arguments that the controllers need for these brokers.
	controllerArgs []string
	// down has the ids of the brokers that are killed, stopped or frozen.
	down map[int32]bool
	// status is the last response with the progress and the paths of the logs. It outlives the process.
	status agentResponse

	// cmd is nil after close.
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
	ControllerArgs []string         `json:"controllerArgs"`
	LogFiles       map[int32]string `json:"logFiles"`
	Progress       []string         `json:"progress"`
}

// openRealBrokers checks Java and Kafka, and reserves the brokers' ports. password is that of ownUser, or empty.
func openRealBrokers(binary, dir, password string, options Options) (*realBrokers, error) {
	var security fields
	if password != "" {
		security = fields{"user": ownUser, "password": password, "superUsers": options.allSuperUsers()}
	}

	r := &realBrokers{cmd: exec.Command(binary, "yakttest-brokers"), down: map[int32]bool{}}
	r.cmd.Stderr = &r.stderr
	requests, requestsErr := r.cmd.StdinPipe()
	responses, responsesErr := r.cmd.StdoutPipe()
	if err := errors.Join(requestsErr, responsesErr); err != nil {
		return nil, err
	}
	if err := r.cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot start the brokers: %w", err)
	}
	r.requests, r.responses = requests, json.NewDecoder(responses)

	opened, err := r.call(fields{"op": "open", "options": fields{
		"kafka":      options.Kafka,
		"dir":        dir,
		"brokers":    cmp.Or(options.Brokers, defaultBrokers),
		"properties": options.BrokerProperties,
		"security":   security,
	}})
	if err != nil {
		r.close()
		return nil, err
	}
	r.addrs, r.controllerArgs = opened.Addrs, opened.ControllerArgs
	return r, nil
}

// call sends a request, and waits for its response. The program limits each of its waits.
func (r *realBrokers) call(request fields) (response agentResponse, err error) {
	if r.cmd == nil {
		return response, errors.New("the real brokers have been stopped")
	}
	err = json.NewEncoder(r.requests).Encode(request)
	if err == nil {
		err = r.responses.Decode(&response)
	}
	if err != nil {
		exit := r.endProcess()
		return response, fmt.Errorf("the process that runs the real brokers has ended (%v); is yakt from the same release as this folder?\n%s",
			exit, &r.stderr)
	}
	if response.Error != "" {
		return response, errors.New(response.Error)
	}
	return response, nil
}

// start starts the brokers, and returns when producers, groups and transactions work.
func (r *realBrokers) start(controllerAddrs []string, clusterID string) error {
	_, err := r.call(fields{"op": "start", "quorum": fields{"addrs": controllerAddrs, "clusterId": clusterID}})
	return err
}

// apply runs an operation on one broker: kill, stop, freeze, wipe, restart or thaw.
func (r *realBrokers) apply(op string, id int32) error {
	_, err := r.call(fields{"op": op, "broker": id})
	if err == nil {
		r.down[id] = op != "restart" && op != "thaw"
	}
	return err
}

func (r *realBrokers) setProperties(id int32, properties map[string]string) error {
	_, err := r.call(fields{"op": "set-properties", "broker": id, "properties": properties})
	return err
}

func (r *realBrokers) awaitISRs() error {
	_, err := r.call(fields{"op": "await-isrs"})
	return err
}

// checkProcesses returns an error if a broker has exited by itself, or the process that runs them.
func (r *realBrokers) checkProcesses() error {
	_, err := r.call(fields{"op": "check-processes"})
	return err
}

// fetchStatus returns the field status, which it updates if the process still runs.
func (r *realBrokers) fetchStatus() agentResponse {
	if response, err := r.call(fields{"op": "logs"}); err == nil {
		r.status = response
	}
	return r.status
}

// close kills the brokers, and returns when they have ended.
func (r *realBrokers) close() {
	r.fetchStatus()
	r.call(fields{"op": "close"}) // After an error, the end of the input has the same effect.
	if r.cmd != nil {
		r.endProcess()
	}
}

func (r *realBrokers) endProcess() error {
	r.requests.Close()
	err := r.cmd.Wait()
	r.cmd = nil
	return err
}
