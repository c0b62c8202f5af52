package refusals

// This file looks at the responses that brokers get, and counts the refusals that will not end by themselves.

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/controller/report"
	"yakt/httpapi/health"
	"yakt/wire"
	"yakt/wire/reply"
)

// noEpoch stands for the broker epoch of a request that names none.
const noEpoch = -1

// internalTopics has the topics that brokers create for themselves when they first need them.
var internalTopics = append(image.InternalTopics(), image.RemoteLogTopic)

// requestKey names one kind of request of one process. The epoch tells two processes with the same id apart.
type requestKey struct {
	broker int32
	epoch  int64
	host   string
	api    kmsg.Key
}

// Watch returns a handler that passes each request to next, and shows the responses for brokers to the Recorder.
func (r *Recorder) Watch(next wire.Handler) wire.Handler { return watcher{Handler: next, recorder: r} }

// watcher is the handler that Watch returns.
type watcher struct {
	wire.Handler
	recorder *Recorder
}

// Begin implements wire.Handler.
func (w watcher) Begin(
	ctx context.Context, from wire.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	nextFinish, ready := w.Handler.Begin(ctx, from, req)
	switch req := req.(type) {
	case *kmsg.FetchRequest:
		return w.recorder.watchFetch(from, nextFinish), ready
	case *kmsg.BrokerRegistrationRequest:
		w.recorder.recordArrival(req.BrokerID)
	case *kmsg.BrokerHeartbeatRequest:
		w.recorder.recordArrival(req.BrokerID)
	case *kmsg.ControllerRegistrationRequest:
		w.recorder.recordArrival(req.ControllerID)
	}

	id, epoch := w.recorder.senderOf(from, req)
	if id < 0 {
		return nextFinish, ready
	}

	key := requestKey{broker: id, epoch: epoch, host: from.Host, api: kmsg.Key(req.Key())}
	return w.recorder.watchResponse(from, key, nextFinish), ready
}

// senderOf returns the broker that has sent a request, and the epoch that it names. It returns noBroker for the
// requests of clients, and for those whose refusals the controller lists itself.
func (r *Recorder) senderOf(from wire.Caller, req kmsg.Request) (id int32, epoch int64) {
	if id, epoch, named := query.BrokerEpochOf(req); named {
		return id, epoch
	}
	switch req.(type) {
	case *kmsg.EnvelopeRequest, *kmsg.CreateTopicsRequest:
		return r.registeredBroker(from.ClientID), noEpoch // A broker's client id is its node id.
	}
	return noBroker, noEpoch
}

// watchResponse wraps the function that returns the response for a broker.
func (r *Recorder) watchResponse(
	from wire.Caller, key requestKey, finish func() (kmsg.Response, error),
) func() (kmsg.Response, error) {
	return func() (kmsg.Response, error) {
		resp, err := finish()
		r.recordResponse(from, key, resp)
		return resp, err
	}
}

// recordResponse takes the response to a broker's request, which may be nil.
func (r *Recorder) recordResponse(from wire.Caller, key requestKey, resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.BrokerHeartbeatResponse:
		r.recordErrorCode(from, key, resp.ErrorCode)
		if resp.ErrorCode == 0 {
			r.recordHeartbeat(from, key.broker, key.epoch)
		}
	case *kmsg.AlterPartitionResponse:
		r.recordErrorCode(from, key, resp.ErrorCode)
	case *kmsg.AllocateProducerIDsResponse:
		r.recordErrorCode(from, key, resp.ErrorCode)
	case *kmsg.AssignReplicasToDirsResponse:
		r.recordErrorCode(from, key, resp.ErrorCode)
	case *kmsg.EnvelopeResponse:
		r.recordErrorCode(from, key, resp.ErrorCode)
	case *kmsg.CreateTopicsResponse:
		for _, topic := range firstTopics(resp) {
			r.recordTopic(key.broker, topic)
		}
	case *reply.Forwarded:
		r.recordErrorCode(from, key, 0)
		r.recordForwarded(key.broker, resp.Inner)
	}
}

// recordErrorCode counts the refusal of a whole request. A success ends the refusals of that kind of request.
func (r *Recorder) recordErrorCode(from wire.Caller, key requestKey, code int16) {
	if code == 0 {
		r.endRefusals(key)
		return
	}
	refused := r.explain(from, key, code)
	if refused.reason == "" {
		return
	}
	refused.offset = r.image().EndOffset()

	r.mu.Lock()
	shouldLog := r.requests.add(key, refused)
	r.mu.Unlock()

	if shouldLog {
		r.logger.Warn("broker refused", "broker", key.broker, "host", key.host, "err", refused.reason)
	}
}

// endRefusals forgets the refusals of the kind of request that has just succeeded.
func (r *Recorder) endRefusals(key requestKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.requests.byKey, key)
}

// explain returns the reason for an error code, with what to do about it. The reason is empty for errors that pass, or that
// another check reports.
func (r *Recorder) explain(from wire.Caller, key requestKey, code int16) refusal {
	_, registered := r.image().Broker(key.broker)
	switch {
	case code == kerr.ClusterAuthorizationFailed.Code && registered:
		return refusal{reason: fmt.Sprintf("CLUSTER_AUTHORIZATION_FAILED: %.200s may not send %s; allow it ClusterAction on the cluster, "+
			"or add it to super.users.", from.Principal, key.api.Name())}
	case code == kerr.PrincipalDeserializationFailure.Code:
		return refusal{reason: "PRINCIPAL_DESERIALIZATION_FAILURE: The broker forwards client requests with a principal in an unknown " +
			"format; its principal.builder.class must serialize principals as DefaultKafkaPrincipalBuilder does."}
	case code == kerr.StaleBrokerEpoch.Code && key.api == kmsg.BrokerHeartbeat:
		return r.explainStaleHeartbeat(key)
	}
	return refusal{}
}

// explainStaleHeartbeat is explain for a process that is not the registered one. A process never registers a second time.
func (r *Recorder) explainStaleHeartbeat(key requestKey) refusal {
	b, registered := r.image().Broker(key.broker)
	isReplaced := registered && key.epoch < b.Epoch

	// A restore can also bring back the registration of a process that is long gone, and has a higher epoch. It is then fenced.
	if r.followsLog(key.broker, key.host) && (!isReplaced || b.Fenced) {
		return refusal{needsRestart: true, reason: "STALE_BROKER_EPOCH: The metadata lacks the registration of its process, as after " +
			"a restore or an unregistration. It has no newer metadata, and only a restart registers it again."}
	}
	if isReplaced {
		return refusal{reason: fmt.Sprintf("STALE_BROKER_EPOCH: Its heartbeats have epoch %d, but another process has registered this id "+
			"with epoch %d; stop the duplicate process, and restart the real broker if it is fenced.", key.epoch, b.Epoch)}
	}
	return refusal{reason: "STALE_BROKER_EPOCH: Its registration is gone, and it does not follow the metadata log yet. Until it does, " +
		"keep it running, because it may have the last copy of lost metadata; see docs/recover/disasters.md."}
}

// RefusedBrokers returns the brokers whose requests this node keeps refusing, unless their id has registered since.
// It leaves out the waiting brokers, which know lost records: a restart is the wrong remedy for those.
func (r *Recorder) RefusedBrokers(waiting []int32) []report.RefusedBroker {
	r.mu.Lock()
	defer r.mu.Unlock()

	img := r.image()
	var all []report.RefusedBroker
	for _, s := range r.requests.current() {
		b, registered := img.Broker(s.key.broker)
		registeredSince := registered && b.Epoch >= s.latest.offset
		if registeredSince || slices.Contains(waiting, s.key.broker) {
			continue
		}
		all = append(all, report.RefusedBroker{
			ID: s.key.broker, Host: s.key.host, Reason: s.latest.reason, NeedsRestart: s.latest.needsRestart, Time: s.lastAt,
		})
	}
	return all
}

// recordForwarded looks for refused topics in the response to a forwarded request. Automatic topics and that of tiered
// storage are created in that way. A permission that the broker's client lacks is no fault of the cluster.
func (r *Recorder) recordForwarded(broker int32, resp kmsg.Response) {
	created, ok := resp.(*kmsg.CreateTopicsResponse)
	if !ok {
		return
	}
	for _, topic := range firstTopics(created) {
		if topic.ErrorCode != kerr.TopicAuthorizationFailed.Code {
			r.recordTopic(broker, topic)
		}
	}
}

// firstTopics returns as many topics of a response as a list can hold. Each new entry searches its list for room, so a huge
// request would keep taking the lock that heartbeats need.
func firstTopics(resp *kmsg.CreateTopicsResponse) []kmsg.CreateTopicsResponseTopic {
	return resp.Topics[:min(len(resp.Topics), maxEntries)]
}

// recordTopic counts the refusal of an internal topic, and that of any other for its replication factor.
func (r *Recorder) recordTopic(broker int32, topic kmsg.CreateTopicsResponseTopic) {
	isInternal := slices.Contains(internalTopics, topic.Topic)
	if !isInternal && topic.ErrorCode != kerr.InvalidReplicationFactor.Code {
		return
	}
	err := kerr.TypedErrorForCode(topic.ErrorCode)
	switch err {
	case nil, kerr.TopicAlreadyExists, kerr.NotController, kerr.RequestTimedOut, kerr.ThrottlingQuotaExceeded:
		return
	}

	message := err.Description
	if topic.ErrorMessage != nil {
		message = *topic.ErrorMessage
	}
	reason := fmt.Sprintf("%s: %.400s", err.Message, message)

	list := r.unplacedTopics
	if isInternal {
		list = r.topics
	}
	r.mu.Lock()
	shouldLog := list.add(topic.Topic, refusal{reason: reason, broker: broker, offset: r.image().EndOffset()})
	r.mu.Unlock()

	if shouldLog && isInternal {
		r.logger.Warn("internal topic refused", "topic", topic.Topic, "broker", broker, "err", reason)
	}
}

// RefusedTopics returns the internal topics that this node keeps refusing to create.
func (r *Recorder) RefusedTopics() []health.RefusedTopic { return r.describeTopics(r.topics) }

// UnplacedTopics returns the other topics that this node keeps refusing because of their replication factor.
func (r *Recorder) UnplacedTopics() []health.RefusedTopic {
	return r.describeTopics(r.unplacedTopics)
}

func (r *Recorder) describeTopics(list repeats[string]) []health.RefusedTopic {
	r.mu.Lock()
	defer r.mu.Unlock()

	var all []health.RefusedTopic
	for _, s := range list.current() {
		all = append(all, health.RefusedTopic{
			Topic:  s.key,
			Broker: s.latest.broker,
			Reason: s.latest.reason,
			Time:   s.lastAt,
			Offset: s.latest.offset,
		})
	}
	return all
}
