package sim

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/anishathalye/porcupine"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/linear/model"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// histories records the requests and responses of clients: one history for each topic, each broker,
// each resource with configs, and the producer ids. porcupine checks that each history has a
// sequential explanation, see integration/linear/model. A history begins and ends with a committed
// state, at times without pending operations.
//
// A request may take effect although its client got NOT_CONTROLLER or its node crashed. Its
// operations stay unresolved until the log can no longer commit them.
type histories struct {
	w          *world
	clock      int64
	current    map[model.Object]*history
	unresolved []unresolvedOperation
	names      map[records.UUID]string // of all topics so far
}

// history has the operations on one object since a known state.
type history struct {
	object     model.Object
	initial    model.State
	operations []porcupine.Operation
	pending    int // operations without a known result that may still happen
	abandoned  bool
}

const (
	minHistory = 30  // operations; a longer history is checked when none is pending
	maxHistory = 300 // operations; a longer history is abandoned, because one is always pending
)

// unresolvedOperation is an operation without a known result that may still be committed.
type unresolvedOperation struct {
	history     *history
	node        *node
	incarnation int
	term        int32  // the last term in which the node can have proposed it
	serial      uint64 // the node proposed it before this serial
}

// recordedInput is one operation of a request.
type recordedInput struct {
	history *history
	input   model.Input
}

func newHistories(w *world) *histories {
	return &histories{w: w, current: map[model.Object]*history{}, names: map[records.UUID]string{}}
}

func (h *histories) nextTime() int64 {
	h.clock++
	return h.clock
}

// begin records that a request reaches an active controller.
func (h *histories) begin(k *call) {
	for _, in := range h.inputs(k.request) {
		current := h.current[in.Object]
		if current == nil || current.pending == 0 && len(current.operations) == 0 {
			current = &history{object: in.Object, initial: h.stateOf(h.w.oracle.head.Stable(), in.Object)}
			h.current[in.Object] = current
		}
		current.pending++
		k.recorded = append(k.recorded, recordedInput{current, in})
	}
}

// end records a response.
func (h *histories) end(k *call, resp kmsg.Response) {
	if len(k.recorded) == 0 {
		return
	}
	outs := outputs(resp)
	now := h.nextTime()
	for i, r := range k.recorded {
		op := porcupine.Operation{Input: r.input, Output: outs[i], Call: k.callTime, Return: now}
		r.history.operations = append(r.history.operations, op)
		r.history.pending--
		h.check(r.history, false)
	}
}

// omit records that a response may be old, so that no order of requests has to explain it.
func (h *histories) omit(k *call) {
	for _, r := range k.recorded {
		r.history.pending--
		h.check(r.history, false)
	}
	k.recorded = nil
}

// unknown records that a request has no known result.
func (h *histories) unknown(k *call) {
	const never = 1 << 60
	for _, r := range k.recorded {
		if r.input.Kind != model.AllocateProducerIDs {
			r.history.operations = append(r.history.operations, porcupine.Operation{
				Input: r.input, Output: model.Output{Unknown: true}, Call: k.callTime, Return: never,
			})
		}
		h.unresolved = append(h.unresolved, unresolvedOperation{
			history: r.history, node: k.node, incarnation: k.node.incarnation,
			term: k.node.lastLedTerm, serial: h.w.serial,
		})
	}
	k.recorded = nil
}

// resolve finds the operations that cannot be committed after this entry. The terms in a log only
// grow, and a process proposes the batches of a term in order.
func (h *histories) resolve(e *entry) {
	p := e.proposal
	kept := h.unresolved[:0]
	for _, o := range h.unresolved {
		laterProposal := p.node == o.node && p.incarnation == o.incarnation && p.serial > o.serial
		if e.term < o.term || e.term == o.term && !laterProposal {
			kept = append(kept, o)
			continue
		}
		o.history.pending--
		h.check(o.history, false)
	}
	h.unresolved = kept
}

// check checks a history that is complete and long enough. The next operation begins a new one.
// last means that no operation follows.
func (h *histories) check(c *history, last bool) {
	if c.pending > 0 || len(c.operations) < minHistory && !last {
		if len(c.operations) > maxHistory {
			h.w.count("histories abandoned")
			c.operations, c.abandoned = nil, true
		}
		return
	}
	delete(h.current, c.object)
	if c.abandoned || len(c.operations) == 0 {
		return
	}
	now := h.nextTime()
	end := model.Output{State: h.stateOf(h.w.oracle.head.Stable(), c.object)}
	c.operations = append(c.operations, porcupine.Operation{
		Input: model.Input{Kind: model.ReadState, Object: c.object}, Output: end, Call: now, Return: now,
	})
	h.w.count("histories checked")
	h.w.stats["operations in histories"] += len(c.operations)
	if c.linearizable() {
		return
	}
	var text strings.Builder
	for _, op := range c.operations {
		in, out := op.Input.(model.Input), op.Output.(model.Output)
		fmt.Fprintf(&text, "\n%d–%d %s", op.Call, op.Return, model.Describe(in, out))
	}
	violate(invariant.HistoriesLinearizable, "these operations on %v have no sequential order from %+v on, expected one:%s",
		c.object, c.initial, text.String())
}

// linearizable reports whether some order of the operations explains all responses.
//
// Operations without a response may come last, so an order without them suffices. This attempt goes
// first, because the search with dozens of them does not end.
func (c *history) linearizable() bool {
	explained := func(operations []porcupine.Operation) bool {
		return porcupine.CheckOperations(model.New(func(model.Object) model.State { return c.initial }), operations)
	}
	return explained(withResponse(c.operations)) || explained(c.operations)
}

func withResponse(all []porcupine.Operation) (known []porcupine.Operation) {
	for _, op := range all {
		if !op.Output.(model.Output).Unknown {
			known = append(known, op)
		}
	}
	return known
}

// abandonProducerIDs leaves the present history of the producer ids unchecked, because the controller skips some.
func (h *histories) abandonProducerIDs() {
	if c := h.current[model.Object{Type: model.ProducerIDs}]; c != nil {
		c.abandoned = true
	}
}

// finish checks the remaining histories without pending operations.
func (h *histories) finish() {
	for _, c := range h.current {
		h.check(c, true)
	}
}

// stateOf returns the state of an object in an image.
func (h *histories) stateOf(img *image.Image, o model.Object) model.State {
	switch o.Type {
	case model.Topic:
		t, ok := img.TopicByName(o.Name)
		if !ok {
			return model.TopicState{}
		}
		return model.TopicState{
			Exists: true, ID: t.ID, Partitions: int32(t.NumPartitions()),
			Configs: h.w.clientConfigs(img, image.ConfigTopic, o.Name),
		}
	case model.Configs:
		return model.ConfigState{Set: h.w.clientConfigs(img, image.ConfigBroker, o.Name)}
	case model.Broker:
		id, _ := strconv.Atoi(o.Name)
		b, ok := img.Broker(int32(id))
		if !ok {
			return model.BrokerState{}
		}
		return model.BrokerState{Registered: true, Process: b.IncarnationID, Epoch: b.Epoch}
	}
	return model.ProducerIDState{Next: img.NextProducerID()}
}

func topicObject(name string) model.Object { return model.Object{Type: model.Topic, Name: name} }

func brokerObject(id int32) model.Object {
	return model.Object{Type: model.Broker, Name: strconv.Itoa(int(id))}
}

// inputs returns the operations of a request, or none if the model does not know the request.
func (h *histories) inputs(req kmsg.Request) []model.Input {
	switch req := req.(type) {
	case *kmsg.CreateTopicsRequest:
		return creations(req)
	case *kmsg.CreatePartitionsRequest:
		t := &req.Topics[0]
		return []model.Input{{Kind: model.CreatePartitions, Object: topicObject(t.Topic), Partitions: t.Count}}
	case *kmsg.DeleteTopicsRequest:
		return h.deletions(req)
	case *kmsg.BrokerRegistrationRequest:
		return []model.Input{{Kind: model.RegisterBroker, Object: brokerObject(req.BrokerID), ID: req.IncarnationID}}
	case *kmsg.UnregisterBrokerRequest:
		return []model.Input{{Kind: model.UnregisterBroker, Object: brokerObject(req.BrokerID)}}
	case *kmsg.BrokerHeartbeatRequest:
		return []model.Input{{Kind: model.Heartbeat, Object: brokerObject(req.BrokerID), Epoch: req.BrokerEpoch}}
	case *kmsg.AllocateProducerIDsRequest:
		return []model.Input{{Kind: model.AllocateProducerIDs, Object: model.Object{Type: model.ProducerIDs}}}
	}
	c, ok := configChangeOf(req)
	if !ok || c.validateOnly {
		return nil
	}
	in := model.Input{Kind: model.AlterConfigs, Object: topicObject(c.name), Configs: c.set}
	if c.kind == image.ConfigBroker {
		in.Object.Type = model.Configs
	}
	if c.replaces {
		in.Kind = model.ReplaceConfigs
	}
	return []model.Input{in}
}

func creations(req *kmsg.CreateTopicsRequest) (all []model.Input) {
	for _, t := range req.Topics {
		in := model.Input{
			Kind: model.CreateTopic, Object: topicObject(t.Topic), Configs: map[string]*string{},
			Partitions: max(t.NumPartitions, int32(len(t.ReplicaAssignment))),
		}
		if req.ValidateOnly {
			in.Kind = model.ValidateTopic
		}
		for _, c := range t.Configs {
			in.Configs[c.Name] = c.Value
		}
		all = append(all, in)
	}
	return all
}

func (h *histories) deletions(req *kmsg.DeleteTopicsRequest) (all []model.Input) {
	for _, name := range req.TopicNames {
		all = append(all, model.Input{Kind: model.DeleteTopic, Object: topicObject(name)})
	}
	for _, t := range req.Topics {
		name := h.names[t.TopicID] // empty for an id from a validation, which no topic ever gets
		if t.Topic != nil {
			name = *t.Topic
		}
		all = append(all, model.Input{Kind: model.DeleteTopic, Object: topicObject(name), ID: t.TopicID})
	}
	return all
}

// outputs returns the results in a response, in the order of inputs.
func outputs(resp kmsg.Response) []model.Output {
	var out []model.Output
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		for _, t := range resp.Topics {
			out = append(out, model.Output{Code: t.ErrorCode, ID: t.TopicID})
		}
	case *kmsg.CreatePartitionsResponse:
		out = append(out, model.Output{Code: resp.Topics[0].ErrorCode})
	case *kmsg.DeleteTopicsResponse:
		for _, t := range resp.Topics {
			out = append(out, model.Output{Code: t.ErrorCode, ID: t.TopicID})
		}
	case *kmsg.BrokerRegistrationResponse:
		out = append(out, model.Output{Code: resp.ErrorCode, Epoch: resp.BrokerEpoch})
	case *kmsg.UnregisterBrokerResponse:
		out = append(out, model.Output{Code: resp.ErrorCode})
	case *kmsg.BrokerHeartbeatResponse:
		out = append(out, model.Output{Code: resp.ErrorCode})
	case *kmsg.AllocateProducerIDsResponse:
		count := int64(resp.ProducerIDLen)
		out = append(out, model.Output{Code: resp.ErrorCode, First: resp.ProducerIDStart, Count: count})
	case *kmsg.IncrementalAlterConfigsResponse:
		out = append(out, model.Output{Code: resp.Resources[0].ErrorCode})
	case *kmsg.AlterConfigsResponse:
		out = append(out, model.Output{Code: resp.Resources[0].ErrorCode})
	}
	return out
}
