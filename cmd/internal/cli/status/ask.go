// Package status has the commands that ask about the health of a cluster: status, why and can-stop.
// A node computes the answers; the commands find the node that knows best, and show them.
package status

// This file has what the three commands share: their exit codes, and the search for the best answer. They must also work
// while the cluster is in trouble. Each node answers from what it knows, and marks its answer as stale if it may lack
// the newest metadata. A command only settles for a stale answer if no node has a better one.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/httpapi/health"
	"yakt/wire/minrate"
)

// The exit codes are those of Nagios plugins, which most monitoring systems understand.
const (
	// exitWarning says that there is a warning, or that it is unknown whether a stop is safe.
	exitWarning = 1
	// exitFailure says that a check has failed, or that a stop is not safe.
	exitFailure = 2
	// exitNoAnswer says that the command has got no verdict, for whatever reason.
	exitNoAnswer = 3
)

// exitFor returns the error that gives a verdict its exit code. A verdict that it does not know counts as a failure.
func exitFor[Verdict ~string](verdict Verdict) error {
	switch verdict {
	case "ok", "yes":
		return nil
	case "warning", "unknown":
		return cli.Exit{Code: exitWarning}
	}
	return cli.Exit{Code: exitFailure}
}

// noAnswer gives an error the code exitNoAnswer. With the usual code 1, a script would take it for a warning.
func noAnswer(err error) error { return cli.Exit{Code: exitNoAnswer, Err: err} }

const (
	// headStart is how long a node is asked alone, before the next one is asked too. One that is frozen must not use up
	// the time.
	headStart = 500 * time.Millisecond
	// staleAnswerTimeout is how long the other nodes may take once there is a stale answer. A node needs four seconds
	// if another one is frozen.
	staleAnswerTimeout = 6 * time.Second
)

// A freshnessFunc tells whether an answer is stale, and the offset of the metadata log that it is about.
type freshnessFunc[Answer any] func(*Answer) (stale bool, offset int64)

// attempt is the outcome of asking one node.
type attempt[Answer any] struct {
	addr string
	// answer is never nil, but it only counts if err is nil.
	answer *Answer
	// health is that node's answer to healthPath, which names the other controllers. It is empty if it was not needed.
	health *health.Report
	err    error
}

// ask sends GET to one node after the other. It returns the first answer that is up to date, or else the stale one with
// the highest offset. The client keeps the addresses that the nodes name. Its next call begins with the node whose
// answer was up to date.
func ask[Answer any](
	ctx context.Context, cluster *client.Client, path string, freshness freshnessFunc[Answer],
) (*Answer, error) {
	ctx, cancel := minrate.WithTimeout(ctx, cluster.Timeout)
	defer cancel()
	askOne := func(ctx context.Context, addr string) attempt[Answer] {
		return askAt(ctx, cluster, addr, path, freshness)
	}

	var failures []error
	var bestStale *Answer
	bestOffset := int64(-1)
	for got := range peers.Staggered(ctx, &cluster.Servers, headStart, askOne) {
		// The loop also gets to the servers that are added here.
		cluster.AddServers(otherControllers(got.health)...)

		// If another node has accepted the password, the controllers' own differ. The stale answer says so.
		passwordsDiffer := bestStale != nil && isUnauthorized(got.err)
		if client.Refused(got.err) && !passwordsDiffer {
			return nil, got.err // The other nodes would refuse the request too.
		}
		if got.err != nil {
			failures = append(failures, got.err)
			continue
		}

		stale, offset := freshness(got.answer)
		if !stale {
			cluster.Prefer(got.addr)
			return got.answer, nil
		}
		if offset > bestOffset {
			// The first stale answer shortens the wait for the other nodes.
			if bestStale == nil {
				timer := time.AfterFunc(staleAnswerTimeout, cancel)
				defer timer.Stop()
			}
			bestStale = got.answer
			bestOffset = offset
		}
	}

	if bestStale != nil {
		return bestStale, nil
	}
	return nil, joinFailures(failures)
}

// joinFailures returns the errors of all nodes as one. It adds advice if a dial has failed and no node has answered.
func joinFailures(failures []error) error {
	err := errors.Join(failures...)
	if client.Unanswered(err) {
		return fmt.Errorf("%w\nno controller answers; set --server or YAKT_SERVER to a running controller or `yakt shadow` process", err)
	}
	return err
}

// askAt asks one node. If that has no current answer, askAt also fetches its health, which names the other nodes.
func askAt[Answer any](
	ctx context.Context, cluster *client.Client, addr, path string, freshness freshnessFunc[Answer],
) attempt[Answer] {
	got := attempt[Answer]{addr: addr, answer: new(Answer), health: new(health.Report)}
	got.err = cluster.GetJSON(ctx, addr, path, got.answer)

	// For `yakt status`, the answer is the health itself.
	if health, ok := any(got.answer).(*health.Report); ok {
		got.health = health
		return got
	}

	stale, _ := freshness(got.answer)
	unavailable := client.Status(got.err) == http.StatusServiceUnavailable
	if stale || unavailable {
		_ = cluster.GetJSON(ctx, addr, healthPath, got.health) // It only adds addresses, so a failure does no harm.
	}
	return got
}

// otherControllers returns the addresses of the other controllers that a node names.
func otherControllers(answer *health.Report) []string {
	// A node that its quorum has not admitted may run on a copy of a member's data directory. The addresses that it
	// knows then belong to the original cluster, and the command would describe that one instead of the copy.
	notAdmitted := slices.ContainsFunc(answer.Checks, func(check health.Check) bool {
		return check.Code == "CONTROLLER_NOT_ADMITTED"
	})
	if notAdmitted || answer.Shadow { // The controllers of a shadow are Apache's, and serve no HTTP.
		return nil
	}

	var addrs []string
	for _, controller := range answer.Controllers {
		if controller.ID != answer.NodeID && controller.Address != "" {
			addrs = append(addrs, controller.Address)
		}
	}
	return addrs
}
