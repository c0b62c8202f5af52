package plan

// This file has the type with which a plan says no, the refusals that several plans share, and the check of the
// caller's permissions.

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
	"yakt/records/text/errortext"
)

// Refusal is a Kafka error in a response, with a message for the user. It is an ordinary answer:
// the plan writes nothing for the refused part, and the controller logs no error.
//
// A nil *Refusal means success. Keep the concrete type, because a nil *Refusal in an error
// interface is not a nil error.
type Refusal struct {
	// Err is the error of Kafka's protocol, with its code.
	Err *kerr.Error
	// Message says what has failed, and then one thing to do about it.
	Message string
}

// Error implements error.
func (r *Refusal) Error() string {
	if r.Message == "" {
		return r.Err.Message
	}
	return r.Err.Message + ": " + r.Message
}

// codeAndMessage returns the two fields of a response for a refusal, or those of a success for nil.
func (r *Refusal) codeAndMessage() (int16, *string) {
	if r == nil {
		return 0, nil
	}
	return r.Err.Code, &r.Message
}

// codeAndMessageWithin is codeAndMessage for one of the many entries of a response, whose messages share a budget.
func (r *Refusal) codeAndMessageWithin(messages *errortext.Budget) (int16, *string) {
	code, message := r.codeAndMessage()
	return code, messages.Keep(message)
}

// refuse returns a Refusal with an error code of Kafka and a formatted message. The message stays short enough for a
// response, whatever it quotes from the request.
func refuse(err *kerr.Error, format string, args ...any) *Refusal {
	return &Refusal{Err: err, Message: errortext.Format(format, args...)}
}

// refusalIn returns the refusal in those two fields of a response, or nil for a success. A response with many refusals can lack
// the later messages.
func refusalIn(code int16, message *string) *Refusal {
	err := kerr.TypedErrorForCode(code)
	switch {
	case err == nil:
		return nil
	case message == nil:
		return &Refusal{Err: err, Message: err.Description}
	}
	return &Refusal{Err: err, Message: *message}
}

// unknownTopic refuses a request for a topic that does not exist.
func unknownTopic(name string) *Refusal {
	return refuse(kerr.UnknownTopicOrPartition, "Topic %s does not exist; check the name.", configs.Quote(name))
}

// unknownTopicID refuses a topic id that does not exist.
func unknownTopicID(id records.UUID) *Refusal {
	return refuse(kerr.UnknownTopicID, "No topic has id %v; check the id.", id)
}

// unknownPartition refuses a partition id that the topic does not have.
func unknownPartition(t *image.Topic, id int32) *Refusal {
	return refuse(kerr.UnknownTopicOrPartition, "Topic %q has no partition %d; use 0 to %d.",
		t.Name, id, t.NumPartitions()-1)
}

// noActiveReplica refuses an assignment that gives a new partition no leader.
func noActiveReplica(partition int32, brokers []int32) *Refusal {
	return refuse(kerr.InvalidReplicaAssignment,
		"Partition %d would have no leader, because all of the brokers %v are fenced or shutting down; include an active broker.",
		partition, brokers)
}

// repeated refuses an item, such as a topic, that a request contains more than once.
func repeated(item string) *Refusal {
	return refuse(kerr.InvalidRequest, "The request contains this %s more than once; send it once.", item)
}

// allowed reports whether the caller has a permission.
func (v *View) allowed(op access.Operation, on access.Resource) bool {
	describes := op == access.Describe || op == access.DescribeConfigs
	return v.assumesChangesAllowed && !describes || v.Settings.Authorizer.Allowed(v.Image, v.Caller, op, on)
}

// allowedOnAllTopics reports whether a permission on the cluster lets the caller do an operation on every topic.
func (v *View) allowedOnAllTopics(op access.Operation) bool {
	return v.Settings.Authorizer.DecideForAllTopics(v.Image, v.Caller, op).Allowed
}

// seesTopic reports whether a message may name a topic that the caller has not named itself.
func (v *View) seesTopic(name string) bool { return v.allowed(access.Describe, access.Topic(name)) }

// needs returns nil if the caller has a permission, and otherwise the refusal. It also records the first permission that
// the caller lacks in v.Denied, for the log.
func (v *View) needs(op access.Operation, on access.Resource) *Refusal {
	if v.allowed(op, on) {
		return nil
	}

	denial := access.Denial{Operation: op, Resource: on}
	isFirst := v.Denied == access.Denial{}
	if isFirst {
		v.Denied = denial
	}
	return Denied(denial)
}

// Denied returns the refusal for a denial. Its message only repeats the request, so it never
// reveals whether the resource exists.
func Denied(d access.Denial) *Refusal {
	return refuse(d.Err(), "You need the permission %s on %s; ask an administrator for an ACL.", d.Operation, d.Resource)
}
