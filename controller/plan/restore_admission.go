package plan

// This file admits the brokers after a loss of metadata, and begins a loss that a broker has revealed. image.Loss has the
// states, and package observers withholds the records.

import (
	"cmp"
	"reflect"
	"slices"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
)

// maxAhead limits image.Loss.Ahead, because a client can send any id, and a config has at most 32 KiB.
const maxAhead = 1000

// BeginLoss treats a loss that a broker has revealed as a restore would: it skips the producer ids and the epochs that the lost
// records may have given out, and puts all partitions in doubt. Only the controller calls it.
func BeginLoss(v *View, revealed report.RevealedLoss) Result {
	img := v.Image
	loss := img.NewLoss()
	loss.Limit = &revealed.Limit
	loss.Followed = slices.ContainsFunc(loss.Awaited, func(id int32) bool { return slices.Contains(revealed.Served, id) })

	restore := img.NewRestore(v.Now, highestEpochIn(revealed.Witness.End, loss))
	restore.Observed = true
	loss.Awaited = collections.Without(loss.Awaited, revealed.Served...)
	restore.Unfenced = collections.Union(restore.Unfenced, loss.Awaited) // This quorum may have fenced them since it started.
	recordAhead(loss, revealed.Witness)

	lineage := img.Lineage()
	lineage.MinLeaderEpoch = restore.Epoch + 1
	lineage.ObservedIn = img.Epoch()

	producerIDs := records.SkipProducerIDs(img.NextProducerID(), restore.Epoch)
	return Result{Records: []records.Record{loss.Record(), restore.Record(), lineage.Record(), producerIDs}}
}

// highestEpochIn returns what a log that is ahead says about the epochs of its partitions, or 0. A restore in the lost history
// has raised them about as far as the quorum's epoch, and the surviving log knows nothing of that.
func highestEpochIn(end records.SnapshotID, loss *image.Loss) int32 {
	const mostBelieved = 1 << 30 // Any client can send a position, and the epochs must not run out.
	if end.Epoch-loss.FromEpoch < records.RestoredGap {
		return 0
	}
	return min(end.Epoch, mostBelieved)
}

// AdmitBrokers stores what the waiting brokers have shown, and lets those follow the log that lose nothing by it, or whose
// loss an operator has accepted. Only the controller calls it.
func AdmitBrokers(v *View, shown []report.ShownLog) Result {
	var result Result
	img := v.Image
	lineage := img.CompleteLineage()

	if loss := img.Loss(); loss != nil {
		forgetSettled(img, loss)
		for _, log := range shown {
			if log.Ahead && recordAhead(loss, log) {
				if highest := highestEpochIn(log.End, loss); highest > 0 {
					lineage.MinLeaderEpoch = max(lineage.MinLeaderEpoch, image.EpochAbove(highest, v.Now))
				}
			}
		}
		if v.mayAdmit(loss, shown) {
			admit(loss, shown)
		}
		if record := loss.Record(); *record.Value != *img.Loss().Record().Value {
			result.Records = append(result.Records, record)
		}
	}

	// This is in the same operation as the first admission, so that each broker's snapshots have the continuations.
	if !reflect.DeepEqual(lineage, img.Lineage()) {
		result.Records = append(result.Records, lineage.Record())
	}
	return result
}

// forgetSettled stops waiting for the brokers that were unregistered, have become dummies, or follow the log already.
func forgetSettled(img *image.Image, loss *image.Loss) {
	for _, id := range loss.Awaited {
		if b, registered := img.Broker(id); !registered || b.Manual() {
			forget(loss, id)
		}
	}
	for b := range img.Brokers() {
		if loss.HasReturned(img, b.ID) {
			forget(loss, b.ID)
			loss.Followed = true
		}
	}
}

// forget removes a broker from all lists of a loss.
func forget(loss *image.Loss, broker int32) {
	loss.Awaited = collections.Without(loss.Awaited, broker)
	loss.Ahead = collections.Without(loss.Ahead, broker)
	loss.Leftovers = collections.Without(loss.Leftovers, broker)
	if loss.Newest != nil && loss.Newest.Broker == broker {
		loss.Newest = nil
	}
}

// recordAhead stores a log that is ahead, so that the status can name its broker after that has exited or discarded it.
// It reports whether the log is the newest so far.
func recordAhead(loss *image.Loss, shown report.ShownLog) (isNewest bool) {
	log := image.BrokerLog{Broker: shown.Broker, End: shown.End}
	// A process with the id of a broker that follows is a clone. An unknown one matters only until brokers follow.
	matters := !loss.Followed || slices.Contains(loss.Awaited, log.Broker)
	if !matters || loss.IsLeftover(log) || len(loss.Ahead) >= maxAhead {
		return false
	}

	loss.Ahead = collections.Union(loss.Ahead, []int32{log.Broker})
	if newest := loss.Newest; newest != nil {
		order := cmp.Or(cmp.Compare(log.End.Epoch, newest.End.Epoch), cmp.Compare(log.End.EndOffset, newest.End.EndOffset))
		if order <= 0 {
			return false
		}
	}
	loss.Newest = &log
	return true
}

// isAnyAhead reports whether a broker has shown records of the latest loss. A restore by an older release has no image.Loss.
func isAnyAhead(loss *image.Loss, shown []report.ShownLog) bool {
	if loss != nil && len(loss.Ahead) > 0 {
		return true
	}
	return slices.ContainsFunc(shown, func(log report.ShownLog) bool {
		return log.Ahead && (loss == nil || !loss.IsLeftover(image.BrokerLog{Broker: log.Broker, End: log.End}))
	})
}

// mayAdmit reports whether any broker may be admitted now.
func (v *View) mayAdmit(loss *image.Loss, shown []report.ShownLog) bool {
	// A broker would follow the unreviewed leaders, and truncate its logs to theirs.
	if v.restore().AwaitsReview() {
		return false
	}
	if loss.Accepted || loss.Followed {
		return true
	}

	// The first broker that follows can no longer follow a restore from a newer log, which any running broker may have.
	if len(loss.Ahead) > 0 {
		return false
	}
	for _, id := range loss.Awaited {
		b, _ := v.Image.Broker(id)
		hasShown := slices.ContainsFunc(shown, func(log report.ShownLog) bool { return log.Broker == id })
		if !b.Fenced && !hasShown {
			return false
		}
	}
	return true
}

// admit lets the brokers follow whose logs are not ahead. One without a log may have discarded a newer one, so it needs consent.
func admit(loss *image.Loss, shown []report.ShownLog) {
	for _, log := range shown {
		hasLog := log.End.EndOffset > 0
		if !log.Ahead && (hasLog || !loss.IsOpen()) {
			forget(loss, log.Broker)
			loss.Followed = true
		}
	}
}

// AcceptLoss records an operator's consent to lose the metadata that only brokers have. It changes nothing unless a loss is open.
func AcceptLoss(v *View) Result {
	loss := v.Image.Loss()
	if !loss.IsOpen() {
		return Result{}
	}
	loss.Accepted = true
	return Result{Records: []records.Record{loss.Record()}}
}
