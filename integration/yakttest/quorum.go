package yakttest

// This file has the requests to the controllers' HTTP API, and the wait for a quorum.

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"
)

const (
	// waitLimit ends a wait that would never succeed. It is generous, because the machines that run tests stall.
	waitLimit    = 2 * time.Minute
	pollInterval = 20 * time.Millisecond
	// maxUnanswered is how many polls in a row may get no HTTP response. A controller answers as soon as it listens, so
	// they only give one that is exiting the time to say why.
	maxUnanswered = 100
)

// errRefused marks a response with a status of 4xx, which no retry changes.
var errRefused = errors.New("refused")

// newHTTPClient returns a client that uses no proxy, and keeps no connection that could outlive a killed controller.
func newHTTPClient(config *tls.Config) *http.Client {
	return &http.Client{Timeout: waitLimit, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: config}}
}

// health has the fields of GET /v1/health that describe the quorum.
type health struct {
	ClusterID   string   `json:"clusterId"`
	LeaderID    int32    `json:"leaderId"`
	Controllers []member `json:"controllers"`
}

type member struct {
	ID       int32  `json:"id"`
	Role     string `json:"role"`
	CaughtUp bool   `json:"caughtUp"`
}

// running returns the controllers that the test has neither killed nor frozen.
func (n *nodes) running() []*controller {
	return slices.DeleteFunc(slices.Clone(n.controllers), (*controller).isDown)
}

func (n *nodes) hasMajority() bool { return len(n.running()) > len(n.controllers)/2 }

// awaitQuorum returns the active controller, once all running controllers are voters and have caught up with it. A test can
// then kill any one of three without losing the quorum.
func (n *nodes) awaitQuorum() (*controller, error) {
	if !n.hasMajority() {
		return nil, fmt.Errorf("there is no active controller while %d of %d are running; restart one first, or thaw it",
			len(n.running()), len(n.controllers))
	}

	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	unanswered := 0
	for deadline := time.Now().Add(waitLimit); ; <-poll.C {
		for _, controller := range n.running() {
			if err := controller.unexpectedExit(); err != nil {
				return nil, err
			}
		}
		leader, err := n.checkQuorum()
		if err == nil {
			return leader, nil
		}

		unanswered++
		var noResponse *url.Error
		if !errors.As(err, &noResponse) {
			unanswered = 0
		}
		if errors.Is(err, errRefused) || unanswered > maxUnanswered {
			return nil, fmt.Errorf("cannot use the HTTP API: %w\nOptions.Args must not turn it off, or demand TLS, a login or an ACL; "+
				"use Options.TLS, Options.Users and Options.ACLs", err)
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("the quorum is not ready after %v: %w", waitLimit, err)
		}
	}
}

// checkQuorum returns the active controller, or what awaitQuorum still waits for.
func (n *nodes) checkQuorum() (*controller, error) {
	running := n.running()
	for _, controller := range running {
		if err := n.request(controller, "GET", "/readyz", nil, nil); err != nil {
			return nil, err
		}
	}

	var report health
	if err := n.request(running[0], "GET", "/v1/health", nil, &report); err != nil {
		return nil, err
	}
	leader := n.controller(report.LeaderID)
	if leader == nil || leader.isDown() {
		return nil, errors.New("no running controller is active")
	}
	for _, controller := range running {
		isReadyVoter := func(m member) bool {
			return m.ID == controller.id && m.CaughtUp && (m.Role == "leader" || m.Role == "voter")
		}
		if !slices.ContainsFunc(report.Controllers, isReadyVoter) {
			return nil, fmt.Errorf("controller %d is not a voter yet, or has not caught up", controller.id)
		}
	}
	return leader, nil
}

// isStandby reports whether a running controller names another running one as active.
func (n *nodes) isStandby(controller *controller) bool {
	var report health
	if controller.isDown() || !n.hasMajority() || n.request(controller, "GET", "/v1/health", nil, &report) != nil {
		return false
	}
	leader := n.controller(report.LeaderID)
	return leader != nil && leader != controller && !leader.isDown()
}

// request sends an HTTP request to a controller. body and result are JSON, and each may be nil.
func (n *nodes) request(to *controller, method, path string, body, result any) error {
	var encoded []byte
	if body != nil {
		encoded, _ = json.Marshal(body) // Plain data cannot fail to encode.
	}
	scheme := "http://"
	if n.tls != nil {
		scheme = "https://"
	}
	request, err := http.NewRequest(method, scheme+to.addr+path, bytes.NewReader(encoded))
	if err != nil {
		return err
	}
	if n.password != "" {
		request.SetBasicAuth(ownUser, n.password)
	}
	response, err := n.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case response.StatusCode/100 == 4:
		return fmt.Errorf("controller %d has %w %s %s with %s: %s", to.id, errRefused, method, path, response.Status, text)
	case response.StatusCode/100 != 2:
		return fmt.Errorf("controller %d answers %s %s with %s: %s", to.id, method, path, response.Status, text)
	case result == nil:
		return nil
	}
	return json.Unmarshal(text, result)
}
