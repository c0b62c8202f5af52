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

// ask returns the first answer that is up to date, or else the newest. about tells whether an
// answer is stale, and its offset.
func ask[Answer any](
	ctx context.Context, a *asker, path string, about func(*Answer) (stale bool, offset int64),
) (best *Answer, _ error) {
	ctx, cancel := context.WithTimeout(ctx, a.cluster.Timeout)
	defer cancel()
	var failures []error
	newest, runs := int64(-1), false
	for i := 0; i < len(a.addrs) && ctx.Err() == nil; i++ {
		addr, answer := a.addrs[i], new(Answer)
		deadline, _ := ctx.Deadline() // a machine that is down must not use all the time
		share, cancel := context.WithTimeout(ctx, time.Until(deadline)/time.Duration(len(a.addrs)-i))
		err := a.cluster.GetJSON(share, addr, path, answer)
		var stale bool
		var offset int64
		p := new(client.Problem)
		refused := errors.As(err, &p)
		if refused && p.Status != http.StatusServiceUnavailable {
			cancel()
			return nil, err // the others would say the same
		} else if err != nil {
			failures, runs = append(failures, err), runs || refused
		} else if stale, offset = about(answer); offset > newest || !stale {
			best, newest = answer, offset
		}
		if health, ok := any(answer).(*httpapi.Health); ok {
			a.learn(health)
		} else if health = new(httpapi.Health); stale || refused {
			if a.cluster.GetJSON(share, addr, healthPath, health) == nil {
				a.learn(health)
			}
		}
		cancel()
		if err == nil && !stale {
			a.addrs[0], a.addrs[i] = addr, a.addrs[0]
			break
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

// learn adds the addresses of the other controllers.
func (a *asker) learn(health *httpapi.Health) {
	for _, c := range health.Controllers {
		if c.ID != health.NodeID && c.Address != "" && !slices.Contains(a.addrs, c.Address) {
			a.addrs = append(a.addrs, c.Address)
		}
	}
}
