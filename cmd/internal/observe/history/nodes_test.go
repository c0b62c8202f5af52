package history_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
	"yakt/controller/access"
	"yakt/controller/events"
	"yakt/controller/plan"
	"yakt/integration/harness"
)

var (
	admin = access.Caller{Principal: "User:admin", Host: "192.0.2.1", Forwarder: "192.0.2.2", Internal: true}
	alice = access.Caller{Principal: "User:alice", ClientID: "her\x1b[2J\u009b\nscript", Host: "::1", Internal: true}
)

// running is a node that the end of the test stops.
type running struct {
	*node.Node
	t        testing.TB
	settings config.Settings
}

func start(t testing.TB, s config.Settings) *running {
	t.Helper()
	n := &running{t: t, settings: s}
	n.start()
	t.Cleanup(n.stop)
	return n
}

// settingsWith returns the settings of a single node, which keeps its advertised address.
func settingsWith(t testing.TB, properties string, args ...string) config.Settings {
	s := cmdtest.Settings(t, properties, append(args, "-d", t.TempDir())...)
	s.Advertise = "node.example:5010"
	return s
}

// single starts a node with some brokers, from 101 on.
func single(t testing.TB, properties string, brokers int32) *running {
	t.Helper()
	n := start(t, settingsWith(t, properties))
	for id := range brokers {
		n.register(101 + id)
	}
	return n
}

func (n *running) start() { n.Node, _ = cmdtest.RunNode(n.t, n.settings) }

func (n *running) stop() {
	if n.Node != nil {
		cmdtest.StopNode(n.t, n.Node)
		n.Node = nil
	}
}

func (n *running) manual(resp plan.ManualResponse, err error) {
	n.t.Helper()
	if err != nil || resp.Refusal != nil {
		n.t.Fatal(resp.Refusal, err)
	}
}

func (n *running) register(id int32) {
	n.manual(n.Controller().Run(n.t.Context(), admin, plan.ManualBroker{BrokerID: id, Host: "h", Port: 1}))
}

// do sends a request in its newest version. It must change something.
func (n *running) do(from access.Caller, req kmsg.Request) kmsg.Response {
	n.t.Helper()
	if req.GetVersion() == 0 {
		req.SetVersion(req.MaxVersion())
	}
	before := n.Controller().Image().EndOffset()
	resp, err := n.Controller().Handle(n.t.Context(), from, req)
	if err != nil || n.Controller().Image().EndOffset() == before {
		n.t.Fatalf("%.500s, %v", fmt.Sprintf("%+v", resp), err)
	}
	return resp
}

func creation(partitions int32, replicas int16, names ...string) *kmsg.CreateTopicsRequest {
	req := &kmsg.CreateTopicsRequest{Version: 7}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{
			Topic: name, NumPartitions: partitions, ReplicationFactor: replicas,
		})
	}
	return req
}

func (n *running) create(names ...string) { n.do(admin, creation(1, 1, names...)) }

func numbered(prefix string, from, to int) (names []string) {
	for i := from; i < to; i++ {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

func (n *running) delete(from access.Caller, name string) {
	n.do(from, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{name}})
}

func (n *running) fence(id int32, fenced bool) {
	change := plan.RegistrationChange{BrokerID: id, Fenced: &fenced}
	n.manual(n.Controller().Run(n.t.Context(), admin, change))
}

func (n *running) configure(kind kmsg.ConfigResourceType, name, key, value string) {
	n.do(admin, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}})
}

// compact makes the log forget everything up to now.
func (n *running) compact() {
	n.t.Helper()
	end := n.Log().EndOffset()
	for i := range 3 {
		n.create(fmt.Sprint("filler-", end, "-", i))
		if err := n.Log().Snapshot(); err != nil {
			n.t.Fatal(err)
		}
	}
	if n.Log().StartOffset() < end {
		n.t.Fatalf("the log still starts at %d", n.Log().StartOffset())
	}
}

// all returns all events of a query, page by page.
func (n *running) all(q events.Query) (all []events.Event) {
	n.t.Helper()
	q.Since, q.Limit = time.UnixMilli(1), 1000
	for {
		var page events.Page
		harness.Eventually(n.t, time.Minute, "the history has caught up", func() (err error) {
			end := n.Controller().Image().EndOffset()
			page, err = n.History().Read(n.t.Context(), q)
			if err == nil && !page.More && position(n.t, page.Next).Offset < end-1 {
				return fmt.Errorf("it is at %s", page.Next)
			}
			return err
		})
		if all = append(all, page.Events...); !page.More {
			return all
		}
		q.After = position(n.t, page.Next)
	}
}

func position(t testing.TB, id string) *events.Position {
	t.Helper()
	at, err := events.ParsePosition(id)
	if err != nil {
		t.Fatal(err)
	}
	return &at
}

func texts(all []events.Event) (texts []string) {
	for _, e := range all {
		texts = append(texts, e.Text)
	}
	return texts
}

func wantTexts(t *testing.T, got []events.Event, want ...string) {
	t.Helper()
	if !slices.Equal(texts(got), want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(texts(got), "\n"), strings.Join(want, "\n"))
	}
}

// topicEvent has the fields that identify the creation or deletion of a topic.
type topicEvent struct {
	kind       events.Type
	topic      string
	partitions int
}

func creationOf(topic string) topicEvent { return topicEvent{events.TopicCreated, topic, 1} }

func deletionOf(topic string) topicEvent { return topicEvent{events.TopicDeleted, topic, 1} }

func (want topicEvent) matches(e events.Event) bool {
	return want == topicEvent{e.Type, e.Topic, e.Count}
}

func wantTopicEvents(t *testing.T, got []events.Event, want ...topicEvent) {
	t.Helper()
	if !slices.EqualFunc(want, got, topicEvent.matches) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// stream reads server-sent events.
type stream struct {
	lines  *bufio.Reader
	status int
	lastID string
	raw    strings.Builder
	cancel context.CancelFunc
}

// get sends a request with headers, given as names and values.
func get(ctx context.Context, addr, query string, headers ...string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, "GET", "http://"+addr+"/v1/events?"+query, nil)
	if err != nil {
		return nil, err
	}
	req.Close = true
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	return http.DefaultClient.Do(req)
}

func follow(t testing.TB, addr, query string, headers ...string) (*stream, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	resp, err := get(ctx, addr, query, append(headers, "Accept", "text/event-stream")...)
	if err != nil {
		return nil, err
	}
	return &stream{lines: bufio.NewReader(resp.Body), status: resp.StatusCode, cancel: cancel}, nil
}

// next returns the next event. The problem that ends a stream becomes the error.
func (s *stream) next() (e events.Event, err error) {
	var id, data string
	for ended := false; ; {
		line, err := s.lines.ReadString('\n')
		if err != nil {
			return e, err
		}
		s.raw.WriteString(line)
		switch field, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": "); {
		case field == "id":
			id = value
		case field == "data":
			data = value
		case field == "event":
			ended = true
		case line != "\n":
		case ended:
			return e, fmt.Errorf("ended: %s", data)
		case data != "":
			s.lastID = id
			return e, json.Unmarshal([]byte(data), &e)
		case id != "":
			s.lastID = id
		}
	}
}

func (s *stream) want(t *testing.T, want topicEvent) events.Event {
	t.Helper()
	e, err := s.next()
	if err != nil || !want.matches(e) || e.ID != s.lastID {
		t.Fatalf("got %+v with id %s, %v; want %+v", e, s.lastID, err, want)
	}
	return e
}

func mustFollow(t *testing.T, addr, query string, headers ...string) *stream {
	t.Helper()
	s, err := follow(t, addr, query, headers...)
	if err != nil || s.status != http.StatusOK {
		t.Fatal(s, err)
	}
	return s
}
