package plan

// Manual operations serve people and scripts over HTTP. Kafka's protocol lacks them: register a broker without a
// process, fence a broker, assign producer ids to a broker. They obey the same rules and write the same records as
// Kafka's requests. The caller needs permission to alter the cluster, or the topic that it changes.
//
// This file has their common response, and the operations that remove a broker or give it producer ids. The others are
// in manual_registration.go, manual_brokerstate.go and manual_topics.go.

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// Operation is the request of a manual operation. The controller can run or preview any value of this type.
type Operation interface {
	// OperationName stands for the operation in logs, and as the author of its records.
	OperationName() string
	// Plan checks the caller's permissions, and decides on the first step.
	Plan(*View) (ManualResponse, Result)
}

// ManualResponse is the response to a manual operation. Each operation sets only the fields that concern it.
type ManualResponse struct {
	// Refusal says why the operation was refused. It is nil after a success.
	Refusal *Refusal
	// Offset is the end offset of the first image that includes the change.
	Offset int64

	// Kafka is the response to the request of Kafka's protocol that the operation has answered.
	Kafka kmsg.Response
	// BrokerEpoch is the epoch of the broker that was registered or changed.
	BrokerEpoch int64
	// TopicID is the id of the topic that was changed.
	TopicID records.UUID
	// PartitionsBefore is the number of its partitions before the change, and ConfigDiffs has its configs that change.
	PartitionsBefore int
	ConfigDiffs      []ConfigDiff
	// Diff is the result of an Apply. It is also set if single objects are refused.
	Diff *Diff
	// PartitionID is the id of the new partition.
	PartitionID int32
	// ProducerIDStart is the first id of the assigned block of producer ids.
	ProducerIDStart int64
	// ProducerIDLength is the number of ids in that block.
	ProducerIDLength int32

	// Rest plans the next step if the changes do not fit into one operation, as [Result.Rest] does.
	Rest func(*View) (ManualResponse, Result)
}

// refuseManual returns the response and the result of a refused manual operation.
func refuseManual(r *Refusal) (ManualResponse, Result) {
	return ManualResponse{Refusal: r}, Result{Refusal: r}
}

// registeredBroker returns the broker with this id, or a refusal.
func (v *View) registeredBroker(broker int32) (*image.Broker, *Refusal) {
	b, registered := v.Image.Broker(broker)
	if !registered {
		return nil, refuse(kerr.BrokerIDNotRegistered, "Broker %d is not registered; check the id.", broker)
	}
	return b, nil
}

// mayBeRunning reports whether a process of the broker may still run: it is not fenced, or its session lasts. A
// manually registered broker has no process.
func (v *View) mayBeRunning(b *image.Broker) bool {
	if b.Manual() {
		return false
	}
	return !b.Fenced || v.Sessions.Alive(b.ID, b.Epoch, v.Now)
}

// ProducerIDAllocation is the operation that assigns producer ids to the broker with this id.
type ProducerIDAllocation int32

// OperationName implements Operation.
func (ProducerIDAllocation) OperationName() string { return "AllocateProducerIDsFor" }

// Plan assigns the next block of producer ids to a broker, as
// [AllocateProducerIDs] does. The caller need not know the broker's epoch.
func (op ProducerIDAllocation) Plan(v *View) (ManualResponse, Result) {
	broker := int32(op)
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}
	b, refusal := v.registeredBroker(broker)
	if refusal != nil {
		return refuseManual(refusal)
	}

	block := kmsg.NewPtrAllocateProducerIDsResponse()
	result := v.assignProducerIDBlock(block, b.ID, b.Epoch)
	resp := ManualResponse{
		Refusal:          result.Refusal,
		BrokerEpoch:      b.Epoch,
		ProducerIDStart:  block.ProducerIDStart,
		ProducerIDLength: block.ProducerIDLen,
	}
	return resp, result
}

// Unregistration is the operation that removes the broker with this id.
type Unregistration int32

// OperationName implements Operation.
func (Unregistration) OperationName() string { return "UnregisterManually" }

// Plan removes a broker from the cluster, as [UnregisterBroker] does. If the changes
// do not fit into one operation, it fences the broker first.
func (op Unregistration) Plan(v *View) (ManualResponse, Result) {
	broker := int32(op)
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}

	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = broker
	result := UnregisterBroker(v, req)

	// Unlike an unregistration, fencing can take the broker out of its partitions in steps. Write one, and try again.
	tooManyPartitions := result.Refusal != nil && result.Refusal.Err == kerr.PolicyViolation
	b, registered := v.Image.Broker(broker)
	if tooManyPartitions && registered && !b.Fenced {
		recs, _ := v.inLongSteps().fence(b, image.Place{})
		rest := op.Plan
		return ManualResponse{Rest: rest}, Result{Records: recs}
	}
	return ManualResponse{Refusal: result.Refusal}, result
}

// Retirement is the operation that retires the broker with this id.
type Retirement int32

// OperationName implements Operation.
func (Retirement) OperationName() string { return "UnregisterManually" }

// Plan is that of an [Unregistration] for a broker that the cluster can do without. Its process
// must have ended, and each of its partitions needs another replica that is in sync and serves.
// Without one, even a replica that is out of sync may be the best copy that is left.
func (op Retirement) Plan(v *View) (ManualResponse, Result) {
	broker := int32(op)
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}
	if refusal := v.checkRetirement(broker); refusal != nil {
		return refuseManual(refusal)
	}
	return Unregistration(broker).Plan(v)
}

// checkRetirement refuses to retire a broker that is unknown, may still run, or may have the only good copy of a
// partition.
func (v *View) checkRetirement(broker int32) *Refusal {
	b, refusal := v.registeredBroker(broker)
	if refusal != nil {
		if v.isController(broker) {
			return refuse(refusal.Err, "Node %d is a controller; remove it with `yakt quorum remove %[1]d`.", broker)
		}
		return refusal
	}

	if v.mayBeRunning(b) {
		advice := "stop it"
		replicas, _ := v.Image.NumReplicas(b.ID)
		if replicas > 0 {
			advice = fmt.Sprintf("empty it with `yakt drain %d --yes --wait`, stop it", b.ID)
		}
		return refuse(kerr.PolicyViolation, "Broker %d is running, or its session has not ended yet; "+
			"%s, and unregister it once it has sent no heartbeat for %v.", b.ID, advice, v.Settings.SessionTimeout)
	}

	return v.checkOtherCopies(b.ID)
}

// checkOtherCopies refuses if a partition of the broker has no other in-sync replica that serves. Being in sync is not
// enough, because a dead broker stays among the in-sync replicas until it is fenced.
func (v *View) checkOtherCopies(broker int32) *Refusal {
	if replicas, _ := v.Image.NumReplicas(broker); replicas == 0 {
		return nil // That is usual after a drain, and spares the writer a scan of all partitions.
	}

	serving := map[int32]bool{}
	for b := range v.Image.Brokers() {
		serving[b.ID] = b.ID != broker && b.Active() && v.doubtWeight(b.ID) == 0
	}

	// The message names one endangered partition, if the caller may know of any. Otherwise its commands have a
	// placeholder for the topic.
	endangered := 0
	example := ""
	exampleTopic := "TOPIC"
	v.Image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		isOtherCopy := func(other int32) bool { return serving[other] && !v.mayBeOnFailedDisk(p, other) }
		if !slices.Contains(p.Replicas, broker) || slices.ContainsFunc(p.ISR, isOtherCopy) {
			return true
		}
		endangered++
		if example == "" && v.seesTopic(t.Name) {
			example = fmt.Sprintf(", such as %s-%d", t.Name, id)
			exampleTopic = t.Name
		}
		return true
	})
	if endangered == 0 {
		return nil
	}

	whyCommand := shell.Command("why", []string{exampleTopic})
	electCommand := shell.Command("elect", []string{exampleTopic}, "--unclean")
	return refuse(kerr.PolicyViolation, "Broker %d may have the only good copy of %s%s: no other replica is in sync and healthy. "+
		"Start the brokers that `%s` lists, then move the partitions with `yakt drain %[1]d --yes`. "+
		"If the data is permanently lost, run `%[5]s` to see what an unclean election loses, "+
		"and add --yes to accept that; or delete the topic.",
		broker, printed.Amount(endangered, "partition"), example, whyCommand, electCommand)
}

// The next part lets an operator end the suspension of the controller's queries to a broker
// (docs/design/broker-liveness.md#one-gate-for-all-queries-to-a-broker).

// QueryResumption is the operation that resumes the queries to the broker with this id.
type QueryResumption int32

// OperationName implements Operation.
func (QueryResumption) OperationName() string { return "ResumeQueries" }

// Plan clears the mark that suspends the queries to a broker. Without a mark, it succeeds and changes nothing.
func (op QueryResumption) Plan(v *View) (ManualResponse, Result) {
	broker := int32(op)
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}
	b, refusal := v.registeredBroker(broker)
	if refusal != nil {
		return refuseManual(refusal)
	}
	if epoch, suspended := stored.Suspensions.Of(broker).Get(v.Image); !suspended || epoch != b.Epoch {
		return ManualResponse{}, Result{}
	}
	return ManualResponse{}, Result{Records: []records.Record{stored.Suspensions.Of(broker).Delete()}}
}
