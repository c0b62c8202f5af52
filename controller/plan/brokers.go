package plan

import (
	"cmp"
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
)

// Limits of a registration. A string must fit the length field of a record. The whole registration
// must stay far below the size of a batch.
const (
	maxStringBytes       = 32767
	maxRegistrationBytes = 1 << 20
	maxSecurityProtocol  = 3 // SASL_SSL
)

// currentBroker returns the registered broker, or a refusal if epoch is not its current epoch.
// Unknown brokers get the same error code as from Apache Kafka: in both cases the sender must
// register.
func (v *View) currentBroker(id int32, epoch int64) (*image.Broker, *Refusal) {
	b, ok := v.Image.Broker(id)
	if !ok {
		return nil, refuse(kerr.StaleBrokerEpoch, "Broker %d is not registered; register it first.", id)
	}
	if b.Epoch != epoch {
		return nil, refuse(kerr.StaleBrokerEpoch,
			"Broker %d has epoch %d, not %d; register again to get the current epoch.", id, b.Epoch, epoch)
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
// KIP-966) it leaves the ELRs too. If that takes more than 10,000 records, the plan takes several
// steps, and the last one registers the process.
func RegisterBroker(v *View, req *kmsg.BrokerRegistrationRequest) Result {
	return registerBroker(v, req, image.Place{})
}

// registerBroker plans a step of RegisterBroker. Its search for partitions begins at from.
func registerBroker(v *View, req *kmsg.BrokerRegistrationRequest, from image.Place) Result {
	resp := req.ResponseKind().(*kmsg.BrokerRegistrationResponse)
	old, known := v.Image.Broker(req.BrokerID)
	if err := v.checkRegistration(req, old); err != nil {
		resp.ErrorCode = err.Err.Code
		return Result{Response: resp, Refusal: err}
	}

	reg := v.registrationRecord(req)
	var recs []records.Record
	var session *SessionChange
	if known && old.IncarnationID == records.UUID(req.IncarnationID) {
		reg.BrokerEpoch = old.Epoch
		reg.Fenced = old.Fenced
		reg.InControlledShutdown = old.InControlledShutdown
	} else {
		clean := known && stoppedCleanly(req, old)
		if known {
			v, session = v.afterCrash(old), endSession(old)
		}
		var left *image.Place
		if recs, left = v.removeIncarnation(req.BrokerID, clean, from); left != nil {
			return Result{Records: recs, Rest: func(v *View) Result { return registerBroker(v, req, *left) }}
		}
	}
	resp.BrokerEpoch = reg.BrokerEpoch
	return Result{Response: resp, Records: append(recs, reg), Session: session}
}

// registrationRecord returns the record that registers a new process, fenced.
func (v *View) registrationRecord(req *kmsg.BrokerRegistrationRequest) *records.RegisterBroker {
	reg := &records.RegisterBroker{
		BrokerID:      req.BrokerID,
		IncarnationID: req.IncarnationID,
		BrokerEpoch:   v.NextOffset,
		EndPoints:     brokerEndPoints(req),
		Rack:          req.Rack,
		Fenced:        true,
	}
	for _, f := range req.Features {
		reg.Features = append(reg.Features, records.FeatureRange{
			Name: f.Name, Min: f.MinSupportedVersion, Max: f.MaxSupportedVersion,
		})
	}
	if v.level().HasDirectories() {
		reg.LogDirs = uuids(req.LogDirs)
	}
	return reg
}

// endSession returns the change that removes the broker's session.
func endSession(b *image.Broker) *SessionChange {
	return &SessionChange{BrokerID: b.ID, Epoch: b.Epoch, End: true}
}

// stoppedCleanly reports whether the previous process of the broker has ended cleanly (v3,
// KIP-966). As its last act, a process writes its epoch into its log directories. The next process
// reads it there.
func stoppedCleanly(req *kmsg.BrokerRegistrationRequest, old *image.Broker) bool {
	return req.Version >= 3 && req.PreviousBrokerEpoch == old.Epoch
}

// removeIncarnation removes the previous process of a broker from ISRs and, if need be, ELRs. left
// is the place to continue, or nil if that is complete and leaves room for the registration.
func (v *View) removeIncarnation(
	broker int32, clean bool, from image.Place,
) (recs []records.Record, left *image.Place) {
	moving := brokerLeaving(broker)
	which := inSync(broker)
	if v.Image.ELREnabled() && !clean {
		moving = brokerLost(broker)
		which = inSyncOrEligible(broker)
	}
	recs, left = v.appendTransition(nil, maxRecords, moving, v.partitionsFrom(from, broker, which))
	if len(recs) == maxRecords {
		left = cmp.Or(left, &from)
	}
	return recs, left
}

// checkRegistration refuses an invalid registration. old is the present registration or nil.
func (v *View) checkRegistration(req *kmsg.BrokerRegistrationRequest, old *image.Broker) *Refusal {
	id := req.BrokerID
	switch {
	case req.ClusterID != v.Settings.ClusterID:
		return refuse(kerr.InconsistentClusterID,
			"This is cluster %s, not %s; connect the broker to its own controllers, or format its log directories "+
				"for this cluster.", v.Settings.ClusterID, req.ClusterID)
	case id < 0:
		return refuse(kerr.InvalidRegistration, "%d is not a broker id; set node.id to 0 or more.", id)
	case v.isController(id):
		return refuse(kerr.InvalidRegistration, "Id %d belongs to a controller; give the broker another node.id.", id)
	case id == goals.BrokerID && goals.Stored(v.Image):
		return errGoalsID
	case old != nil && v.blocksRegistration(old, req):
		return refuse(kerr.DuplicateBrokerRegistration,
			"Another process was active as broker %d within the last %v; wait if it has just stopped, "+
				"or give one of them another node.id.", id, v.Settings.SessionTimeout)
	case req.IsMigratingZkBroker:
		return refuse(kerr.BrokerIDNotRegistered,
			"Brokers that use ZooKeeper cannot register here; migrate them with Kafka 3.9 first.")
	}
	if err := v.checkLogDirs(req); err != nil {
		return err
	}
	endPoints := brokerEndPoints(req)
	if err := checkListeners(fmt.Sprintf("broker %d", id), endPoints); err != nil {
		return err
	}
	if err := v.checkFeatures(req); err != nil {
		return err
	}
	size := 16*len(req.LogDirs) + endpointBytes(endPoints)
	for _, f := range req.Features {
		size += len(f.Name) + 16
	}
	switch {
	case req.Rack != nil && !storable(*req.Rack):
		return refuse(kerr.InvalidRegistration,
			"The rack of broker %d is longer than %d bytes or not UTF-8; correct broker.rack.", id, maxStringBytes)
	case size > maxRegistrationBytes:
		return refuse(kerr.InvalidRegistration,
			"The registration of broker %d has more than %d bytes; give it fewer listeners or log directories.",
			id, maxRegistrationBytes)
	}
	return nil
}

// isController reports whether a controller of the quorum has this id.
func (v *View) isController(id int32) bool {
	return v.Settings.ControllerIDs != nil && v.Settings.ControllerIDs(id)
}

// blocksRegistration reports whether the old process keeps its id from the process that sends req.
func (v *View) blocksRegistration(old *image.Broker, req *kmsg.BrokerRegistrationRequest) bool {
	if old.Manual() || old.IncarnationID == records.UUID(req.IncarnationID) {
		return false
	}
	switch {
	case !v.Sessions.Alive(old.ID, old.Epoch, v.Now), old.Fenced && stoppedCleanly(req, old):
		return false
	case v.crashed(old) && hasDirectoriesOf(req, old):
		return !old.Fenced && AwaitedSuccessors(v, old.ID) != nil
	}
	return true
}

// checkLogDirs refuses missing or ambiguous log directories (KIP-858).
func (v *View) checkLogDirs(req *kmsg.BrokerRegistrationRequest) *Refusal {
	if !v.level().HasDirectories() {
		return nil
	}
	if len(req.LogDirs) == 0 {
		return refuse(kerr.InvalidRegistration,
			"Broker %d reports no log directory; use Kafka 3.7 or newer and a working directory.", req.BrokerID)
	}
	return v.checkDirectories(req.BrokerID, uuids(req.LogDirs))
}

// checkDirectories refuses directory ids that are reserved, repeated or in use by another broker.
func (v *View) checkDirectories(broker int32, list []records.UUID) *Refusal {
	dirs := make(map[records.UUID]bool, len(list))
	for _, dir := range list {
		if reservedDirectory(dir) {
			return refuse(kerr.InvalidRegistration,
				"Directory id %v of broker %d is reserved; delete its meta.properties and format it again.",
				dir, broker)
		}
		if dirs[dir] {
			return refuse(kerr.InvalidRegistration,
				"Two directories of broker %d have id %v; format the copied directory again.", broker, dir)
		}
		dirs[dir] = true
	}
	for b := range v.Image.Brokers() {
		if b.ID == broker {
			continue
		}
		for _, dir := range b.LogDirs {
			if dirs[dir] {
				return refuse(kerr.InvalidRegistration,
					"Directory id %v belongs to broker %d; format the directory again, or unregister that broker.",
					dir, b.ID)
			}
		}
	}
	return nil
}

// reservedDirectory reports whether the id has a special meaning. The first hundred ids do.
func reservedDirectory(dir records.UUID) bool {
	return [15]byte(dir[:15]) == [15]byte{} && dir[15] < 100
}

func brokerEndPoints(req *kmsg.BrokerRegistrationRequest) []records.Endpoint {
	var out []records.Endpoint
	for _, l := range req.Listeners {
		out = append(out, records.Endpoint{
			Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol,
		})
	}
	return out
}

// endpointBytes returns the approximate size of the endpoints in a record.
func endpointBytes(endPoints []records.Endpoint) int {
	size := 0
	for _, e := range endPoints {
		size += len(e.Name) + len(e.Host) + 16
	}
	return size
}

// checkListeners refuses listeners that clients cannot use or that do not fit a record. node names
// their owner, such as "broker 1". Apache Kafka 4.3.0 accepts some of them and fails on reading
// them.
func checkListeners(node string, listeners []records.Endpoint) *Refusal {
	names := make(map[string]bool, len(listeners))
	for _, l := range listeners {
		switch {
		case l.Name == "" || !storable(l.Name):
			return refuse(kerr.InvalidRegistration,
				"A listener of %s has no valid name; correct advertised.listeners.", node)
		case names[l.Name]:
			return refuse(kerr.InvalidRegistration,
				"Two listeners of %s are named %s; correct advertised.listeners.", node, l.Name)
		case l.Host == "" || !storable(l.Host):
			return refuse(kerr.InvalidRegistration,
				"Listener %s of %s has no valid host; set it in advertised.listeners.", l.Name, node)
		case l.Port == 0:
			return refuse(kerr.InvalidRegistration,
				"Listener %s of %s has port 0; set the port that clients use in advertised.listeners.", l.Name, node)
		case l.SecurityProtocol < 0 || l.SecurityProtocol > maxSecurityProtocol:
			return refuse(kerr.InvalidRegistration,
				"Listener %s of %s has the unknown security protocol %d; correct listener.security.protocol.map.",
				l.Name, node, l.SecurityProtocol)
		}
		names[l.Name] = true
	}
	return nil
}

// checkFeatures refuses a broker that does not support the cluster's finalized features (KIP-584).
func (v *View) checkFeatures(req *kmsg.BrokerRegistrationRequest) *Refusal {
	check := func(name string, low, high int16) *Refusal {
		level := v.featureLevel(name)
		if low <= level && level <= high {
			return nil
		}
		return refuse(kerr.UnsupportedVersion,
			"The cluster uses %s at level %d, but broker %d supports only %d to %d; use another Kafka release.",
			name, level, req.BrokerID, low, high)
	}
	named := make(map[string]bool, len(req.Features))
	for _, f := range req.Features {
		if err := check(f.Name, f.MinSupportedVersion, f.MaxSupportedVersion); err != nil {
			return err
		}
		if named[f.Name] || !storable(f.Name) {
			return refuse(kerr.InvalidRegistration, invalidFeatureName, fmt.Sprintf("broker %d", req.BrokerID))
		}
		named[f.Name] = true
	}
	if !named[records.FeatureMetadataVersion] {
		return refuse(kerr.InvalidRegistration,
			"Broker %d does not report which %s it supports; use a newer Kafka release.",
			req.BrokerID, records.FeatureMetadataVersion)
	}
	for name := range v.Image.Features() {
		if !named[name] {
			if err := check(name, 0, 0); err != nil {
				return err
			}
		}
	}
	if !named[records.FeatureKRaftVersion] {
		return check(records.FeatureKRaftVersion, 0, 0)
	}
	return nil
}

// invalidFeatureName is the message for a node whose feature names are repeated or do not fit a
// record.
const invalidFeatureName = "A feature name of %s is repeated or invalid; use an official Kafka release."

// UnregisterBroker (v0) removes a broker from the cluster.
//
// Other brokers take over its leaderships, and it leaves the ISRs. It stays a replica of its
// partitions and, with ELR, eligible, because the same broker may return. The plan is one operation
// of up to 200,000 records, because no client repeats the request for the rest.
func UnregisterBroker(v *View, req *kmsg.UnregisterBrokerRequest) Result {
	resp := req.ResponseKind().(*kmsg.UnregisterBrokerResponse)
	refused := func(err *Refusal) Result {
		resp.ErrorCode, resp.ErrorMessage = err.codeAndMessage()
		return Result{Response: resp, Refusal: err}
	}
	b, ok := v.Image.Broker(req.BrokerID)
	if !ok {
		// Apache's text.
		return refused(refuse(kerr.BrokerIDNotRegistered, "Broker ID %d is not currently registered", req.BrokerID))
	}
	limit := v.atomicLimit()
	recs, left := v.appendTransition(nil, limit, brokerLeaving(b.ID), v.partitionsOf(b.ID, inSyncOrEligible(b.ID)))
	if left != nil || len(recs) == limit {
		return refused(refuse(kerr.PolicyViolation,
			"Broker %d is in sync with more partitions than one operation may change; "+
				"stop the broker, wait until it is fenced, then unregister it.", b.ID))
	}
	resp.ErrorMessage = new(string) // as Apache Kafka answers; other responses have null here
	return Result{
		Response: resp,
		Records:  append(recs, &records.UnregisterBroker{BrokerID: b.ID, BrokerEpoch: b.Epoch}),
		Session:  endSession(b),
	}
}

// storable reports whether the string fits a record and reads back unchanged.
func storable(s string) bool { return len(s) <= maxStringBytes && utf8.ValidString(s) }

// uuids converts ids from their type in kmsg. The result is never nil.
func uuids(list [][16]byte) []records.UUID {
	out := make([]records.UUID, len(list))
	for i, id := range list {
		out[i] = id
	}
	return out
}
