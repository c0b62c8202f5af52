package image

// This file says which brokers may follow the log after a loss of metadata. A broker that got older metadata than it has had
// would delete messages by an old retention, and set aside the partitions that the log lacks. So each broker first has to
// show that its own log is no newer, unless an operator accepts the loss (docs/design/migration.md#no-broker-gets-older-metadata).
//
//	Followed  Accepted  who gets records
//	no        no        nobody, so that the running brokers can still follow a second restore
//	yes       no        the admitted brokers; other ones only if they have a log, or nobody is awaited
//	any       yes       all that the Loss does not list
//
// A broker that is ahead never gets any. Package plan admits a broker by taking it off the lists.

import (
	"hash/crc32"
	"slices"

	"yakt/records"
	"yakt/records/collections"
)

// LossKey is the config of OwnResource that holds the Loss, as JSON.
const LossKey = "yakt.balance.policy.recovery.loss"

// Loss is the state of the brokers' admission after the latest loss of metadata. A nil Loss holds back nobody.
type Loss struct {
	// Offset is the end of the log at the loss. A broker with a lower epoch has registered before it.
	Offset int64 `json:"offset"`
	// FromEpoch is the quorum's first epoch after the loss before this one. A log that ends earlier is left over from that loss.
	FromEpoch int32 `json:"fromEpoch,omitempty"`
	// Limit is set if a broker has revealed the loss, and no command has run. The quorum then uses offsets and epochs a second
	// time, so a position after Limit is of the lost history even if this log has it too. That holds until a broker is admitted.
	Limit *records.SnapshotID `json:"limit,omitempty"`
	// EarlierLimits keeps the Limit of each earlier loss for the brokers that have been away since then. Without it, such a
	// broker would go on from a position that both histories have, with other records before it.
	EarlierLimits []EarlierLimit `json:"earlierLimits,omitempty"`

	// Awaited has the brokers that were registered at the loss, and have not been admitted since.
	Awaited []int32 `json:"awaited,omitempty"`
	// Ahead has the brokers, registered or not, that have shown lost records, and have not been admitted since.
	Ahead []int32 `json:"ahead,omitempty"`
	// Newest is the latest log that one of those has shown.
	Newest *BrokerLog `json:"newest,omitempty"`
	// Leftovers has those that were ahead of an earlier loss, after which the cluster went on. Their logs are not newer.
	Leftovers []int32 `json:"leftovers,omitempty"`

	// Followed says that a broker has got records since the loss.
	Followed bool `json:"followed,omitempty"`
	// Accepted says that an operator has agreed to lose the newer metadata.
	Accepted bool `json:"accepted,omitempty"`
	// Fingerprint is that of the image at the loss.
	Fingerprint uint32 `json:"fingerprint,omitempty"`
}

// EarlierLimit is the Limit of an earlier loss, and the brokers that have not been admitted since that loss.
type EarlierLimit struct {
	Limit   records.SnapshotID `json:"limit"`
	Brokers []int32            `json:"brokers"`
}

// BrokerLog is the position of a broker's metadata log.
type BrokerLog struct {
	Broker int32              `json:"broker"`
	End    records.SnapshotID `json:"end"`
}

// Loss returns the stored loss, or nil. The caller may change it.
func (i *Image) Loss() *Loss {
	if i.losses == nil || i.losses.loss == nil {
		return nil
	}

	loss := *i.losses.loss
	loss.Awaited = slices.Clone(loss.Awaited)
	loss.Ahead = slices.Clone(loss.Ahead)
	loss.Leftovers = slices.Clone(loss.Leftovers)
	if loss.Limit != nil {
		loss.Limit = new(*loss.Limit)
	}
	if loss.Newest != nil {
		loss.Newest = new(*loss.Newest)
	}
	return &loss
}

// Record returns the record that stores l.
func (l *Loss) Record() *records.Config { return ownRecord(LossKey, l) }

// IsOpen reports whether a broker may have newer metadata, and no operator has agreed to lose that.
func (l *Loss) IsOpen() bool {
	if l == nil || l.Accepted {
		return false
	}
	return len(l.Awaited) > 0 || (!l.Followed && len(l.Ahead) > 0)
}

// Lists reports whether a broker has yet to be admitted.
func (l *Loss) Lists(broker int32) bool {
	return l != nil && (slices.Contains(l.Awaited, broker) || slices.Contains(l.Ahead, broker) || slices.Contains(l.Leftovers, broker))
}

// Withholds reports whether a broker must get no record, even if its log is not ahead. One without a log may have
// discarded a newer one.
func (l *Loss) Withholds(broker int32, hasLog bool) bool {
	return l.Lists(broker) || (l.IsOpen() && !(l.Followed && hasLog))
}

// Excludes reports whether the log of a broker has lost records, as far as its position in this log cannot show that.
func (l *Loss) Excludes(img *Image, broker int32, end records.SnapshotID) bool {
	if !l.Lists(broker) || end.EndOffset == 0 || l.HasReturned(img, broker) {
		return false
	}
	limit := l.limitFor(broker)
	isAfterLimit := limit != nil && (end.EndOffset > limit.EndOffset || end.Epoch > limit.Epoch)
	return isAfterLimit || slices.Contains(l.Leftovers, broker)
}

// limitFor returns the Limit of the first loss that a broker has missed, or nil.
func (l *Loss) limitFor(broker int32) *records.SnapshotID {
	for _, earlier := range l.EarlierLimits {
		if slices.Contains(earlier.Brokers, broker) {
			return &earlier.Limit
		}
	}
	return l.Limit
}

// limitsOfAwaited returns the limits that a later loss has to keep, oldest first.
func (l *Loss) limitsOfAwaited() (limits []EarlierLimit) {
	all := slices.Clone(l.EarlierLimits)
	if l.Limit != nil {
		all = append(all, EarlierLimit{Limit: *l.Limit, Brokers: l.Awaited})
	}

	remaining := l.Awaited
	for _, earlier := range all {
		others := collections.Without(remaining, earlier.Brokers...)
		if awaited := collections.Without(remaining, others...); len(awaited) > 0 {
			limits = append(limits, EarlierLimit{Limit: earlier.Limit, Brokers: awaited})
		}
		remaining = others
	}
	return limits
}

// HasReturned reports whether a broker has started since the loss, and has caught up. So it follows this log, even if it was
// never admitted: Apache's controllers and older releases keep the Loss, but ignore it.
func (l *Loss) HasReturned(img *Image, broker int32) bool {
	b, registered := img.Broker(broker)
	return registered && !b.Manual() && b.Epoch >= l.Offset && !b.Fenced
}

// IsLeftover reports whether a log that is ahead was so before this loss. A restore from it would lose more than it saves.
func (l *Loss) IsLeftover(log BrokerLog) bool {
	return log.End.Epoch < l.FromEpoch || slices.Contains(l.Leftovers, log.Broker)
}

// NewLoss returns the state after a loss of the records that follow the image. All registered brokers with a process are awaited.
func (i *Image) NewLoss() *Loss {
	loss := &Loss{Offset: i.EndOffset(), FromEpoch: i.Lineage().ObservedIn, Fingerprint: i.Fingerprint()}
	for _, c := range i.Continuations() {
		loss.FromEpoch = max(loss.FromEpoch, c.Epoch)
	}
	for b := range i.Brokers() {
		if !b.Manual() {
			loss.Awaited = append(loss.Awaited, b.ID)
		}
	}

	switch earlier := i.Loss(); {
	case earlier == nil:
	case earlier.Followed || earlier.Accepted:
		loss.Leftovers = slices.Concat(earlier.Leftovers, earlier.Ahead)
		loss.EarlierLimits = earlier.limitsOfAwaited()
	default:
		// Nothing has happened since the earlier loss, so the brokers that were ahead of it still have the newest metadata.
		loss.FromEpoch, loss.Limit, loss.Leftovers = earlier.FromEpoch, earlier.Limit, earlier.Leftovers
		loss.Ahead, loss.Newest, loss.EarlierLimits = earlier.Ahead, earlier.Newest, earlier.EarlierLimits
	}
	return loss
}

// Fingerprint returns a checksum of what operators change: topics, replicas, configs, quotas, ACLs, users and tokens.
// Leaders, ISRs, registrations and the controller's own state do not count.
func (i *Image) Fingerprint() (sum uint32) {
	var encoded []byte
	var replicas records.Partition
	level := i.recordLevel()
	i.walk(reusePartitionRecord, func(record records.Record) bool {
		switch r := record.(type) {
		case *records.RegisterBroker, *records.RegisterController, *records.ProducerIDs:
			return true
		case *records.Config:
			if r.ResourceType == ConfigBroker && r.ResourceName == OwnResource {
				return true
			}
		case *records.Partition:
			replicas = records.Partition{TopicID: r.TopicID, PartitionID: r.PartitionID, Replicas: r.Replicas}
			record = &replicas
		}
		encoded, _ = records.AppendRecord(encoded[:0], record, records.VersionOf(record, level)) // A checkpoint encodes the same.
		sum = crc32.Update(sum, crc32.IEEETable, encoded)
		return true
	})
	return sum
}
