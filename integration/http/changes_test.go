package http

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/integration/harness"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
)

// TestReplayedChangesEqualTheMetadata compares replicas with GET /get_metadata. HTTP and Kafka
// clients make random changes, several at a time. Meanwhile the replicas read the changes at random
// times. Frequent snapshots truncate the log before slow replicas have read it.
func TestReplayedChangesEqualTheMetadata(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	const rounds = 50
	rnd := testenv.Rand()
	y := harness.StartYakt(t, "--config", propertiesFile(t, "metadata.log.max.record.bytes.between.snapshots=8000"))
	client, _ := admin(t, y)
	w := &workload{t: t, y: y, kafka: client}
	// One replica reads often, one rarely, one a single change at a time, one up to 40.
	readers := []struct {
		probability float64 // of a read in each round
		limit       int
	}{{0.9, 10_000}, {0.05, 10_000}, {0.5, 1}, {0.5, 40}}
	var replicas []*replica
	for _, route := range []string{"/broker_mgmt/", "/client_mgmt/"} {
		for range readers {
			replicas = append(replicas, newReplica(y, route))
		}
	}
	compared := 0
	for round := range rounds {
		var during any // the metadata at some time during the changes
		w.burst(rnd, func() {
			for i, r := range replicas {
				reader := readers[i%len(readers)]
				if rnd.Float64() > reader.probability {
					continue
				}
				if err := r.read(t.Context(), reader.limit); err != nil {
					t.Errorf("round %d, %s%d: %v", round, r.route, i, err)
				}
				if rnd.IntN(len(replicas)) == 0 {
					during = metadata(t, y)
				}
			}
		})
		if t.Failed() {
			return
		}
		if during != nil {
			r, limit := replicas[rnd.IntN(len(replicas))], readers[rnd.IntN(len(readers))].limit
			if compareAt(t, r, during, limit) {
				compared++
			}
		}
		if rnd.IntN(4) == 0 {
			compare(t, y, replicas[rnd.IntN(len(replicas))], readers[rnd.IntN(len(readers))].limit)
		}
	}
	for i, r := range replicas {
		compare(t, y, r, readers[i%len(readers)].limit)
	}
	for i, r := range replicas {
		t.Logf("%s%d: %d full images, %d responses with more to read, %d changes",
			r.route, i, r.fulls, r.mores, r.changes)
	}
	t.Logf("%d changes made, %d refused, %d comparisons with metadata read during the changes",
		w.made.Load(), w.refused.Load(), compared)
	// Below these numbers the test would cover too little.
	if replicas[0].changes < 300 {
		t.Errorf("the frequent reader received only %d changes, want 300", replicas[0].changes)
	}
	if compared < 5 {
		t.Errorf("only %d comparisons with metadata read during the changes, want 5", compared)
	}
	if n := replicas[1].fulls + replicas[5].fulls; n < 3 {
		t.Errorf("the rare readers received only %d full images, want 3", n)
	}
	if n := replicas[2].mores + replicas[6].mores; n < 10 {
		t.Errorf("the readers of single changes had more to read only %d times, want 10", n)
	}
}

// metadata returns the response of GET /get_metadata.
func metadata(t *testing.T, y *harness.Yakt) any {
	t.Helper()
	a, err := ask(t.Context(), nil, "GET", "http://"+y.Addr+"/get_metadata", "")
	if err != nil {
		t.Fatal(err)
	}
	document, err := decode(a.Body)
	if err != nil {
		t.Fatal(err)
	}
	return document
}

// compare reads the remaining changes and checks that the replica equals the current metadata. The
// metadata must not change meanwhile.
func compare(t *testing.T, y *harness.Yakt, r *replica, limit int) {
	t.Helper()
	want := metadata(t, y)
	for more := true; more; more = r.unapplied.More {
		if err := r.read(t.Context(), limit); err != nil {
			t.Fatalf("%s: %v", r.route, err)
		}
	}
	r.replay(r.position)
	got := r.metadata()
	if r.route == "/client_mgmt/" {
		got, want = r.clientMetadata(), forClients(want)
	}
	checkSame(t, r, got, want)
}

// compareAt replays changes up to the time of an older metadata document and compares both. It
// returns false if the replica is already past that time. client_mgmt reports the present state of
// brokers, so its replicas compare only the topics.
func compareAt(t *testing.T, r *replica, want any, limit int) bool {
	t.Helper()
	at, err := want.(map[string]any)["timestamp"].(json.Number).Int64()
	if err != nil {
		t.Fatal(err)
	}
	for r.position < at {
		if err := r.read(t.Context(), limit); err != nil {
			t.Fatalf("%s: %v", r.route, err)
		}
	}
	if r.at > at {
		return false
	}
	r.replay(at)
	got := r.metadata()
	if r.route == "/client_mgmt/" {
		got, want = got.(map[string]any)["topics"], want.(map[string]any)["topics"]
	}
	checkSame(t, r, got, want)
	return true
}

func checkSame(t *testing.T, r *replica, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("seed %d: a replica of %s has\n%v\nwant\n%v", testenv.Seed(), r.route, got, want)
	}
}

// forClients returns the part of the metadata in client_mgmt: unfenced brokers and topics.
func forClients(document any) any {
	m := document.(map[string]any)
	live := []any{}
	for _, b := range m["brokers"].([]any) {
		if b.(map[string]any)["fenced"] == false {
			live = append(live, b)
		}
	}
	return map[string]any{"brokers": live, "topics": m["topics"]}
}

// workload makes random changes.
type workload struct {
	t             *testing.T
	y             *harness.Yakt
	kafka         *kadm.Client
	topics        int // names used so far
	made, refused atomic.Int64
}

// burst makes up to eight changes in parallel and calls meanwhile beside them.
func (w *workload) burst(rnd *rand.Rand, meanwhile func()) {
	var running sync.WaitGroup
	for range 1 + rnd.IntN(8) {
		change := w.change(rnd)
		running.Go(func() {
			if ok, err := change(); err != nil {
				w.t.Error(err)
			} else if ok {
				w.made.Add(1)
			} else {
				w.refused.Add(1)
			}
		})
	}
	meanwhile()
	running.Wait()
}

// change chooses a random change. The returned function makes it and reports whether the server
// accepted it. A refusal is no error.
func (w *workload) change(rnd *rand.Rand) func() (bool, error) {
	broker, port, rack := 101+rnd.IntN(5), 9000+rnd.IntN(2), [...]string{`null`, `"left"`}[rnd.IntN(2)]
	topic, partitions, factor := fmt.Sprintf("topic-%d", rnd.IntN(w.topics+1)), 1+rnd.IntN(5), 1+rnd.IntN(3)
	switch n := rnd.IntN(20); {
	case n < 4:
		return w.http("POST", "/register_broker",
			`{"brokerId":%d,"brokerHost":"h","brokerPort":%d,"rackId":%s}`, broker, port, rack)
	case n < 7:
		return w.http("PUT", "/broker_registration_change", `{"brokerId":%d,"fenced":%v}`, broker, rnd.IntN(2) == 0)
	case n == 7:
		return w.http("PUT", "/broker_registration_change", `{"brokerId":%d,"inControlledShutdown":true}`, broker)
	case n == 8:
		dirs := fmt.Sprintf(`"EAAAAAAAAAAAAAAAAA%dw"`, broker)
		if rnd.IntN(2) == 1 {
			dirs = fmt.Sprintf(`"FAAAAAAAAAAAAAAAAA%dw","GAAAAAAAAAAAAAAAAA%dw"`, broker, broker)
		}
		return w.http("PUT", "/broker_registration_change", `{"brokerId":%d,"logDirs":[%s]}`, broker, dirs)
	case n == 9:
		return w.http("PUT", fmt.Sprintf("/delete_broker/%d", broker), "")
	case n < 13:
		w.topics++
		return w.http("POST", "/create_topic",
			`{"name":"topic-%d","numPartitions":%d,"replicationFactor":%d,"configs":{"retention.ms":"%d"}}`,
			w.topics, partitions, factor, 1000+rnd.IntN(1000))
	case n < 15:
		return w.http("POST", "/create_partition", `{"topicName":%q}`, topic)
	case n < 17:
		return w.http("POST", fmt.Sprintf("/register_producer/%d", broker), "")
	case n < 19:
		w.topics++
		name := fmt.Sprintf("topic-%d", w.topics)
		return func() (bool, error) {
			compacted := map[string]*string{"cleanup.policy": kadm.StringPtr("compact")}
			_, err := w.kafka.CreateTopic(w.t.Context(), int32(partitions), int16(factor), compacted, name)
			return accepted(err)
		}
	default:
		return func() (bool, error) {
			deleted, err := w.kafka.DeleteTopics(w.t.Context(), topic)
			if err == nil {
				err = deleted[topic].Err
			}
			return accepted(err)
		}
	}
}

// accepted separates refusals, which are Kafka errors, from failures.
func accepted(err error) (bool, error) {
	if refusal := new(kerr.Error); errors.As(err, &refusal) {
		return false, nil
	}
	return err == nil, err
}

// http returns a change that sends one request. The body is formatted like fmt.Sprintf.
func (w *workload) http(method, path, format string, args ...any) func() (bool, error) {
	body := fmt.Sprintf(format, args...)
	return func() (bool, error) {
		a, err := ask(w.t.Context(), nil, method, "http://"+w.y.Addr+path, body)
		if err == nil && a.Status >= 500 {
			err = fmt.Errorf("%s %s %s: %v", method, path, body, a)
		}
		return a.Status/100 == 2, err
	}
}
