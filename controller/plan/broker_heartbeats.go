package plan

// This file moves a registered broker through its states (KIP-631), at its heartbeats or when its session ends. A
// fenced broker is registered, but may neither lead nor be in a set of in-sync replicas (ISR). Kafka's counterparts are
// BrokerHeartbeatManager and ReplicationControlManager.
//
// A broker can have more partitions than one operation may change, so such a change takes steps
// (docs/design/log-and-writer.md#steps-are-pipelined). In the functions below, from is the topic and partition where
// this step begins to search. A result called next is the place for the following step, or nil if the work is done.

import (
	"bytes"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

// brokerState is the state of a broker on the active controller.
type brokerState int8

const (
	// stateFenced means that the broker leads nothing and may not join an ISR.
	stateFenced brokerState = iota
	// stateUnfenced means that the broker leads, follows and gets new replicas.
	stateUnfenced
	// stateControlledShutdown means that the broker hands over its partitions. It waits until it leads nothing, and the
	// other brokers have seen that.
	stateControlledShutdown
	// stateShutdownNow means that the broker is fenced and free to stop.
	stateShutdownNow
)

// Heartbeat (v0–2) moves a broker through its states. It also records failed log directories (v1,
// KIP-858) and cordoned ones (v2, KIP-1066).
//
//	state                request                            next
//	fenced               wants to stop                      shutdown now
//	fenced               wants no fence, has read its       unfenced
//	                     registration
//	unfenced             wants a fence                      fenced, or shutdown now if it
//	                                                        also wants to stop
//	unfenced             wants to stop, leads nothing       shutdown now
//	unfenced             wants to stop, leads a partition   controlled shutdown
//	controlled shutdown  leads nothing, and every active    shutdown now
//	                     broker has seen that
//
// In all other cases the state stays. A controlled shutdown cannot be cancelled, but a policy may delay its
// beginning (broker_heartbeats.go).
//
// A broker may stop, be fenced or lose a directory in several steps. The response
// leaves after the last step. Brokers wait two seconds between heartbeats, so one step for each
// heartbeat would be too slow.
func Heartbeat(v *View, req *kmsg.BrokerHeartbeatRequest) Result {
	if result, delayed := v.delayedShutdown(req); delayed {
		return result
	}
	return heartbeat(v, req, image.Place{})
}

// heartbeat plans one step of Heartbeat.
func heartbeat(v *View, req *kmsg.BrokerHeartbeatRequest, from image.Place) Result {
	b, refusal := v.checkHeartbeat(req)
	if refusal != nil {
		resp := req.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
		resp.ErrorCode = refusal.Err.Code
		return Result{Response: resp, Refusal: refusal}
	}

	oldState, newState := v.brokerStates(b, req)
	session := &SessionChange{BrokerID: b.ID, Epoch: b.Epoch}

	var recs []records.Record
	var next *image.Place
	switch newState {
	case stateControlledShutdown:
		recs, next = v.controlledShutdownStep(b, from)
		// The other brokers must see all these changes before the broker may stop, so each one renews the wait.
		session.BeginShutdown = oldState != stateControlledShutdown || len(recs) > 0
	case oldState:
		// The state stays, and needs no record.
	case stateUnfenced:
		recs = v.unfence(b)
	case stateFenced, stateShutdownNow:
		recs, next = v.fence(b, from)
	}

	// Failed directories have their turn once the change of the state is complete.
	failedDirs := v.failedDirectories(b, req)
	if failedDirs != nil && next == nil {
		recs, next = v.takeOffline(recs, b, failedDirs, from)
	}

	if next != nil {
		rest := func(v *View) Result { return heartbeat(v, req, *next) }
		return Result{Response: v.heartbeatResponse(b, req, oldState), Records: recs, Session: session, Rest: rest}
	}

	// If the operation is full, the next heartbeat records the cordon.
	if v.changesCordon(b, req) && len(recs) < maxRecords {
		recs = append(recs, &records.BrokerRegistrationChange{
			BrokerID: b.ID, BrokerEpoch: b.Epoch, CordonedLogDirs: uuids(req.CordonedLogDirs),
		})
	}

	// A stored delay ends with the broker's next change of state, which for a killed broker is its next start.
	if newState != oldState && len(recs) < maxRecords {
		recs = append(recs, stored.ForgetShutdownDelay(v.Image, b.ID)...)
	}

	resp := v.heartbeatResponse(b, req, newState)
	session.EndShutdown = resp.IsFenced
	return Result{Response: resp, Records: recs, Session: session}
}

// SteadyHeartbeat returns the response to a heartbeat that changes nothing, or nil for any other.
// The broker then stays fenced or in service, and has reported no new state of its directories.
//
// Such a heartbeat need not pass through the writer (docs/design/broker-liveness.md#steady-heartbeats-need-no-majority).
func SteadyHeartbeat(v *View, req *kmsg.BrokerHeartbeatRequest) *kmsg.BrokerHeartbeatResponse {
	b, refusal := v.checkHeartbeat(req)
	if refusal != nil {
		return nil
	}

	_, shuttingDown := v.Sessions.ShutdownOffset(b.ID, b.Epoch)
	if shuttingDown || req.WantShutdown {
		return nil
	}

	oldState, newState := v.brokerStates(b, req)
	if newState != oldState || v.failedDirectories(b, req) != nil || v.changesCordon(b, req) {
		return nil
	}
	return v.heartbeatResponse(b, req, oldState)
}

// checkHeartbeat returns the broker that has sent a heartbeat. It refuses an epoch that is not the broker's current
// one, and more cordoned directories than fit a record.
func (v *View) checkHeartbeat(req *kmsg.BrokerHeartbeatRequest) (*image.Broker, *Refusal) {
	b, refusal := v.currentBroker(req.BrokerID, req.BrokerEpoch)
	if refusal != nil {
		return nil, refusal
	}
	if len(req.CordonedLogDirs) > maxDirectoriesInRecord {
		return nil, refuse(kerr.InvalidRequest, "Broker %d reports %d cordoned log directories; cordon at most %d.",
			req.BrokerID, len(req.CordonedLogDirs), maxDirectoriesInRecord)
	}
	return b, nil
}

// heartbeatResponse returns the response that tells a broker that it is in a state.
func (v *View) heartbeatResponse(
	b *image.Broker, req *kmsg.BrokerHeartbeatRequest, state brokerState,
) *kmsg.BrokerHeartbeatResponse {
	resp := req.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
	resp.IsCaughtUp = v.hasReadRegistration(b, req)
	resp.IsFenced = state == stateFenced || state == stateShutdownNow
	resp.ShouldShutdown = state == stateShutdownNow
	return resp
}

// hasReadRegistration reports whether a broker has read the metadata log up to its own registration. Until then it
// does not count as caught up.
func (v *View) hasReadRegistration(b *image.Broker, req *kmsg.BrokerHeartbeatRequest) bool {
	if req.CurrentMetadataOffset < b.RegistrationOffset {
		return false
	}
	if !b.Fenced {
		return true
	}

	// A broker that was starting during a loss of metadata reports an offset of the lost log. Once unfenced, it would pass
	// for one that follows this log.
	loss := v.Image.Loss()
	return !loss.Lists(b.ID) || b.Epoch < loss.Offset
}

// brokerStates returns the broker's state before and after a heartbeat, by the table at [Heartbeat].
func (v *View) brokerStates(b *image.Broker, req *kmsg.BrokerHeartbeatRequest) (oldState, newState brokerState) {
	shutdownOffset, shuttingDown := v.Sessions.ShutdownOffset(b.ID, b.Epoch)
	switch {
	case b.Fenced:
		return stateFenced, v.stateAfterFenced(b, req)
	case shuttingDown:
		return stateControlledShutdown, v.stateAfterControlledShutdown(b, shutdownOffset)
	}
	return stateUnfenced, v.stateAfterUnfenced(b, req)
}

// stateAfterFenced returns the state to which a heartbeat takes a fenced broker.
func (v *View) stateAfterFenced(b *image.Broker, req *kmsg.BrokerHeartbeatRequest) brokerState {
	switch {
	case req.WantShutdown:
		return stateShutdownNow
	case !req.WantFence && v.hasReadRegistration(b, req):
		return stateUnfenced
	}
	return stateFenced
}

// stateAfterUnfenced returns the state to which a heartbeat takes an unfenced broker.
func (v *View) stateAfterUnfenced(b *image.Broker, req *kmsg.BrokerHeartbeatRequest) brokerState {
	switch {
	case req.WantFence && req.WantShutdown:
		return stateShutdownNow
	case req.WantFence:
		return stateFenced
	case req.WantShutdown && v.ShutdownsWait != nil && v.ShutdownsWait():
		return stateUnfenced // Its partitions must not pass to a broker that may never learn of that.
	case req.WantShutdown && v.Image.NumLed(b.ID) > 0:
		return stateControlledShutdown
	case req.WantShutdown:
		return stateShutdownNow
	}
	return stateUnfenced
}

// stateAfterControlledShutdown returns the state to which a heartbeat takes a broker that is shutting down. It may stop
// only once it leads nothing and every active broker has read the log up to shutdownOffset. Any earlier, a broker
// could still take it for a leader.
func (v *View) stateAfterControlledShutdown(b *image.Broker, shutdownOffset int64) brokerState {
	// The shutdown offset is an end offset, but brokers report the last offset that they have.
	lastChange := shutdownOffset - 1
	if v.Image.NumLed(b.ID) > 0 || v.lowestActiveOffset() < lastChange {
		return stateControlledShutdown
	}
	return stateShutdownNow
}

// lowestActiveOffset returns the offset up to which every active broker has read the log. It
// ignores brokers that are fenced, shutting down or without a process. Without active brokers it
// returns the highest offset, so that no shutdown waits.
func (v *View) lowestActiveOffset() int64 {
	lowest := int64(math.MaxInt64)
	for b := range v.Image.Brokers() {
		_, shuttingDown := v.Sessions.ShutdownOffset(b.ID, b.Epoch)
		if b.Fenced || shuttingDown || b.Manual() {
			continue
		}
		lowest = min(lowest, v.Sessions.MetadataOffset(b.ID, b.Epoch))
	}
	return lowest
}

// FenceBroker fences a broker whose session has ended.
//
// The partitions change first. If one operation cannot change all of them, Rest continues and the
// last step fences the broker and ends the session. An unknown broker changes nothing. A fenced
// broker gets another record, as in Apache Kafka.
func FenceBroker(v *View, id int32) Result { return fenceBroker(v, id, image.Place{}) }

// fenceBroker plans one step of FenceBroker.
func fenceBroker(v *View, id int32, from image.Place) Result {
	b, registered := v.Image.Broker(id)
	if !registered {
		return Result{}
	}

	recs, next := v.afterCrash(b).fence(b, from)
	if next != nil {
		rest := func(v *View) Result { return fenceBroker(v, id, *next) }
		return Result{Records: recs, Rest: rest}
	}
	return Result{Records: recs, Session: endSession(b)}
}

// fence returns the records that fence a broker. They change its partitions first, so that a fenced broker never leads.
//
// If there are too many partitions, the records change only some of them, and the broker is not fenced yet. The last
// step looks at all partitions again, because other operations may have returned the broker to an ISR meanwhile.
func (v *View) fence(b *image.Broker, from image.Place) (recs []records.Record, next *image.Place) {
	recs, next = v.leavePartitions(nil, brokerLeaving(b.ID), inSync(b.ID), from)
	if next != nil {
		return recs, next
	}
	return v.appendFenceRecord(recs, b, from)
}

// appendFenceRecord ends the step in which a broker has left its last partitions.
func (v *View) appendFenceRecord(recs []records.Record, b *image.Broker, from image.Place) (_ []records.Record, next *image.Place) {
	if len(recs) == v.stepRecords() {
		return recs, &from // There is no room for the record that fences, so it takes one more step.
	}
	return append(recs, fenceRecord(b)), nil
}

// leavePartitions appends one step of the changes that take a broker out of the partitions that the filter accepts.
//
// If that takes several steps, the partitions that the broker leads come first: they serve nobody, while the others
// still serve consumers.
func (v *View) leavePartitions(
	recs []records.Record, leaving transition, filter func(*image.Partition) bool, from image.Place,
) (_ []records.Record, next *image.Place) {
	limit := v.stepRecords()
	broker := leaving.leaving

	all := v.partitionsFrom(from, broker, filter)
	room := limit - len(recs)
	replicas, _ := v.Image.NumReplicas(broker) // This count spares most brokers a scan.
	leadersFirst := v.Image.NumLed(broker) > 0 && replicas > room && all.moreThan(room)
	if !leadersFirst {
		return v.appendTransition(recs, limit, leaving, all)
	}

	leads := func(p *image.Partition) bool { return p.Leader == broker && filter(p) }
	recs, next = v.appendTransition(recs, limit, leaving, v.partitionsFrom(from, broker, leads))
	if next != nil {
		return recs, next
	}

	follows := func(p *image.Partition) bool { return p.Leader != broker && filter(p) }
	return v.appendTransition(recs, limit, leaving, v.partitionsFrom(from, broker, follows))
}

// unfence returns the record that unfences a broker, followed by elections of partitions that it
// may now lead. [ElectLeaderless] does those that do not fit into the operation.
//
// It tries only the broker's own partitions. When all brokers return from an outage, each would otherwise try those
// of all the others.
func (v *View) unfence(b *image.Broker) []records.Record {
	recs := []records.Record{unfenceRecord(b)}
	recs, _ = v.inLongSteps().appendElections(recs, brokerReturning(b.ID), v.leaderlessOf(b.ID))
	return recs
}

// controlledShutdownStep returns the records that take leaderships and ISR memberships from a broker that wants to
// stop. The first step also marks the broker as shutting down. Too many partitions take several steps, as in fence.
func (v *View) controlledShutdownStep(b *image.Broker, from image.Place) (recs []records.Record, next *image.Place) {
	if !b.InControlledShutdown {
		recs = append(recs, controlledShutdownRecord(b))
	}
	return v.leavePartitions(recs, brokerLeaving(b.ID), inSync(b.ID), from)
}

// A BrokerRegistrationChange record turns a flag of a broker on or off with these values. With 0, the flag stays.
const (
	brokerFlagOn  int8 = 1
	brokerFlagOff int8 = -1
)

// fenceRecord returns the record that marks a broker as fenced.
func fenceRecord(b *image.Broker) records.Record {
	return &records.BrokerRegistrationChange{BrokerID: b.ID, BrokerEpoch: b.Epoch, Fenced: brokerFlagOn}
}

// unfenceRecord returns the record that marks a broker as unfenced.
func unfenceRecord(b *image.Broker) records.Record {
	return &records.BrokerRegistrationChange{BrokerID: b.ID, BrokerEpoch: b.Epoch, Fenced: brokerFlagOff}
}

// controlledShutdownRecord returns the record that starts the controlled shutdown of a broker.
func controlledShutdownRecord(b *image.Broker) records.Record {
	return &records.BrokerRegistrationChange{BrokerID: b.ID, BrokerEpoch: b.Epoch, InControlledShutdown: brokerFlagOn}
}

// failedDirectories tells for each registered directory of the broker whether the heartbeat reports it as failed. It
// returns nil if none is. A directory whose failure is recorded already is no longer registered, and does not count.
func (v *View) failedDirectories(b *image.Broker, req *kmsg.BrokerHeartbeatRequest) map[records.UUID]bool {
	reportsFailures := req.Version >= 1 && len(req.OfflineLogDirs) > 0
	if !reportsFailures || !v.level().HasDirectories() {
		return nil
	}

	failed := make(map[records.UUID]bool, len(b.LogDirs))
	for _, dir := range b.LogDirs {
		failed[dir] = false
	}

	anyFailed := false
	for _, dir := range req.OfflineLogDirs {
		if _, registered := failed[dir]; registered {
			failed[dir] = true
			anyFailed = true
		}
	}
	if !anyFailed {
		return nil
	}
	return failed
}

// takeOffline appends the effects of failed directories to the records of the same operation. Replicas in them leave
// the ISRs, then the broker loses the directories. If the operation is full, only some partitions change.
func (v *View) takeOffline(
	recs []records.Record, b *image.Broker, failed map[records.UUID]bool, from image.Place,
) (_ []records.Record, next *image.Place) {
	// Read the image that includes recs, because a leader elected there may be in a failed directory.
	after := v.afterRecords(recs)
	inFailedDir := func(p *image.Partition) bool {
		dir, isReplica := p.Directory(b.ID)
		return isReplica && failed[dir]
	}
	affected := after.partitionsFrom(from, b.ID, inFailedDir)

	limit := min(len(recs)+v.stepRecords(), maxRecords)
	recs, next = after.appendTransition(recs, limit, replicasLeaving(b.ID), affected)
	if next != nil {
		return recs, next
	}
	if len(recs) >= maxRecords {
		return recs, &from // There is no room for the broker's record, so it takes one more step.
	}

	// Readers take an empty list for "unchanged". Apache Kafka also writes one when the last
	// directory fails, because that broker is about to stop.
	remaining := slices.DeleteFunc(slices.Clone(b.LogDirs), func(dir records.UUID) bool { return failed[dir] })
	recs = append(recs, &records.BrokerRegistrationChange{BrokerID: b.ID, BrokerEpoch: b.Epoch, LogDirs: remaining})
	return recs, nil
}

// changesCordon reports whether a heartbeat names other cordoned directories than the registration. A cordoned
// directory is to get no new replicas (KIP-1066). The broker reports them in every heartbeat.
func (v *View) changesCordon(b *image.Broker, req *kmsg.BrokerHeartbeatRequest) bool {
	reportsCordon := req.Version >= 2 && req.CordonedLogDirs != nil
	if !reportsCordon || !v.level().HasCordonedDirectories() {
		return false
	}
	if b.CordonedLogDirs == nil {
		return true // Nil means "unknown", so even an empty list is news.
	}
	return !sameDirectories(uuids(req.CordonedLogDirs), b.CordonedLogDirs)
}

// sameDirectories reports whether the lists have the same ids, in any order and however often.
func sameDirectories(a, b []records.UUID) bool {
	if slices.Equal(a, b) {
		return true // This is the usual case, and needs no copies.
	}
	return slices.Equal(sortedDistinctDirectories(a), sortedDistinctDirectories(b))
}

// sortedDistinctDirectories returns a sorted copy of the list that has each id once.
func sortedDistinctDirectories(list []records.UUID) []records.UUID {
	list = slices.Clone(list)
	slices.SortFunc(list, func(a, b records.UUID) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(list)
}

// The next part holds back a controlled shutdown for the policy max.shutdown.delay, which Kafka does not have.
// View.DelayShutdown decides. The broker stays in service meanwhile, and repeats its request with each heartbeat.

// delayStoreInterval is how often the time that a broker has waited is stored. If the clock of the next active controller is
// behind, the delay grows by at most this and the duration of the failover.
const delayStoreInterval = 5 * time.Second

// delayedShutdown returns the result of a heartbeat whose request to shut down has to wait. It returns false for any other.
func (v *View) delayedShutdown(req *kmsg.BrokerHeartbeatRequest) (_ Result, delayed bool) {
	if !req.WantShutdown || req.WantFence || v.DelayShutdown == nil {
		return Result{}, false
	}
	b, refusal := v.checkHeartbeat(req)
	if refusal != nil || !b.Active() { // A controlled shutdown that has begun cannot be cancelled.
		return Result{}, false
	}
	delay, delayed := v.DelayShutdown(v.Image, b)
	if !delayed {
		return Result{}, false
	}

	staying := *req
	staying.WantShutdown = false
	result := heartbeat(v, &staying, image.Place{})

	earlier, isStored := stored.ShutdownDelayOf(v.Image, b)
	if !isStored || delay.Waited-earlier.Waited >= delayStoreInterval {
		result.Records = append(result.Records, delay.Record(b.ID))
	}
	return result, true
}

// joinsWhileDelayed reports whether a broker whose shutdown is delayed would join the ISR of a partition. Once a broker has
// asked to shut down, it stops fetching a partition whenever it finds itself outside the ISR, and it does not start again.
// As a member it would then block writes with acks=all until its leader drops it.
func (v *View) joinsWhileDelayed(p *image.Partition, broker int32) bool {
	if p.InISR(broker) || v.maxShutdownDelay.get(v.Image, goals.MaxShutdownDelay.In) == 0 {
		return false
	}
	b, registered := v.Image.Broker(broker)
	if !registered {
		return false
	}
	_, delayed := stored.ShutdownDelayOf(v.Image, b)
	return delayed
}
