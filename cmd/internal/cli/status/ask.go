// Package status has the commands that ask about the health of a cluster: status, why and can-stop.
// A node computes the answers; the commands find the node that knows best, and show them.
package status

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/httpapi"
)

// The exit codes are those of Nagios plugins, which most monitoring systems understand.
const (
	exitWarning  = 1
	exitFailure  = 2
	exitNoAnswer = 3
)

// exit returns the error that gives a verdict its exit code.
func exit[Verdict ~string](v Verdict) error {
	switch v {
	case "ok", "yes":
		return nil
	case "warning", "unknown":
		return cli.Exit{Code: exitWarning}
	}
	return cli.Exit{Code: exitFailure}
}

func noAnswer(err error) error { return cli.Exit{Code: exitNoAnswer, Err: err} }

// An asker sends questions to the controllers. It remembers the addresses that they name, and
// begins with the one that has answered last.
type asker struct {
	cluster *client.Client
	addrs   []string
}

func newAsker(flags client.Flags) (*asker, error) {
	if flags.Timeout <= 0 {
		return nil, errors.New("--timeout must be positive, such as 30s")
	}
	cluster, err := flags.OrLocal().Client()
	if err != nil {
		return nil, err
	}
	return &asker{cluster, slices.Clone(cluster.Servers)}, nil
}

const (
	// headStart is how long a node is asked alone. One that is frozen must not use up the time.
	headStart = 500 * time.Millisecond
	// afterStale is how long the others may take once there is a stale answer. A node needs four seconds
	// if another one is frozen.
	afterStale = 6 * time.Second
)

// attempt is the outcome of asking one node.
type attempt[Answer any] struct {
	addr   string
	answer *Answer
	health *httpapi.Health // of that node; empty if it was not needed
	err    error
}

// ask returns the first answer that is up to date, or else the newest. about tells whether an
// answer is stale, and its offset.
func ask[Answer any](
	ctx context.Context, a *asker, path string, about func(*Answer) (stale bool, offset int64),
) (best *Answer, _ error) {
	ctx, cancel := context.WithTimeout(ctx, a.cluster.Timeout)
	defer cancel()
	done := make(chan attempt[Answer])
	var failures []error
	newest, runs := int64(-1), false
	for asked, open := 0, 0; asked < len(a.addrs) || open > 0; {
		var next <-chan time.Time
		if asked < len(a.addrs) {
			addr := a.addrs[asked]
			go func() { done <- askAt(ctx, a.cluster, addr, path, about) }()
			asked, open, next = asked+1, open+1, time.After(headStart)
		}
		var got attempt[Answer]
		select {
		case <-next:
			continue
		case got = <-done:
			open--
		}
		a.learn(got.health)
		p, refused := errors.AsType[*client.Problem](got.err)
		stale, offset := about(got.answer)
		if got.err == nil && !stale || refused && p.Status != http.StatusServiceUnavailable { // the others would say the same
			for cancel(); open > 0; open-- {
				<-done
			}
			if refused {
				return nil, got.err
			}
			i := slices.Index(a.addrs, got.addr)
			a.addrs[0], a.addrs[i] = got.addr, a.addrs[0]
			return got.answer, nil
		}
		if got.err != nil {
			failures, runs = append(failures, got.err), runs || refused
		} else if offset > newest {
			if best == nil {
				defer time.AfterFunc(afterStale, cancel).Stop()
			}
			best, newest = got.answer, offset
		}
	}
	if best != nil {
		return best, nil
	}
	err := errors.Join(failures...)
	if failed := new(net.OpError); errors.As(err, &failed) && failed.Op == "dial" && !runs {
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
	p, refused := errors.AsType[*client.Problem](got.err)
	if health, ok := any(got.answer).(*httpapi.Health); ok {
		got.health = health
	} else if stale, _ := about(got.answer); stale || refused && p.Status == http.StatusServiceUnavailable {
		_ = cluster.GetJSON(ctx, addr, healthPath, got.health) // it only adds addresses
	}
	return got
}

// learn adds the addresses of the other controllers. Those that a copy knows belong to its original.
func (a *asker) learn(health *httpapi.Health) {
	if slices.ContainsFunc(health.Checks, func(c httpapi.HealthCheck) bool { return c.Code == "CONTROLLER_NOT_ADMITTED" }) {
		return
	}
	for _, c := range health.Controllers {
		if c.ID != health.NodeID && c.Address != "" && !slices.Contains(a.addrs, c.Address) {
			a.addrs = append(a.addrs, c.Address)
		}
	}
}
