// Package model is the sequential specification of a cluster: how it answers if it handles one
// request at a time. porcupine checks histories of concurrent clients against it, from the
// simulator and from real processes.
//
//	model.go        operations, objects and porcupine's model
//	topics.go       topics with their configs
//	configs.go      configs of brokers
//	brokers.go      broker registrations
//	producerids.go  blocks of producer ids
//	reads.go        rules for the responses that one node gives to readers
//
// The package is pure. Objects are independent, so porcupine checks one object at a time. The model
// of an object does not know everything, such as the number of brokers or the end of a session. It
// accepts refusals for such reasons at any time.
//
// An operation without a response may have happened or not. NOT_CONTROLLER leaves that open too.
// Set [Output.Unknown] for such an operation, and let it return at the end of the history. If it
// did not happen, an order exists in which it comes last.
package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Kind is the kind of an operation.
type Kind int8

// The kinds of operations, with the fields of Input and Output that they use. All use Object,
// Unknown and Code.
const (
	CreateTopic         Kind = iota // Partitions, Configs → ID
	ValidateTopic                   // like CreateTopic, with validate_only
	DeleteTopic                     // ID, or zero to delete by name → ID
	CreatePartitions                // Partitions: the new total
	AlterConfigs                    // Configs: nil values are deleted
	ReplaceConfigs                  // Configs: all others are deleted
	RegisterBroker                  // ID of the process → Epoch
	UnregisterBroker                //
	Heartbeat                       // Epoch
	AllocateProducerIDs             // → First, Count
	ReadState                       // → State: the whole committed state, read while no operation is pending
	ReadTopic                       // Configs: some of those that a node shows → ID, or zero
)

var kindNames = [...]string{
	"create", "validate", "delete", "create partitions of", "alter configs of", "replace configs of",
	"register", "unregister", "heartbeat of", "allocate", "read the state of", "read",
}

func (k Kind) String() string { return kindNames[k] }

// Object is the subject of an operation.
type Object struct {
	Type ObjectType
	Name string // of a topic or of a resource with configs, or the id of a broker
}

// ObjectType selects the model of an object.
type ObjectType int8

// The types of objects. A topic includes its configs, because they are deleted with it. Configs are
// those of a broker or of all brokers.
const (
	Topic ObjectType = iota
	Configs
	Broker
	ProducerIDs
)

// Input is a request for one object.
type Input struct {
	Kind       Kind
	Object     Object
	ID         [16]byte
	Partitions int32
	Configs    map[string]*string
	Epoch      int64
}

// Output is the response for one object.
type Output struct {
	Unknown bool  // the operation may have happened or not; the other fields are zero
	Code    int16 // Kafka's error code
	ID      [16]byte
	Epoch   int64
	First   int64
	Count   int64
	State   State
}

// State is the state of one object. Values are immutable.
type State interface {
	// step returns the state after an operation. It returns false if the response is impossible in
	// this state.
	step(in Input, out Output) (State, bool)
	// matches reports whether a complete, committed state can be this one, which may have unknown
	// parts.
	matches(committed State) bool
	equal(State) bool
}

// empty returns the state of an object that does not exist.
func empty(t ObjectType) State {
	switch t {
	case Topic:
		return TopicState{}
	case Configs:
		return ConfigState{}
	case Broker:
		return BrokerState{}
	}
	return ProducerIDState{}
}

// New returns the model for porcupine. initial returns the state of an object at the start of the
// history, or nil if the object does not exist. A nil initial means that no object exists.
func New(initial func(Object) State) porcupine.Model {
	first := func(o Object) State {
		if initial != nil {
			if s := initial(o); s != nil {
				return s
			}
		}
		return empty(o.Type)
	}
	return porcupine.Model{
		Partition: partition,
		Init:      func() any { return nil }, // the first operation names the object
		Step: func(state, input, output any) (bool, any) {
			in := input.(Input)
			s, ok := state.(State)
			if !ok {
				s = first(in.Object)
			}
			out := output.(Output)
			if in.Kind == ReadState {
				return s.matches(out.State), out.State
			}
			next, ok := s.step(in, out)
			return ok, next
		},
		Equal: func(a, b any) bool {
			s, hasA := a.(State)
			t, hasB := b.(State)
			return hasA == hasB && (!hasA || s.equal(t))
		},
		DescribeOperation: func(input, output any) string { return Describe(input.(Input), output.(Output)) },
	}
}

// partition splits a history by object, in the order of their first operations.
func partition(history []porcupine.Operation) [][]porcupine.Operation {
	index := map[Object]int{}
	var parts [][]porcupine.Operation
	for _, op := range history {
		o := op.Input.(Input).Object
		i, ok := index[o]
		if !ok {
			i = len(parts)
			index[o] = i
			parts = append(parts, nil)
		}
		parts[i] = append(parts[i], op)
	}
	return parts
}

// Describe returns an operation and its response in a few words.
func Describe(in Input, out Output) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%v %s", in.Kind, in.Object.Name)
	if in.ID != [16]byte{} {
		fmt.Fprintf(&b, " %x", in.ID[:4])
	}
	if in.Partitions != 0 {
		fmt.Fprintf(&b, " %d partitions", in.Partitions)
	}
	for _, key := range slices.Sorted(maps.Keys(in.Configs)) {
		if v := in.Configs[key]; v != nil {
			fmt.Fprintf(&b, " %s=%s", key, *v)
		} else {
			fmt.Fprintf(&b, " without %s", key)
		}
	}
	if in.Kind == Heartbeat {
		fmt.Fprintf(&b, " epoch %d", in.Epoch)
	}
	switch {
	case out.Unknown:
		b.WriteString(" → unknown")
	case in.Kind == ReadState:
		fmt.Fprintf(&b, " → %+v", out.State)
	case out.Code != 0:
		fmt.Fprintf(&b, " → %v", kerr.ErrorForCode(out.Code))
	default:
		fmt.Fprintf(&b, " → ok, id %x, epoch %d, %d ids from %d", out.ID[:4], out.Epoch, out.Count, out.First)
	}
	return b.String()
}
