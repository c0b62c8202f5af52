package controller

import (
	"context"
	"encoding/json"
	"log/slog"
	"time"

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
	Ctx     context.Context // ends with the client's connection; nil for the controller's own work
	Caller  access.Caller
	Source  fair.Source // whose turns it takes in the queue
	Arrived time.Time   // zero: its wait does not count in the metrics

	// An operation has either a Request of Kafka's protocol with Decide, or a Name with Plan or Control.
	Request kmsg.Request
	Decide  func(*plan.View, kmsg.Request) plan.Result
	Name    string                       // for logs and authors
	Plan    func(*plan.View) plan.Result // also of the later steps of a request
	Control []records.ControlRecord      // to write instead of planning anything

	Done func(outcome) // called exactly once; may be nil

	response   kmsg.Response
	begun      bool          // the first step is planned
	end        int64         // end offset of the first image that has its records
	unwritable *plan.Refusal // if the records could not be written
	ahead      int           // steps that have not settled, without the latest one
	failed     error         // of the first step that failed
	changed    tally         // by the steps before the last one

	slow bool // the latest plan for its client or connection was slow, see mustWait
}

// outcome is how an operation has ended.
type outcome struct {
	Response kmsg.Response // of its last plan
	End      int64         // end offset of the first image that has its records
	Err      error         // nil: everything that the response depends on is committed
}

// decide plans the next step.
func (op *operation) decide(v *plan.View) plan.Result {
	if op.Plan != nil {
		return op.Plan(v)
	}
	return op.Decide(v, op.Request)
}

// gone reports whether the client left before the writer began with its request. Later steps go on
// without the client, because a part of the work may be harmful.
func (op *operation) gone() bool { return !op.begun && op.Ctx != nil && op.Ctx.Err() != nil }

// finish ends one step. The call for the last step calls Done, and reports the first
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
	if op.Done != nil {
		op.Done(outcome{Response: op.response, End: op.end, Err: err})
	}
}

// api returns the name of the request, or of the operation if there is no request.
func (op *operation) api() string {
	if op.Request == nil {
		return op.Name
	}
	return kmsg.NameForKey(op.Request.Key())
}

// LogValue implements slog.LogValuer. The value names the operation and the principal.
func (op *operation) LogValue() slog.Value {
	if op.Caller.Principal == "" {
		return slog.StringValue(op.api())
	}
	return slog.StringValue(op.api() + " by " + op.Caller.Principal)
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
	from := op.Caller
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
