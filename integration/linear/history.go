// Package linear runs clients against three real controllers, while a nemesis kills, freezes and
// isolates them. Then it checks that the responses are linearizable: one controller that handles
// one request at a time could have given all of them.
//
//	linear_test.go  the test and its flags
//	nemesis.go      the faults
//	clients.go      clients that change topics and brokers
//	readers.go      clients that read from one node each
//	requests.go     converts the model's operations into Kafka's requests and responses
//	history.go      records operations and faults with the times of one clock
//	check.go        checks the history, object by object, with porcupine
//	model           the sequential specification
//	hunt            two half-faults at a time, beside real brokers
package linear

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"yakt/integration/linear/model"
)

const sessionTimeout = time.Second

// operation is a request of a client and its response.
type operation struct {
	Client   int
	Node     int // index of the node
	Restarts int // of the node before the request
	In       model.Input
	Out      model.Output
	Call     time.Duration
	Return   time.Duration // of the response, or when the client gave up
}

// event is a fault of the nemesis.
type event struct {
	Fault     string
	Leader    int // id of the node that led before
	From      time.Duration
	Healed    time.Duration // end of the fault
	Recovered time.Duration // when clients and nodes worked again
}

// history records a run. Any goroutine may add to it. Only the nemesis uses events.
type history struct {
	start  time.Time
	events []event

	mu           sync.Mutex
	operations   []operation
	producers    map[int64]int // ids from InitProducerId, with the number of times each was given
	observations map[observation]observed
	problems     []string
	writes       int            // acknowledged ones
	written      chan struct{}  // closed and replaced at each acknowledged write
	others       map[string]int // requests that are not in operations, by kind
}

func newHistory() *history {
	return &history{
		start: time.Now(), producers: map[int64]int{}, observations: map[observation]observed{},
		others: map[string]int{}, written: make(chan struct{}),
	}
}

// now returns the time since the start, on a clock that does not jump.
func (h *history) now() time.Duration { return time.Since(h.start) }

func (h *history) add(op operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.operations = append(h.operations, op)
	if isWrite(op.In.Kind) && !op.Out.Unknown && op.Out.Code == 0 {
		h.writes++
		close(h.written)
		h.written = make(chan struct{})
	}
}

// acknowledged returns the number of acknowledged writes. The channel closes at the next one.
func (h *history) acknowledged() (int, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.writes, h.written
}

// count counts a request that is not in operations.
func (h *history) count(kind string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.others[kind]++
}

// observation is a fact in a response to a reader: the id of a topic, or the value of one of its
// configs.
type observation struct {
	topic         string
	id            [16]byte
	config, value string
}

// observed is the first response with an observation.
type observed struct {
	client, node int
	at           time.Duration
}

func (h *history) observe(o observation, by observed) {
	h.mu.Lock()
	defer h.mu.Unlock()
	first, ok := h.observations[o]
	if !ok || by.at < first.at {
		h.observations[o] = by
	}
}

func (h *history) producer(id int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.others["init producer id"]++
	h.producers[id]++
}

// problem records a broken promise that porcupine does not check.
func (h *history) problem(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	at := h.now().Round(time.Millisecond)
	h.problems = append(h.problems, fmt.Sprintf("at %v: ", at)+fmt.Sprintf(format, args...))
}

// isWrite reports whether operations of this kind change the state of the model.
func isWrite(k model.Kind) bool {
	return !slices.Contains([]model.Kind{model.ValidateTopic, model.Heartbeat, model.ReadState, model.ReadTopic}, k)
}

// never is a return time after all others.
const never = int64(1) << 62

// oldestHeartbeat is the age of the state that a response to a heartbeat may show: a tenth of a
// session.
const oldestHeartbeat = sessionTimeout / 10

// porcupine converts the operation. Without a response it may happen at any later time. A
// successful heartbeat may have happened a little earlier, because it needs no majority.
func (o operation) porcupine() porcupine.Operation {
	start, end := int64(o.Call), int64(o.Return)
	if o.Out.Unknown {
		end = never
	} else if o.In.Kind == model.Heartbeat && o.Out.Code == 0 {
		start -= int64(oldestHeartbeat)
	}
	return porcupine.Operation{ClientId: o.Client, Input: o.In, Output: o.Out, Call: start, Return: end}
}

// byObject groups operations by object, in the order of their calls.
func byObject(operations []operation) map[model.Object][]operation {
	all := map[model.Object][]operation{}
	for _, op := range operations {
		all[op.In.Object] = append(all[op.In.Object], op)
	}
	for _, ops := range all {
		slices.SortStableFunc(ops, func(a, b operation) int { return int(a.Call - b.Call) })
	}
	return all
}

// write writes the history into a directory, one fault or operation a line.
func (h *history) write(dir string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	f, err := os.Create(filepath.Join(dir, "history.jsonl"))
	if err != nil {
		return err
	}
	defer f.Close()
	out := json.NewEncoder(f)
	for _, e := range h.events {
		line := struct {
			Fault                   string
			Leader                  int
			From, Healed, Recovered string
		}{e.Fault, e.Leader, e.From.String(), e.Healed.String(), e.Recovered.String()}
		if err := out.Encode(line); err != nil {
			return err
		}
	}
	for _, op := range h.operations {
		line := struct {
			Client, Node, Restarts int
			From, To, Operation    string
		}{op.Client, op.Node, op.Restarts, op.Call.String(), op.Return.String(), model.Describe(op.In, op.Out)}
		if err := out.Encode(line); err != nil {
			return err
		}
	}
	return f.Close()
}
