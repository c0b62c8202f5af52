package controller

import (
	"context"
	"encoding/json"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/fair"
	"yakt/controller/plan"
	"yakt/records"
)

// operation is one decision: a request, or work that the controller does by itself. Large work
// takes several steps, and each step is planned on its own. Only the run loop changes an
// operation.
type operation struct {
	ctx     context.Context // ends with the client's connection; nil for the controller's own work
	caller  access.Caller
	request kmsg.Request // nil without a request of Kafka's protocol
	row     *api         // of the request
	name    string       // without a request: for logs and authors

	// plan decides on an operation without a request, and on the later steps of any operation.
	plan    func(*plan.View) plan.Result
	control []records.ControlRecord // to write instead of planning anything

	respond func(answer)    // with a request: called exactly once
	settled func(err error) // without a request: called exactly once; may be nil
	arrived time.Time       // with a request

	source fair.Source // whose turns it takes in the queue

	response   kmsg.Response
	begun      bool          // the first step is planned
	end        int64         // end offset of the first image that has its records
	unwritable *plan.Refusal // if the records could not be written
	ahead      int           // steps that have not settled, without the latest one
	failed     error         // of the first step that failed
	changed    tally         // by the steps before the last one

	slow bool // the latest plan for its client or connection was slow, see mustWait
}

// decide plans the next step.
func (op *operation) decide(v *plan.View) plan.Result {
	if op.plan != nil {
		return op.plan(v)
	}
	return op.row.plan(v, op.request)
}

// gone reports whether the client left before the writer began with its request. Later steps go on
// without the client, because a part of the work may be harmful.
func (op *operation) gone() bool { return !op.begun && op.ctx != nil && op.ctx.Err() != nil }

// finish ends one step. The call for the last step sends the response and reports the first
// failure of any step. After a loss of leadership, the call for a waiting step can come before the
// calls for steps in flight.
func (op *operation) finish(err error) {
	if op.failed == nil {
		op.failed = err
	}
	if op.ahead > 0 {
		op.ahead--
		return
	}
	err = op.failed
	if err == nil && op.unwritable != nil {
		err = op.unwritable
	}
	if op.settled != nil {
		op.settled(err)
	}
	switch {
	case op.respond == nil:
	case err != nil:
		op.respond(op.refused(refusalFor(err)))
	default:
		op.respond(answer{response: op.response, end: op.end})
	}
}

// refused returns the answer that refuses the whole request.
func (op *operation) refused(r *plan.Refusal) answer {
	return answer{response: op.row.refuse(op.request, r), notController: r.Err == kerr.NotController}
}

// api returns the name of the request, or of the operation if there is no request.
func (op *operation) api() string {
	if op.request == nil {
		return op.name
	}
	return kmsg.NameForKey(op.request.Key())
}

// LogValue implements slog.LogValuer. The value names the operation and the principal.
func (op *operation) LogValue() slog.Value {
	if op.caller.Principal == "" {
		return slog.StringValue(op.api())
	}
	return slog.StringValue(op.api() + " by " + op.caller.Principal)
}

// author names the sender of the request that wrote some records. A batch has a list of authors in
// the order of its records. The list travels in the extensions of the raft entry and never in the
// batch, because brokers must not see it.
type author struct {
	Records   int    `json:"n"`
	API       string `json:"api"`
	Principal string `json:"principal,omitempty"`
	ClientID  string `json:"client,omitempty"`
	Host      string `json:"host,omitempty"`
	Via       string `json:"via,omitempty"`     // who claims to speak for the principal
	Begin     int64  `json:"begin,omitempty"`   // offset where the metadata transaction of the records begins
	More      bool   `json:"more,omitempty"`    // another step of the operation follows
	Earlier   tally  `json:"earlier,omitzero"`  // in the last step: see authorOf
	Unclean   bool   `json:"unclean,omitempty"` // registers a broker after an unclean shutdown
}

// author returns the author of n records that the operation wrote.
func (op *operation) author(n int) author {
	from := op.caller
	a := author{Records: n, API: op.api(), Principal: from.Principal, ClientID: from.ClientID, Host: from.Host}
	anonymous := from.Principal == access.Anonymous && from.ForwarderPrincipal == access.Anonymous
	if from.ForwarderPrincipal != "" && !anonymous {
		a.Via = from.ForwarderPrincipal + " at " + from.Forwarder
	}
	return a
}

func encodeAuthors(a []author) []byte {
	b, err := json.Marshal(a)
	if err != nil {
		panic(err) // strings and numbers always encode
	}
	return b
}
