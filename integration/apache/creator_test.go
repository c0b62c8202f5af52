package apache

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

const (
	// creatorPace is the pause after a successful create. The brokers need it to set up the topic.
	creatorPace = 50 * time.Millisecond
	// creatorRetry is the pause before a request to the next controller.
	creatorRetry = 5 * time.Millisecond
	// creatorTimeout limits the wait for one response.
	creatorTimeout = 10 * time.Second
)

// creator creates one topic after another and records each acknowledgement. It sends CreateTopics
// to brokers, or directly to the controllers, among which it searches for the active one.
type creator struct {
	addrs   []string
	login   harness.Login
	pace    time.Duration // pause after a successful create
	timeout time.Duration // limit for one response
	end     context.CancelFunc
	done    chan struct{} // closed when the goroutine has ended
	conn    *harness.Conn // to addrs[at], or nil
	at      int

	mu      sync.Mutex
	more    chan struct{}     // closed at the next acknowledgement
	created map[string]string // id of each acknowledged topic, by name
	last    string            // name of the latest acknowledged topic
	acks    []time.Time
	err     error
}

// startCreator starts a creator. The names of its topics begin with prefix.
func startCreator(t testing.TB, addrs []string, prefix string) *creator {
	return runCreator(t, &creator{addrs: addrs, pace: creatorPace, timeout: creatorTimeout}, prefix)
}

// startFastCreator is startCreator for benchmarks. Its short pause hardly affects measured times.
func startFastCreator(t testing.TB, addrs []string, prefix string) *creator {
	return runCreator(t, &creator{addrs: addrs, pace: time.Millisecond, timeout: creatorTimeout}, prefix)
}

// startShortTimeoutCreator is startCreator for controllers that may not respond. The caller sets
// the pause after each create.
func startShortTimeoutCreator(t testing.TB, addrs []string, prefix string, pace time.Duration) *creator {
	return runCreator(t, &creator{addrs: addrs, pace: pace, timeout: silenceTimeout}, prefix)
}

func runCreator(t testing.TB, c *creator, prefix string) *creator {
	ctx, cancel := context.WithCancel(context.Background())
	c.end = cancel
	c.done = make(chan struct{})
	c.more = make(chan struct{})
	c.created = map[string]string{}
	go func() {
		defer close(c.done)
		for n := 0; ctx.Err() == nil && c.err == nil; n++ {
			c.create(ctx, fmt.Sprintf("%s%05d", prefix, n))
		}
	}()
	t.Cleanup(func() { cancel(); <-c.done })
	return c
}

// create sends requests until the topic exists. It tries the controllers in turn.
func (c *creator) create(ctx context.Context, name string) {
	for ctx.Err() == nil {
		id, err := c.request(ctx, name)
		switch {
		case err == nil:
			c.mu.Lock()
			c.created[name], c.last = id, name
			c.acks = append(c.acks, time.Now())
			close(c.more)
			c.more = make(chan struct{})
			c.mu.Unlock()
			pause(ctx, c.pace)
			return
		case errors.Is(err, kerr.TopicAlreadyExists):
			return // the response to an earlier attempt was lost, so the topic is not acknowledged
		case errors.Is(err, kerr.NotController), errors.Is(err, kerr.RequestTimedOut),
			errors.Is(err, kerr.SaslAuthenticationFailed), // Apache's controller has not read its users yet
			!errors.As(err, new(*kerr.Error)):             // a broken connection
			if c.conn != nil {
				c.conn.Close()
				c.conn = nil
			}
			c.at = (c.at + 1) % len(c.addrs)
			if len(c.addrs) == 1 {
				pause(ctx, c.pace) // the same controller again, so wait longer
			}
			pause(ctx, creatorRetry)
		default:
			c.mu.Lock()
			c.err = fmt.Errorf("create %s: %w", name, err)
			c.mu.Unlock()
			return
		}
	}
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// request sends one CreateTopics and returns the topic's id.
func (c *creator) request(ctx context.Context, name string) (id string, err error) {
	if c.conn == nil {
		if c.conn, err = c.login.Connect(ctx, c.addrs[c.at], "creator"); err != nil {
			c.conn = nil
			return "", err
		}
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.SetVersion(7)
	req.TimeoutMillis = 5000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 1
	req.Topics = append(req.Topics, topic)
	resp, err := c.conn.RequestWithin(req, c.timeout)
	if err != nil {
		return "", err
	}
	created := resp.(*kmsg.CreateTopicsResponse).Topics[0]
	return base64.RawURLEncoding.EncodeToString(created.TopicID[:]), kerr.ErrorForCode(created.ErrorCode)
}

// waitFor waits for n more acknowledgements.
func (c *creator) waitFor(t testing.TB, n int) {
	t.Helper()
	for i := range n {
		c.mu.Lock()
		more, err := c.more, c.err
		c.mu.Unlock()
		if err != nil {
			t.Fatal(err)
		}
		select {
		case <-more:
		case <-c.done:
			t.Fatal("the creator has ended: ", c.err)
		case <-time.After(time.Minute):
			t.Fatalf("the controllers have acknowledged %d of %d creates, and then none for a minute", i, n)
		}
	}
}

// latest returns the name of the latest acknowledged topic.
func (c *creator) latest() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// longestSince returns the longest time without an acknowledgement, between start and the latest
// acknowledgement.
func (c *creator) longestSince(start time.Time) (longest time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	previous := start
	i, _ := slices.BinarySearchFunc(c.acks, start, time.Time.Compare)
	for _, at := range c.acks[i:] {
		longest = max(longest, at.Sub(previous))
		previous = at
	}
	return longest
}

// stop ends the creator and returns the id of each acknowledged topic by name.
func (c *creator) stop(t testing.TB) map[string]string {
	t.Helper()
	c.end()
	<-c.done
	if c.conn != nil {
		c.conn.Close()
	}
	if c.err != nil {
		t.Error(c.err)
	}
	return c.created
}
