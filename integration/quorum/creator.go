// Package quorum tests quorums of real processes: kills, restarts, membership and upgrades. Changes
// go on meanwhile, and no acknowledged one may be lost.
//
//	creator.go            a client that creates one topic after another
//	load.go               several workers that create and delete topics
//	quorum_test.go        joining, killing, stopping, restarting, refusing
//	listed_test.go        bootstrap from a list of voters; other addresses
//	move_test.go          members that move under load
//	members_test.go       members added and removed by commands
//	recover_test.go       recovery after the loss of a majority
//	rewind_test.go        recovery from a node that is set aside
//	registration_test.go  controllers that register themselves
//	upgrade_test.go       a rolling upgrade from an earlier commit
//	tls_test.go           certificates: rights, commands, and their replacement under load
//	plaintext_test.go     from plain text to TLS and back, under load
//	sasl_test.go          logins of clients, commands and controllers
//	httplogin_test.go     the same users over HTTP, and probes without a certificate
//	listeners_test.go     clients on a second listener
//	secrets_test.go       no output has a password or a key
//	bench_test.go         failover times, and elections without a cause
package quorum

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
)

// stepTimeout limits each step of a test. It allows for a busy machine.
const stepTimeout = time.Minute

// newClient returns an admin client that knows the addresses of all nodes, and more.
func newClient(t testing.TB, q *harness.Quorum, more ...string) *kadm.Client {
	t.Helper()
	seeds := more
	for _, y := range q.Nodes {
		seeds = append(seeds, y.Addr)
	}
	options := []kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(20 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
	}
	client, err := kgo.NewClient(append(options, q.Nodes[0].Options()...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return kadm.NewClient(client)
}

// creator creates topics one after another and remembers the acknowledged ones. It repeats each
// request until it succeeds.
type creator struct {
	client *kadm.Client
	names  []string
}

// create creates another topic and returns the time that this took.
func (c *creator) create(t testing.TB) time.Duration {
	t.Helper()
	name := fmt.Sprintf("topic-%04d", len(c.names))
	start := time.Now()
	harness.Eventually(t, stepTimeout, "create "+name, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		_, err := c.client.CreateTopic(ctx, 1, 1, nil, name)
		if errors.Is(err, kerr.TopicAlreadyExists) { // the response to an earlier attempt was lost
			return nil
		}
		return err
	})
	c.names = append(c.names, name)
	return time.Since(start)
}

// during creates topics while f runs. It returns the time that the slowest one took.
func (c *creator) during(t testing.TB, name string, f func() error) (longest time.Duration) {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- f() }()
	for {
		longest = max(longest, c.create(t))
		select {
		case err := <-done:
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			return max(longest, c.create(t))
		default:
		}
	}
}

// check waits until the image of every node has all acknowledged topics.
func (c *creator) check(t testing.TB, q *harness.Quorum) { t.Helper(); c.checkOn(t, q.Nodes...) }

func (c *creator) checkOn(t testing.TB, nodes ...*harness.Yakt) {
	t.Helper()
	for _, y := range nodes {
		harness.Eventually(t, stepTimeout, "all topics on "+y.Addr, func() error {
			m, err := y.Metadata()
			if err != nil {
				return err
			}
			var missing []string
			for _, name := range c.names {
				if _, ok := m.Topic(name); !ok {
					missing = append(missing, name)
				}
			}
			if len(missing) > 0 {
				return errors.New("missing: " + strings.Join(missing, " "))
			}
			return nil
		})
	}
}
