package plan

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// brokerState is the state of a broker on the active controller.
type brokerState int8

const (
	stateFenced             brokerState = iota
	stateUnfenced                       // leads, follows and gets new replicas
	stateControlledShutdown             // leads nothing, but other brokers have not yet seen that
	stateShutdownNow                    // fenced and free to stop
)

// Heartbeat (v0–2) moves a broker through its states. It also records failed log directories (v1,
// KIP-858) and cordoned ones (v2, KIP-1066).
//
//	state               request                            next
//	fenced              wants to stop                      shutdownNow
//	fenced              wants no fence, has read its       unfenced
//	                    registration
//	unfenced            wants a fence                      fenced, or shutdownNow if it
//	                                                       also wants to stop
//	unfenced            wants to stop, leads nothing       shutdownNow
//	unfenced            wants to stop, leads a partition   controlledShutdown
//	controlledShutdown  leads nothing, and every active    shutdownNow
//	                    broker has seen that
//
// In all other cases the state stays. A controlled shutdown cannot be cancelled.
//
// A broker may stop, be fenced or lose a directory in several steps of 10,000 records. The response
// leaves after the last step. Brokers wait two seconds between heartbeats, so these must not be the
// steps.
func Heartbeat(v *View, req *kmsg.BrokerHeartbeatRequest) Result {
	return heartbeat(v, req, image.Place{})
}

// heartbeat plans a step of Heartbeat. Its search for partitions begins at from.
func heartbeat(v *View, req *kmsg.BrokerHeartbeatRequest, from image.Place) Result {
	b, err := v.currentBroker(req.BrokerID, req.BrokerEpoch)
	if err == nil {
		err = checkHeartbeat(req)
	}
	if err != nil {
		resp := req.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
		resp.ErrorCode = err.Err.Code
		return Result{Response: resp, Refusal: err}
	}
	state, next := v.brokerStates(b, req)
	session := &SessionChange{BrokerID: b.ID, Epoch: b.Epoch}

	var recs []records.Record
	var left *image.Place
	switch {
	case next == stateControlledShutdown:
		recs, left, session.BeginShutdown = v.beginShutdown(b, state, from)
	case next == state:
	case next == stateUnfenced:
		recs = v.unfence(b)
	default:
		recs, left = v.fence(b, from)
	}
	if gone := v.failedDirectories(b, req); gone != nil && left == nil {
		recs, left = v.takeOffline(recs, b, gone, from)
	}
	if left != nil {
		rest := func(v *View) Result { return heartbeat(v, req, *left) }
		return Result{Response: heartbeatResponse(b, req, state), Records: recs, Session: session, Rest: rest}
	}
	if v.changesCordon(b, req) && len(recs) < maxRecords { // otherwise the next heartbeat does it
		recs = append(recs, &records.BrokerRegistrationChange{
			BrokerID: b.ID, BrokerEpoch: b.Epoch, CordonedLogDirs: uuids(req.CordonedLogDirs),
		})
	}
	resp := heartbeatResponse(b, req, next)
	session.EndShutdown = resp.IsFenced
	return Result{Response: resp, Records: recs, Session: session}
}

// SteadyHeartbeat returns the response to a heartbeat that changes nothing, or nil for any other.
// The broker then stays fenced or in service, and has reported no new state of its directories.
func SteadyHeartbeat(v *View, req *kmsg.BrokerHeartbeatRequest) *kmsg.BrokerHeartbeatResponse {
	b, err := v.currentBroker(req.BrokerID, req.BrokerEpoch)
	if err != nil || checkHeartbeat(req) != nil {
		return nil
	}
	_, shuttingDown := v.Sessions.ShutdownOffset(b.ID, b.Epoch)
	if shuttingDown || req.WantShutdown {
		return nil
	}
	state, next := v.brokerStates(b, req)
	if next != state || v.failedDirectories(b, req) != nil || v.changesCordon(b, req) {
		return nil
	}
	return heartbeatResponse(b, req, state)
}

// heartbeatResponse returns the response to a broker in its next state.
func heartbeatResponse(
	b *image.Broker, req *kmsg.BrokerHeartbeatRequest, next brokerState,
) *kmsg.BrokerHeartbeatResponse {
	resp := req.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
	resp.IsCaughtUp = req.CurrentMetadataOffset >= b.RegistrationOffset
	resp.IsFenced = next == stateFenced || next == stateShutdownNow
	resp.ShouldShutdown = next == stateShutdownNow
	return resp
}

// checkHeartbeat refuses more cordoned directories than fit a record.
func checkHeartbeat(req *kmsg.BrokerHeartbeatRequest) *Refusal {
	if n := len(req.CordonedLogDirs); 16*n > maxRegistrationBytes {
		return refuse(kerr.InvalidRequest, "Broker %d reports %d cordoned log directories; cordon at most %d.",
			req.BrokerID, n, maxRegistrationBytes/16)
	}
	return nil
}

// brokerStates returns the broker's present state and its next state.
func (v *View) brokerStates(b *image.Broker, req *kmsg.BrokerHeartbeatRequest) (now, next brokerState) {
	shutdownOffset, shuttingDown := v.Sessions.ShutdownOffset(b.ID, b.Epoch)
	switch {
	case b.Fenced && req.WantShutdown:
		return stateFenced, stateShutdownNow
	case b.Fenced && !req.WantFence && req.CurrentMetadataOffset >= b.RegistrationOffset:
		return stateFenced, stateUnfenced
	case b.Fenced:
		return stateFenced, stateFenced
	case shuttingDown:
		// The shutdown offset is an end offset, but brokers report the last offset that they have.
		if v.Image.NumLed(b.ID) > 0 || v.lowestActiveOffset() < shutdownOffset-1 {
			return stateControlledShutdown, stateControlledShutdown
		}
		return stateControlledShutdown, stateShutdownNow
	case req.WantFence && req.WantShutdown:
		return stateUnfenced, stateShutdownNow
	case req.WantFence:
		return stateUnfenced, stateFenced
	case req.WantShutdown && v.Image.NumLed(b.ID) > 0:
		return stateUnfenced, stateControlledShutdown
	case req.WantShutdown:
		return stateUnfenced, stateShutdownNow
	}
	return stateUnfenced, stateUnfenced
}

// lowestActiveOffset returns the offset up to which every active broker has read the log. It
// ignores brokers that are fenced, shutting down or without a process. Without active brokers it
// returns the highest offset, so that no shutdown waits.
func (v *View) lowestActiveOffset() int64 {
	lowest := int64(math.MaxInt64)
	for b := range v.Image.Brokers() {
		_, shuttingDown := v.Sessions.ShutdownOffset(b.ID, b.Epoch)
		if !b.Fenced && !shuttingDown && !b.Manual() {
			lowest = min(lowest, v.Sessions.MetadataOffset(b.ID, b.Epoch))
		}
	}
	return lowest
}

// fence returns the records that fence a broker. They change its partitions first, so that a fenced
// broker never leads.
//
// If there are too many partitions, the records change only some of them, starting at from. left is
// then the place to continue, and the broker is not fenced yet. The last step looks at all
// partitions again, because other operations may have returned the broker to an ISR meanwhile.
func (v *View) fence(b *image.Broker, from image.Place) (recs []records.Record, left *image.Place) {
	recs, left = v.leavePartitions(nil, b.ID, from)
	if left != nil || len(recs) == v.stepRecords() { // no room for the record that fences
		return recs, cmp.Or(left, &from)
	}
	return append(recs, &records.BrokerRegistrationChange{BrokerID: b.ID, BrokerEpoch: b.Epoch, Fenced: 1}), nil
}

// leavePartitions appends a step of the changes that take a broker out of its partitions. left is the place
// of the next step, or nil.
//
// If it takes several steps, the partitions that the broker leads come first: they serve nobody,
// while the others still serve consumers.
func (v *View) leavePartitions(recs []records.Record, broker int32, from image.Place) (_ []records.Record, left *image.Place) {
	limit, all := v.stepRecords(), v.partitionsFrom(from, broker, inSync(broker))
	if v.Image.NumLed(broker) == 0 || !all.moreThan(limit-len(recs)) {
		return v.appendTransition(recs, limit, brokerLeaving(broker), all)
	}
	leads := func(p *image.Partition) bool { return p.Leader == broker }
	if recs, left = v.appendTransition(recs, limit, brokerLeaving(broker), v.partitionsFrom(from, broker, leads)); left != nil {
		return recs, left
	}
	follows := func(p *image.Partition) bool { return p.Leader != broker && p.InISR(broker) }
	return v.appendTransition(recs, limit, brokerLeaving(broker), v.partitionsFrom(from, broker, follows))
}

// unfence returns the records that unfence a broker, followed by elections of partitions that it
// may now lead. [ElectLeaderless] does those that do not fit into the operation.
func (v *View) unfence(b *image.Broker) []records.Record {
	recs := []records.Record{&records.BrokerRegistrationChange{BrokerID: b.ID, BrokerEpoch: b.Epoch, Fenced: -1}}
	recs, _ = v.appendElectionStep(recs, brokerReturning(b.ID), image.Place{})
	return recs
}

// stepRecords returns the number of records in a step of a transition.
func (v *View) stepRecords() int { return cmp.Or(v.Settings.StepRecords, maxRecords) }

// beginShutdown returns the records that take leaderships and ISR memberships from a broker that
// wants to stop. Too many partitions take several steps, as in fence. moved reports whether the
// broker had any left. Other brokers must then see these changes before it may stop.
func (v *View) beginShutdown(
	b *image.Broker, now brokerState, from image.Place,
) (recs []records.Record, left *image.Place, moved bool) {
	if !b.InControlledShutdown {
		recs = append(recs, controlledShutdownRecord(b))
	}
	recs, left = v.leavePartitions(recs, b.ID, from)
	return recs, left, now != stateControlledShutdown || len(recs) > 0
}

// controlledShutdownRecord returns the record that starts the controlled shutdown of a broker.
func controlledShutdownRecord(b *image.Broker) records.Record {
	return &records.BrokerRegistrationChange{BrokerID: b.ID, BrokerEpoch: b.Epoch, InControlledShutdown: 1}
}

// failedDirectories returns the registered directories of the broker, with true for those that it
// now reports as failed. Without any of these it returns nil.
func (v *View) failedDirectories(b *image.Broker, req *kmsg.BrokerHeartbeatRequest) map[records.UUID]bool {
	if len(req.OfflineLogDirs) == 0 || req.Version < 1 || !v.level().HasDirectories() {
		return nil
	}
	gone := make(map[records.UUID]bool, len(b.LogDirs))
	for _, dir := range b.LogDirs {
		gone[dir] = false
	}
	failed := false
	for _, dir := range req.OfflineLogDirs {
		if _, ok := gone[dir]; ok {
			gone[dir], failed = true, true
		}
	}
	if !failed {
		return nil
	}
	return gone
}

// takeOffline appends the effects of failed directories to the records of the same operation.
// Replicas in them leave the ISRs, then the broker loses the directories.
//
// It reads the image that includes recs, because a leader elected there may be in a failed
// directory. If the operation is full, only some partitions change, and left is the place to
// continue.
func (v *View) takeOffline(
	recs []records.Record, b *image.Broker, gone map[records.UUID]bool, from image.Place,
) (_ []records.Record, left *image.Place) {
	v = v.afterRecords(recs)
	failed := func(p *image.Partition) bool {
		dir, ok := p.Directory(b.ID)
		return ok && gone[dir]
	}
	recs, left = v.appendTransition(recs, maxRecords, brokerLeaving(b.ID), v.partitionsFrom(from, b.ID, failed))
	if left != nil || len(recs) >= maxRecords {
		return recs, cmp.Or(left, &from)
	}
	// Readers take an empty list for "unchanged". Apache Kafka also writes one when the last
	// directory fails, because that broker is about to stop.
	remaining := slices.DeleteFunc(slices.Clone(b.LogDirs), func(dir records.UUID) bool { return gone[dir] })
	return append(recs, &records.BrokerRegistrationChange{BrokerID: b.ID, BrokerEpoch: b.Epoch, LogDirs: remaining}), nil
}

// changesCordon reports whether a heartbeat names other cordoned directories than the registration.
// The broker reports them in every heartbeat.
func (v *View) changesCordon(b *image.Broker, req *kmsg.BrokerHeartbeatRequest) bool {
	if req.CordonedLogDirs == nil || req.Version < 2 || !v.level().HasCordonedDirectories() {
		return false
	}
	return b.CordonedLogDirs == nil || !sameDirectories(uuids(req.CordonedLogDirs), b.CordonedLogDirs)
}

// afterRecords returns the view after these records.
func (v *View) afterRecords(recs []records.Record) *View {
	if len(recs) == 0 {
		return v
	}
	edit := v.Image.Edit()
	next := *v
	for _, r := range recs {
		edit.Replay(r, next.NextOffset)
		next.NextOffset++
	}
	next.Image = edit.Image()
	return &next
}

// sameDirectories reports whether the lists have the same ids, in any order and number.
func sameDirectories(a, b []records.UUID) bool {
	set := func(list []records.UUID) []records.UUID {
		list = slices.Clone(list)
		slices.SortFunc(list, func(a, b records.UUID) int { return bytes.Compare(a[:], b[:]) })
		return slices.Compact(list)
	}
	return slices.Equal(a, b) || slices.Equal(set(a), set(b))
}

// FenceBroker fences a broker whose session or process has ended.
//
// The partitions change first. If one operation cannot change all of them, Rest continues and the
// last step fences the broker and ends the session. An unknown broker changes nothing. A fenced
// broker gets another record, as in Apache Kafka.
func FenceBroker(v *View, id int32) Result { return fenceBroker(v, id, image.Place{}) }

func fenceBroker(v *View, id int32, from image.Place) Result {
	b, ok := v.Image.Broker(id)
	if !ok {
		return Result{}
	}
	recs, left := v.afterCrash(b).fence(b, from)
	if left != nil {
		return Result{Records: recs, Rest: func(v *View) Result { return fenceBroker(v, id, *left) }}
	}
	return Result{Records: recs, Session: endSession(b)}
}
