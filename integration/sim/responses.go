package sim

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// This file checks responses. A response must have been true in a committed state between its
// request and itself. It must not describe an uncommitted change, an abandoned change or an older
// state. NOT_CONTROLLER claims nothing.

// condition is a claim about a committed state.
type condition func(s state) bool

// checkResponse checks the response to a call.
func (o *oracle) checkResponse(k *call, resp kmsg.Response) {
	switch k.request.(type) {
	case *kmsg.AlterPartitionRequest, *kmsg.AssignReplicasToDirsRequest:
		if k.conn.history < o.w.replaced {
			return // the checks take the partitions of a request for committed ones
		}
	}
	switch req := k.request.(type) {
	case *kmsg.CreateTopicsRequest:
		o.checkCreateTopics(k, req, resp.(*kmsg.CreateTopicsResponse))
	case *kmsg.CreatePartitionsRequest:
		o.checkCreatePartitions(k, req, resp.(*kmsg.CreatePartitionsResponse))
	case *kmsg.DeleteTopicsRequest:
		o.checkDeleteTopics(k, req, resp.(*kmsg.DeleteTopicsResponse))
	case *kmsg.BrokerRegistrationRequest:
		o.checkRegistration(k, req, resp.(*kmsg.BrokerRegistrationResponse))
	case *kmsg.BrokerHeartbeatRequest:
		o.checkHeartbeat(k, req, resp.(*kmsg.BrokerHeartbeatResponse))
	case *kmsg.UnregisterBrokerRequest:
		o.checkUnregistration(k, req, resp.(*kmsg.UnregisterBrokerResponse))
	case *kmsg.AllocateProducerIDsRequest:
		o.checkProducerIDs(k, req, resp.(*kmsg.AllocateProducerIDsResponse))
	case *kmsg.AlterPartitionRequest:
		o.checkAlterPartition(k, req, resp.(*kmsg.AlterPartitionResponse))
	case *kmsg.AssignReplicasToDirsRequest:
		o.checkDirectories(k, req, resp.(*kmsg.AssignReplicasToDirsResponse))
	case *kmsg.AlterPartitionAssignmentsRequest:
		o.checkReassignment(k, req, resp.(*kmsg.AlterPartitionAssignmentsResponse))
	case *kmsg.ElectLeadersRequest:
		o.checkElectLeaders(k, req, resp.(*kmsg.ElectLeadersResponse))
	case *kmsg.IncrementalAlterConfigsRequest:
		o.checkConfigs(k, resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
	case *kmsg.AlterConfigsRequest:
		o.checkConfigs(k, resp.(*kmsg.AlterConfigsResponse).Resources[0].ErrorCode)
	default:
		panic(fmt.Sprintf("model: no check for %T", req))
	}
}

// wasTrue reports whether the condition held in a state since the request was sent.
func (o *oracle) wasTrue(k *call, c condition) bool {
	return slices.ContainsFunc(o.statesSince(k.firstState), c)
}

// checkDone checks that an acknowledged change was committed. text is the condition in words.
func (o *oracle) checkDone(k *call, text string, c condition) {
	o.require(k, invariant.AcknowledgedSurvives, text, c)
}

// checkClaim checks any other claim of a response, such as the reason of a refusal.
func (o *oracle) checkClaim(k *call, text string, c condition) {
	o.require(k, invariant.AnswersAreTrue, text, c)
}

func (o *oracle) require(k *call, broken invariant.Invariant, text string, c condition) {
	if !o.wasTrue(k, c) {
		violate(broken, "node %d answers %v with %s; expected at an offset from %d to %d: %s", k.node.id, k,
			describeResponse(k.response), o.statesSince(k.firstState)[0].EndOffset(), o.head.EndOffset(), text)
	}
}

// unexpectedError ends the run. No request of the simulation can cause this error.
func (o *oracle) unexpectedError(k *call, code int16) {
	violate(invariant.AnswersAreExpected, "node %d answers %v with the unexpected error %d, %v",
		k.node.id, k, code, kerr.ErrorForCode(code))
}

// requireItems ends the run unless a response has one item for each item of the request.
func (o *oracle) requireItems(k *call, got, want int) {
	if got != want {
		violate(invariant.AnswersAreTrue, "node %d answers %v with %d items, expected %d", k.node.id, k, got, want)
	}
}

func topicExists(name string) condition {
	return func(s state) bool { _, ok := s.TopicByName(name); return ok }
}

func not(c condition) condition { return func(s state) bool { return !c(s) } }

func (o *oracle) checkCreateTopics(k *call, req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
	o.requireItems(k, len(resp.Topics), len(req.Topics))
	for _, t := range resp.Topics {
		i := slices.IndexFunc(req.Topics, func(r kmsg.CreateTopicsRequestTopic) bool { return r.Topic == t.Topic })
		asked := &req.Topics[i]
		switch t.ErrorCode {
		case 0:
			if req.ValidateOnly {
				o.checkClaim(k, "the topic can be created", not(topicExists(t.Topic)))
				continue
			}
			o.checkDone(k, "the topic was created", func(s state) bool {
				created, ok := s.TopicByName(t.Topic)
				partitions := max(int(asked.NumPartitions), len(asked.ReplicaAssignment))
				return ok && created.ID == t.TopicID && created.NumPartitions() == partitions
			})
		case kerr.TopicAlreadyExists.Code:
			o.checkClaim(k, "the topic exists", topicExists(t.Topic))
		case kerr.InvalidReplicationFactor.Code:
			o.checkClaim(k, "there are too few brokers", tooFewBrokers(int(asked.ReplicationFactor)))
		case kerr.InvalidReplicaAssignment.Code:
			o.checkClaim(k, "a broker takes no replicas, or none can lead", invalidAssignment(asked))
		case kerr.InvalidConfig.Code:
			if !slices.ContainsFunc(asked.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool {
				return *c.Value == invalidRetention
			}) {
				o.unexpectedError(k, t.ErrorCode)
			}
			o.checkClaim(k, "the config is invalid", not(topicExists(t.Topic)))
		default:
			o.unexpectedError(k, t.ErrorCode)
		}
	}
}

// tooFewBrokers holds if fewer brokers than replicas accept new replicas, or if all of these are
// fenced.
func tooFewBrokers(replicas int) condition {
	return func(s state) bool {
		usable, leaders := 0, 0
		for b := range s.Brokers() {
			if b.InControlledShutdown || cordoned(b) || slices.Contains(drained(s.Image), b.ID) {
				continue
			}
			usable++
			if !b.Fenced {
				leaders++
			}
		}
		return usable < replicas || leaders == 0
	}
}

// invalidAssignment holds if a partition has a broker that takes no replicas, or no active one.
func invalidAssignment(t *kmsg.CreateTopicsRequestTopic) condition {
	return func(s state) bool {
		active := func(id int32) bool { b, _ := s.Broker(id); return b.Active() }
		return slices.ContainsFunc(t.ReplicaAssignment, func(a kmsg.CreateTopicsRequestTopicReplicaAssignment) bool {
			return anyUnassignable(a.Replicas)(s) || !slices.ContainsFunc(a.Replicas, active)
		})
	}
}

// cordoned reports whether all directories of the broker are cordoned.
func cordoned(b *image.Broker) bool {
	return len(b.LogDirs) > 0 && len(without(b.LogDirs, b.CordonedLogDirs)) == 0
}

// anyUnassignable holds if one of the brokers is not registered, is cordoned or is being drained.
func anyUnassignable(brokers []int32) condition {
	return func(s state) bool {
		return slices.ContainsFunc(brokers, func(id int32) bool {
			b, ok := s.Broker(id)
			return !ok || cordoned(b) || slices.Contains(drained(s.Image), id)
		})
	}
}

// anyUnregistered holds if one of the brokers is not registered.
func anyUnregistered(brokers []int32) condition {
	return func(s state) bool {
		return slices.ContainsFunc(brokers, func(id int32) bool { _, ok := s.Broker(id); return !ok })
	}
}

func (o *oracle) checkCreatePartitions(
	k *call, req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse,
) {
	o.requireItems(k, len(resp.Topics), 1)
	name, count := req.Topics[0].Topic, int(req.Topics[0].Count)
	partitions := func(condition func(n int) bool) condition {
		return func(s state) bool { t, ok := s.TopicByName(name); return ok && condition(t.NumPartitions()) }
	}
	switch code := resp.Topics[0].ErrorCode; code {
	case 0:
		o.checkDone(k, "the topic was extended", partitions(func(n int) bool { return n == count }))
	case kerr.InvalidPartitions.Code:
		o.checkClaim(k, "the topic has as many partitions", partitions(func(n int) bool { return n >= count }))
	case kerr.UnknownTopicOrPartition.Code:
		o.checkClaim(k, "the topic does not exist", not(topicExists(name)))
	case kerr.InvalidReplicationFactor.Code:
		o.checkClaim(k, "there are too few brokers", func(s state) bool {
			first, ok := partitionOf(s, name, 0)
			return ok && tooFewBrokers(len(first.Replicas))(s)
		})
	default:
		o.unexpectedError(k, code)
	}
}

func (o *oracle) checkDeleteTopics(k *call, req *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse) {
	o.requireItems(k, len(resp.Topics), max(len(req.Topics), len(req.TopicNames)))
	for i, t := range resp.Topics {
		var name *string
		var id records.UUID
		if req.Version < 6 {
			name = &req.TopicNames[i]
		} else {
			name, id = req.Topics[i].Topic, req.Topics[i].TopicID
		}
		exists := func(s state) bool { _, ok := s.Topic(id); return ok }
		if name != nil {
			exists = topicExists(*name)
		}
		switch t.ErrorCode {
		case 0:
			o.checkDone(k, "the topic was deleted", func(s state) bool {
				return s.removed[t.TopicID] && (name != nil || t.TopicID == id)
			})
		case kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code:
			o.checkClaim(k, "the topic does not exist", not(exists))
		default:
			o.unexpectedError(k, t.ErrorCode)
		}
	}
}

func (o *oracle) checkRegistration(
	k *call, req *kmsg.BrokerRegistrationRequest, resp *kmsg.BrokerRegistrationResponse,
) {
	switch resp.ErrorCode {
	case 0:
		o.checkDone(k, "the broker was registered", func(s state) bool {
			b, ok := s.Broker(req.BrokerID)
			return ok && b.Epoch == resp.BrokerEpoch && b.IncarnationID == req.IncarnationID
		})
	case kerr.DuplicateBrokerRegistration.Code:
		o.checkClaim(k, "another process has the id", func(s state) bool {
			b, ok := s.Broker(req.BrokerID)
			return ok && b.IncarnationID != req.IncarnationID
		})
	case kerr.BrokerNotAvailable.Code:
		o.checkClaim(k, "a restore awaits its review", awaitsReview)
	default:
		o.unexpectedError(k, resp.ErrorCode)
	}
}

func (o *oracle) checkHeartbeat(k *call, req *kmsg.BrokerHeartbeatRequest, resp *kmsg.BrokerHeartbeatResponse) {
	switch resp.ErrorCode {
	case 0:
		o.checkClaim(k, "this was the broker's state", func(s state) bool {
			b, ok := s.Broker(req.BrokerID)
			if !ok || b.Epoch != req.BrokerEpoch {
				return false
			}
			// After a checkpoint, a node knows only an upper bound of the registration's offset.
			caughtUp := req.CurrentMetadataOffset >= b.RegistrationOffset
			return b.Fenced == resp.IsFenced && (!resp.IsCaughtUp || caughtUp)
		})
	case kerr.StaleBrokerEpoch.Code:
		o.checkClaim(k, "the broker epoch is stale", staleEpoch(req.BrokerID, req.BrokerEpoch))
	default:
		o.unexpectedError(k, resp.ErrorCode)
	}
}

// staleEpoch holds if the broker is not registered with this epoch.
func staleEpoch(broker int32, epoch int64) condition {
	return func(s state) bool { b, ok := s.Broker(broker); return !ok || b.Epoch != epoch }
}

func (o *oracle) checkUnregistration(
	k *call, req *kmsg.UnregisterBrokerRequest, resp *kmsg.UnregisterBrokerResponse,
) {
	unregistered := anyUnregistered([]int32{req.BrokerID})
	switch resp.ErrorCode {
	case 0:
		o.checkDone(k, "the broker was unregistered", unregistered)
	case kerr.BrokerIDNotRegistered.Code:
		o.checkClaim(k, "the broker is not registered", unregistered)
	default:
		o.unexpectedError(k, resp.ErrorCode)
	}
}

func (o *oracle) checkProducerIDs(
	k *call, req *kmsg.AllocateProducerIDsRequest, resp *kmsg.AllocateProducerIDsResponse,
) {
	switch resp.ErrorCode {
	case 0:
		first, count := resp.ProducerIDStart, int64(resp.ProducerIDLen)
		for other, n := range o.blocks {
			if first < other+n && other < first+count {
				violate(invariant.ProducerIDBlocksNeverOverlap,
					"node %d gives %d ids from %d to broker %d, and %d from %d were already allocated",
					k.node.id, count, first, req.BrokerID, n, other)
			}
		}
		o.blocks[first] = count
		o.checkDone(k, "the block was allocated", func(s state) bool {
			return s.NextProducerID() == first+count
		})
	case kerr.StaleBrokerEpoch.Code:
		o.checkClaim(k, "the broker epoch is stale", staleEpoch(req.BrokerID, req.BrokerEpoch))
	default:
		o.unexpectedError(k, resp.ErrorCode)
	}
}

func (o *oracle) checkConfigs(k *call, code int16) {
	c, _ := configChangeOf(k.request)
	exists := func(s state) bool {
		if c.kind == image.ConfigTopic {
			return topicExists(c.name)(s)
		}
		id, err := strconv.Atoi(c.name)
		_, ok := s.Broker(int32(id))
		return err != nil || ok // the name is empty for all brokers
	}
	invalid := func(s state) bool { return c.invalid(s.Image) }
	switch {
	case code == 0 && c.validateOnly:
		o.checkClaim(k, "the configs are valid", func(s state) bool { return exists(s) && !invalid(s) })
	case code == 0:
		o.checkDone(k, "the configs were set", func(s state) bool {
			return exists(s) && c.inEffect(s.Image)
		})
	case code == kerr.InvalidConfig.Code:
		o.checkClaim(k, "the configs are invalid", invalid)
	case code == kerr.UnknownTopicOrPartition.Code && c.kind == image.ConfigTopic,
		code == kerr.BrokerIDNotRegistered.Code && c.kind == image.ConfigBroker:
		o.checkClaim(k, "the topic or broker does not exist", not(exists))
	default:
		o.unexpectedError(k, code)
	}
}
