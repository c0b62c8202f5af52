// Package status has the commands that ask about the health of a cluster: status, why and can-stop.
// A node computes the answers; the commands find the node that knows best, and show them.
package status

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/peers"
	"yakt/httpapi"
)

// The exit codes are those of Nagios plugins, which most monitoring systems understand.
const (
	exitWarning  = 1
	exitFailure  = 2
	exitNoAnswer = 3
)

// exitFor returns the error that gives a verdict its exit code.
func exitFor[Verdict ~string](v Verdict) error {
	switch v {
	case "ok", "yes":
		return nil
	case "warning", "unknown":
		return cli.Exit{Code: exitWarning}
	}
	return cli.Exit{Code: exitFailure}
}

func noAnswer(err error) error { return cli.Exit{Code: exitNoAnswer, Err: err} }

const (
	// headStart is how long a node is asked alone. One that is frozen must not use up the time.
	headStart = 500 * time.Millisecond
	// staleAnswerTimeout is how long the others may take once there is a stale answer. A node needs four seconds
	// if another one is frozen.
	staleAnswerTimeout = 6 * time.Second
)

// attempt is the outcome of asking one node.
type attempt[Answer any] struct {
	addr   string
	answer *Answer
	health *httpapi.Health // of that node; empty if it was not needed
	err    error
}

// ask returns the first answer that is up to date, or else the newest. about tells whether an
// answer is stale, and its offset. The client keeps the addresses that the nodes name, and next
// begins with the one that has answered.
func ask[Answer any](
	ctx context.Context, cluster *client.Client, path string, about func(*Answer) (stale bool, offset int64),
) (best *Answer, _ error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()
	var failures []error
	newest := int64(-1)
	for got := range peers.Staggered(ctx, &cluster.Servers, headStart, func(ctx context.Context, addr string) attempt[Answer] {
		return askAt(ctx, cluster, addr, path, about)
	}) {
		cluster.AddServers(otherControllers(got.health)...)
		switch stale, offset := about(got.answer); {
		case client.Refused(got.err):
			return nil, got.err
		case got.err != nil:
			failures = append(failures, got.err)
		case !stale:
			cluster.Prefer(got.addr)
			return got.answer, nil
		case offset > newest:
			if best == nil {
				defer time.AfterFunc(staleAnswerTimeout, cancel).Stop()
			}
			best, newest = got.answer, offset
		}
	}
	if best != nil {
		return best, nil
	}
	err := errors.Join(failures...)
	if client.DialFailed(err) && client.Status(err) == 0 {
		err = fmt.Errorf("%w\nno controller answers; start one, or check --server", err)
	}
	return nil, err
}

// askAt asks one node. If that has no current answer, its health names the others.
func askAt[Answer any](
	ctx context.Context, cluster *client.Client, addr, path string, about func(*Answer) (bool, int64),
) attempt[Answer] {
	got := attempt[Answer]{addr: addr, answer: new(Answer), health: new(httpapi.Health)}
	got.err = cluster.GetJSON(ctx, addr, path, got.answer)
	if health, ok := any(got.answer).(*httpapi.Health); ok {
		got.health = health
	} else if stale, _ := about(got.answer); stale || client.Status(got.err) == http.StatusServiceUnavailable {
		_ = cluster.GetJSON(ctx, addr, healthPath, got.health) // it only adds addresses
	}
	return got
}

// otherControllers returns the addresses that a node names. Those that a copy knows belong to its original.
func otherControllers(health *httpapi.Health) (addrs []string) {
	if slices.ContainsFunc(health.Checks, func(c httpapi.HealthCheck) bool { return c.Code == "CONTROLLER_NOT_ADMITTED" }) {
		return nil
	}
	for _, c := range health.Controllers {
		if c.ID != health.NodeID && c.Address != "" {
			addrs = append(addrs, c.Address)
		}
	}
	return addrs
}
