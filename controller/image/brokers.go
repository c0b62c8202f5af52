package image

// This file has the registrations of brokers (KIP-631), and replays the records that change them. A Broker never changes:
// a replay stores a changed copy. The parameter o of a replay marks the nodes that the edit may change, see package cow.

import (
	"iter"
	"slices"
	"strings"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// Broker is a registered broker. It is immutable.
type Broker struct {
	ID int32
	// Epoch is the broker epoch: the offset of the first record of the operation that registered the broker.
	Epoch int64
	// IncarnationID is the random id of the process that has registered.
	IncarnationID records.UUID
	// EndPoints are the broker's listeners, sorted by name.
	EndPoints []records.Endpoint
	// Features are the levels of features that the broker supports, sorted by name.
	Features             []records.FeatureRange
	Rack                 *string
	Fenced               bool
	InControlledShutdown bool
	// LogDirs are the log directories that work. It is empty if they are unknown, as below metadata.version 17.
	LogDirs []records.UUID
	// CordonedLogDirs are the log directories that are to get no new replicas (KIP-1066). It is nil if they are
	// unknown, and empty if there are none.
	CordonedLogDirs     []records.UUID
	IsMigratingZkBroker bool

	// RegistrationOffset is the offset of the RegisterBroker record. After a restart it can be the
	// last offset of the checkpoint instead. A broker that has read up to it knows its
	// registration.
	RegistrationOffset int64

	// firstEndPoint is the index in EndPoints of the listener that the broker has registered first.
	firstEndPoint int
}

// EndPointsByPreference returns EndPoints, but beginning with the one that the broker has registered first. Apache's
// brokers put their inter-broker listener there. The caller must not change the list.
func (b *Broker) EndPointsByPreference() []records.Endpoint {
	first := b.firstEndPoint
	if first == 0 {
		return b.EndPoints
	}
	return slices.Concat(b.EndPoints[first:first+1], b.EndPoints[:first], b.EndPoints[first+1:])
}

// Manual reports whether a person or a script registered the broker. Such a broker has no process,
// and its incarnation id is zero.
func (b *Broker) Manual() bool { return b.IncarnationID == records.ZeroUUID }

// Active reports whether the broker can get leaders and replicas. It is then neither fenced nor in
// controlled shutdown.
func (b *Broker) Active() bool { return !b.Fenced && !b.InControlledShutdown }

// Cordoned reports whether the broker has log directories, and all of them are cordoned (KIP-1066).
func (b *Broker) Cordoned() bool {
	if len(b.CordonedLogDirs) == 0 || len(b.LogDirs) == 0 {
		return false
	}
	uncordoned := func(dir records.UUID) bool { return !slices.Contains(b.CordonedLogDirs, dir) }
	return !slices.ContainsFunc(b.LogDirs, uncordoned)
}

// CordonsDir reports whether the broker has cordoned a directory. That is unknown for the zero id, and until the broker has told its cordons.
func (b *Broker) CordonsDir(dir records.UUID) (cordoned, known bool) {
	return slices.Contains(b.CordonedLogDirs, dir), dir != records.ZeroUUID && b.CordonedLogDirs != nil
}

// HasOnlineDir reports whether a replica in dir is in a working directory of the broker (KIP-858).
// UNASSIGNED and MIGRATING count as online. If the broker's directories are unknown, all
// directories except LOST do.
func (b *Broker) HasOnlineDir(dir records.UUID) bool {
	switch dir {
	case records.DirectoryUnassigned, records.DirectoryMigrating:
		return true
	case records.DirectoryLost:
		return false
	}
	return len(b.LogDirs) == 0 || slices.Contains(b.LogDirs, dir)
}

// Broker returns the broker with this id.
func (i *Image) Broker(id int32) (*Broker, bool) { return cow.Get(&i.brokers, id) }

// Brokers iterates over all registered brokers by id, including fenced ones.
func (i *Image) Brokers() iter.Seq[*Broker] {
	return func(yield func(*Broker) bool) { i.eachBroker(yield) }
}

// eachBroker is the iterator of Brokers. If it were inlined, other packages would call generic code whose escape
// analysis they lack, and each loop over the brokers would move its variables to the heap.
//
//go:noinline
func (i *Image) eachBroker(yield func(*Broker) bool) {
	cow.Scan(&i.brokers, func(_ int32, b *Broker) bool { return yield(b) })
}

// NumBrokers returns the number of registered brokers.
func (i *Image) NumBrokers() int { return cow.Len(&i.brokers) }

// BrokerState identifies the state of all brokers. Two images with equal values have equal brokers, because an edit
// copies the tree before it changes a broker.
type BrokerState struct{ lastWriter *cow.Owner }

// BrokerState returns the state of the image's brokers.
func (i *Image) BrokerState() BrokerState { return BrokerState{cow.LastWriter(&i.brokers)} }

func (e *Edit) replayRegisterBroker(o *cow.Owner, r *records.RegisterBroker, offset int64) {
	if r.BrokerID < 0 {
		fail(r, offset, "broker id %d", r.BrokerID)
	}

	endPoints := sortedEndpoints(r.EndPoints)
	first := slices.IndexFunc(endPoints, func(e records.Endpoint) bool { return e.Name == r.EndPoints[0].Name })

	cow.Set(&e.head.brokers, o, r.BrokerID, &Broker{
		ID:                   r.BrokerID,
		Epoch:                r.BrokerEpoch,
		IncarnationID:        r.IncarnationID,
		EndPoints:            endPoints,
		Features:             sortedFeatures(r.Features),
		Rack:                 r.Rack,
		Fenced:               r.Fenced,
		InControlledShutdown: r.InControlledShutdown,
		LogDirs:              append([]records.UUID{}, r.LogDirs...),
		CordonedLogDirs:      r.CordonedLogDirs,
		IsMigratingZkBroker:  r.IsMigratingZkBroker,
		RegistrationOffset:   offset,
		firstEndPoint:        max(first, 0), // A broker may have no listeners.
	})
}

func (e *Edit) replayUnregisterBroker(o *cow.Owner, r *records.UnregisterBroker, offset int64) {
	e.mustGetBroker(r, offset, r.BrokerID, r.BrokerEpoch) // This only checks the record.
	cow.Delete(&e.head.brokers, o, r.BrokerID)
	cow.Delete(&e.head.producerIDs.blocks, o, r.BrokerID)
	e.head.topics.dropUnneededList(o, r.BrokerID)
}

// replayFencing replays FenceBroker and UnfenceBroker.
func (e *Edit) replayFencing(o *cow.Owner, r records.Record, offset int64, id int32, epoch int64, fenced bool) {
	b := *e.mustGetBroker(r, offset, id, epoch)
	b.Fenced = fenced
	cow.Set(&e.head.brokers, o, b.ID, &b)
}

// The values of the fields Fenced and InControlledShutdown in a BrokerRegistrationChange.
const (
	flagUnchanged = 0
	flagSet       = 1
	// flagCleared is valid only for Fenced. Only a new registration ends a controlled shutdown.
	flagCleared = -1
)

func (e *Edit) replayBrokerRegistrationChange(o *cow.Owner, r *records.BrokerRegistrationChange, offset int64) {
	b := *e.mustGetBroker(r, offset, r.BrokerID, r.BrokerEpoch)

	switch r.Fenced {
	case flagSet:
		b.Fenced = true
	case flagCleared:
		b.Fenced = false
	case flagUnchanged:
	default:
		fail(r, offset, "broker %d: fencing change %d", r.BrokerID, r.Fenced)
	}

	switch r.InControlledShutdown {
	case flagSet:
		b.InControlledShutdown = true
	case flagUnchanged:
	default:
		fail(r, offset, "broker %d has the invalid InControlledShutdown value %d", r.BrokerID, r.InControlledShutdown)
	}

	// An empty list of log directories means no change. An empty list of cordoned ones says that none is cordoned.
	if len(r.LogDirs) > 0 {
		b.LogDirs = r.LogDirs
	}
	if r.CordonedLogDirs != nil {
		b.CordonedLogDirs = r.CordonedLogDirs
	}

	cow.Set(&e.head.brokers, o, b.ID, &b)
}

// mustGetBroker returns the broker that a record refers to. It fails unless the record has the
// current broker epoch.
func (e *Edit) mustGetBroker(r records.Record, offset int64, id int32, epoch int64) *Broker {
	b, ok := cow.Get(&e.head.brokers, id)
	if !ok {
		fail(r, offset, "broker %d is not registered", id)
	}
	if b.Epoch != epoch {
		fail(r, offset, "broker %d has epoch %d, not %d as in the record", id, b.Epoch, epoch)
	}
	return b
}

// record returns the broker as a RegisterBroker record, with only the fields that a metadata.version has.
func (b *Broker) record(level records.MetadataVersion) *records.RegisterBroker {
	r := &records.RegisterBroker{
		BrokerID:             b.ID,
		IncarnationID:        b.IncarnationID,
		BrokerEpoch:          b.Epoch,
		EndPoints:            b.EndPointsByPreference(),
		Features:             b.Features,
		Rack:                 b.Rack,
		Fenced:               b.Fenced,
		InControlledShutdown: b.InControlledShutdown,
	}

	if level.HasZKMigration() {
		r.IsMigratingZkBroker = b.IsMigratingZkBroker
	}
	if level.HasDirectories() {
		r.LogDirs = b.LogDirs
	}
	if level.HasCordonedDirectories() {
		r.CordonedLogDirs = b.CordonedLogDirs
	}
	return r
}

// sortedEndpoints returns a copy of the list, sorted by name and without unknown tags. It never returns
// nil. Apache Kafka treats the list as a map, so its snapshots have any order.
func sortedEndpoints(list []records.Endpoint) []records.Endpoint {
	list = append([]records.Endpoint{}, list...)
	for i := range list {
		list[i].Unknown = nil
	}
	slices.SortStableFunc(list, func(a, b records.Endpoint) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// sortedFeatures returns a copy of the list, sorted by name and without unknown tags. It never returns nil.
func sortedFeatures(list []records.FeatureRange) []records.FeatureRange {
	list = append([]records.FeatureRange{}, list...)
	for i := range list {
		list[i].Unknown = nil
	}
	slices.SortStableFunc(list, func(a, b records.FeatureRange) int { return strings.Compare(a.Name, b.Name) })
	return list
}
