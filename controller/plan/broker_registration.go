package plan

// This file registers and unregisters brokers (KIP-631), as Kafka's ClusterControlManager does. One process of a broker
// is an incarnation, and has a random id. Its registration gives it a broker epoch, which it names in later requests.
// broker_registration_checks.go has the reasons for which a registration is refused.
//
// A broker that goes, or whose process is replaced, leaves the sets of in-sync replicas (ISR). It may stay among the
// eligible leader replicas (ELR, KIP-966), which are outside the ISR, but still have every acknowledged record.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
)

// currentBroker returns the registered broker, or a refusal if epoch is not its current epoch.
// Unknown brokers get the same error code as from Apache Kafka: in both cases the sender must
// register.
func (v *View) currentBroker(id int32, epoch int64) (*image.Broker, *Refusal) {
	b, registered := v.Image.Broker(id)
	if !registered {
		return nil, refuse(kerr.StaleBrokerEpoch, "Broker %d is not registered; register it first.", id)
	}
	if b.Epoch != epoch {
		return nil, refuse(kerr.StaleBrokerEpoch,
			"Broker %d has epoch %d, not %d; the broker must register again to get the current epoch.", id, b.Epoch, epoch)
	}
	return b, nil
}

// RegisterBroker (v0–4) registers a broker process and assigns its epoch.
//
// The epoch is the offset of the operation's first record. The same process may register again and
// keeps its epoch and state. Another process must wait until the session of the previous one ends.
// It need not wait if the previous process is fenced and stopped cleanly, or if that has crashed,
// could be fenced early, and the new one has its log directories.
//
// A new process first leaves the ISRs that its predecessor was in. After an unclean stop (v3,
// KIP-966) it leaves the ELRs too. If the broker has many partitions, the plan takes several
// steps, and the last one registers the process.
func RegisterBroker(v *View, req *kmsg.BrokerRegistrationRequest) Result {
	return registerBroker(v, req, image.Place{})
}

// registerBroker plans one step of RegisterBroker. Its search for the broker's partitions begins at from.
func registerBroker(v *View, req *kmsg.BrokerRegistrationRequest, from image.Place) Result {
	resp := req.ResponseKind().(*kmsg.BrokerRegistrationResponse)
	old, known := v.Image.Broker(req.BrokerID)
	if refusal := v.checkRegistration(req, old); refusal != nil {
		resp.ErrorCode = refusal.Err.Code
		return Result{Response: resp, Refusal: refusal}
	}

	registration := v.registrationRecord(req)
	if known && isSameIncarnation(req, old) {
		registration.BrokerEpoch = old.Epoch
		registration.Fenced = old.Fenced
		registration.InControlledShutdown = old.InControlledShutdown
		resp.BrokerEpoch = old.Epoch
		return Result{Response: resp, Records: []records.Record{registration}}
	}

	if refusal := v.checkReviewed(req.BrokerID); refusal != nil {
		resp.ErrorCode = refusal.Err.Code
		return Result{Response: resp, Refusal: refusal}
	}

	// This is a new process. Partitions can name even a broker that is not registered, so they are searched in any case.
	clean := false
	var session *SessionChange
	if known {
		clean = stoppedCleanly(req, old)
		session = endSession(old)
		v = v.afterCrash(old)
	}
	recs, next := v.removeIncarnation(req.BrokerID, clean, from)
	suspension := v.suspendCordon(old, registration.LogDirs)
	if next == nil && len(recs)+len(suspension) >= maxRecords {
		next = &from // There is no room for the suspension and the registration, so they take one more step.
	}
	if next != nil {
		rest := func(v *View) Result { return registerBroker(v, req, *next) }
		return Result{Records: recs, Rest: rest}
	}

	// The suspension comes first, because a broker starts as soon as it has read its registration.
	recs = append(recs, suspension...)
	resp.BrokerEpoch = registration.BrokerEpoch
	return Result{Response: resp, Records: append(recs, registration), Session: session}
}

// registrationRecord returns the record that registers a new process. It starts fenced, until a heartbeat shows that
// it has caught up.
func (v *View) registrationRecord(req *kmsg.BrokerRegistrationRequest) *records.RegisterBroker {
	registration := &records.RegisterBroker{
		BrokerID:      req.BrokerID,
		IncarnationID: req.IncarnationID,
		BrokerEpoch:   v.NextOffset,
		EndPoints:     brokerEndPoints(req),
		Features:      brokerFeatures(req),
		Rack:          req.Rack,
		Fenced:        true,
	}
	if v.level().HasDirectories() {
		registration.LogDirs = uuids(req.LogDirs)
	}
	return registration
}

// brokerFeatures returns the supported features of a request as a record has them.
func brokerFeatures(req *kmsg.BrokerRegistrationRequest) []records.FeatureRange {
	var features []records.FeatureRange
	for _, f := range req.Features {
		features = append(features, records.FeatureRange{Name: f.Name, Min: f.MinSupportedVersion, Max: f.MaxSupportedVersion})
	}
	return features
}

// brokerEndPoints returns the listeners of a request as a record has them.
func brokerEndPoints(req *kmsg.BrokerRegistrationRequest) []records.Endpoint {
	var endPoints []records.Endpoint
	for _, listener := range req.Listeners {
		endPoints = append(endPoints, records.Endpoint{
			Name: listener.Name, Host: listener.Host, Port: listener.Port, SecurityProtocol: listener.SecurityProtocol,
		})
	}
	return endPoints
}

// endSession returns the change that removes the broker's session.
func endSession(b *image.Broker) *SessionChange {
	return &SessionChange{BrokerID: b.ID, Epoch: b.Epoch, End: true}
}

// isSameIncarnation reports whether the request comes from the process that is registered already.
func isSameIncarnation(req *kmsg.BrokerRegistrationRequest, old *image.Broker) bool {
	return old.IncarnationID == records.UUID(req.IncarnationID)
}

// stoppedCleanly reports whether the previous process of the broker has ended cleanly (v3,
// KIP-966). As its last act, a process writes its epoch into its log directories. The next process
// reads it there.
func stoppedCleanly(req *kmsg.BrokerRegistrationRequest, old *image.Broker) bool {
	return req.Version >= 3 && req.PreviousBrokerEpoch == old.Epoch
}

// removeIncarnation returns the records that take the previous process of a broker out of the ISRs. Unless that process
// has stopped cleanly, it may have lost records, and so it leaves the ELRs too (elr_lastknown.go). Without ELR, it is
// marked if it has to stay in an ISR (elr_recentisr.go).
//
// The search for partitions begins at from. next is the place where another step has to continue. It is nil if the
// work is complete, and the operation still has room for the registration.
func (v *View) removeIncarnation(
	broker int32, clean bool, from image.Place,
) (recs []records.Record, next *image.Place) {
	transition := brokerLeaving(broker)
	filter := inSync(broker)
	if v.Image.ELREnabled() && !clean {
		transition = brokerLost(broker)
		filter = inSyncOrEligible(broker)
	}

	recs, next = v.appendTransition(nil, v.stepRecords(), transition, v.partitionsFrom(from, broker, filter))
	if next == nil && !v.Image.ELREnabled() && !clean {
		recs = v.appendCrashMark(recs, broker)
	}
	if next == nil && len(recs) >= maxRecords {
		next = &from // There is no room for the registration, so it takes one more step.
	}
	return recs, next
}

// UnregisterBroker (v0) removes a broker from the cluster.
//
// Other brokers take over its leaderships, and it leaves the ISRs. It stays a replica of its
// partitions and, with ELR, eligible, because the same broker may return. The plan is one operation
// of up to 200,000 records, because no client repeats the request for the rest.
func UnregisterBroker(v *View, req *kmsg.UnregisterBrokerRequest) Result {
	resp := req.ResponseKind().(*kmsg.UnregisterBrokerResponse)
	refused := func(refusal *Refusal) Result {
		resp.ErrorCode, resp.ErrorMessage = refusal.codeAndMessage()
		return Result{Response: resp, Refusal: refusal}
	}

	b, registered := v.Image.Broker(req.BrokerID)
	if !registered {
		// The message is the same as Apache's.
		return refused(refuse(kerr.BrokerIDNotRegistered, "Broker ID %d is not currently registered", req.BrokerID))
	}

	limit := v.atomicLimit()
	partitions := v.partitionsOf(b.ID, inSyncOrEligible(b.ID))
	recs, next := v.appendTransition(nil, limit, brokerLeaving(b.ID), partitions)
	fits := next == nil && len(recs) < limit // The broker's own record needs room too.
	if !fits {
		return refused(refuse(kerr.PolicyViolation,
			"Broker %d is in the ISR of more partitions than one metadata operation may change; "+
				"stop the broker, wait until it is fenced, then unregister it.", b.ID))
	}

	recs = append(recs, stored.ForgetShutdownDelay(v.Image, b.ID)...)
	recs = append(recs, &records.UnregisterBroker{BrokerID: b.ID, BrokerEpoch: b.Epoch})
	resp.ErrorMessage = new(string) // Apache Kafka answers with an empty message. Other responses have null here.
	return Result{Response: resp, Records: recs, Session: endSession(b)}
}

// uuids converts ids from their type in kmsg. The result is never nil.
func uuids(list [][16]byte) []records.UUID {
	converted := make([]records.UUID, len(list))
	for i, id := range list {
		converted[i] = id
	}
	return converted
}
