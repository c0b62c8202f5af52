package plan

// This file keeps stored.RestartedMarks. A broker is marked when it loses its claim to have all records of a partition
// that has too few replicas in sync. It keeps the mark until none of its partitions is like that.

import (
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
	"yakt/records/collections"
)

// needsLastKnownELR reports whether a partition with these replicas and this ISR depends on the replicas that have left it. A full ISR has
// enough copies without them. With a minimum of 1, a replica that has left lacks all later records (elr_recentisr.go).
func (rules topicRules) needsLastKnownELR(replicas, isr []int32) bool {
	minISR := rules.minISRFor(replicas)
	return minISR > 1 && len(isr) < minISR
}

// lostClaims has the brokers that a plan takes out of both the ISR and the ELR of such a partition. The usual cause is an
// unclean restart. A new log directory and a request that sets min.insync.replicas have the same effect.
type lostClaims map[int32]bool

// addChange adds the brokers of a change whose record is built.
func (lost *lostClaims) addChange(c *partitionChange) {
	// An unclean election gives up the records of the other replicas on purpose.
	if !c.elrEnabled || c.electedUnclean || !c.rules.needsLastKnownELR(c.replicas, c.isr) {
		return
	}
	for _, id := range c.replicas {
		hadClaim := c.old.InISR(id) || slices.Contains(c.old.ELR, id)
		hasClaim := slices.Contains(c.isr, id) || slices.Contains(c.elr, id)
		if hadClaim && !hasClaim {
			collections.Put(lost, id, true)
		}
	}
}

// appendMarks appends the records that mark some brokers. They belong to the operation that ends their claims, because after
// a failover nothing else would show those. Without unclean recovery nobody would read or clear the marks.
func (v *View) appendMarks(recs []records.Record, lost lostClaims) []records.Record {
	if len(lost) == 0 || v.Inquiry == nil {
		return recs
	}
	for _, id := range slices.Sorted(maps.Keys(lost)) {
		if !v.isMarked(id) {
			recs = append(recs, stored.RestartedMarks.Of(id).Set(true))
		}
	}
	return recs
}

// isMarked reports whether a broker may be in a last known ELR.
func (v *View) isMarked(broker int32) bool {
	return v.restartedMarks.get(v.Image, stored.RestartedMarks.Read)[broker]
}

// PruneLastKnownELR clears the marks of the brokers whose partitions all have min.insync.replicas in sync again, whether
// those brokers run or not. Only the controller calls it.
//
// Nothing else clears a mark. After a clean restart, the broker may still have the only copy of some records. After an
// election, the new leader may lose its own copy before another replica has joined its ISR.
func PruneLastKnownELR(v *View) Result {
	unneeded := stored.RestartedMarks.Read(v.Image)
	if len(unneeded) == 0 {
		return Result{}
	}

	var currentTopic *image.Topic
	var rules topicRules
	isUnneeded := func(id int32) bool { return unneeded[id] }
	v.Image.EachPartition(func(t *image.Topic, _ int32, p *image.Partition) bool {
		if !slices.ContainsFunc(p.Replicas, isUnneeded) {
			return true
		}
		if t != currentTopic {
			currentTopic = t
			rules = v.topicRules(t)
		}
		if rules.needsLastKnownELR(p.Replicas, p.ISR) {
			for _, id := range p.Replicas {
				delete(unneeded, id)
			}
		}
		return len(unneeded) > 0
	})

	var result Result
	for _, id := range slices.Sorted(maps.Keys(unneeded)) {
		result.Records = append(result.Records, stored.RestartedMarks.Of(id).Delete())
	}
	return result
}

// The next part repairs offline partitions whose metadata names no replica that may lead: the in-sync replicas (ISR) and the
// eligible leader replicas (ELR, KIP-966) are empty, and there is no last known leader. Earlier releases could leave that state.

// RestoreLastKnownLeaders makes the only replica of such a partition its last known leader, and elects it if it can lead.
// The plan passes over the partitions without a leader, in steps. Only the controller calls it.
//
// A partition with several replicas needs an unclean election. Any of them may have been out of sync for days, and as the
// last known leader it would win without an operator's consent wherever the logs cannot be compared.
func RestoreLastKnownLeaders(v *View) Result {
	if !v.Image.ELREnabled() {
		return Result{}
	}

	var recs []records.Record
	var restored []image.PartitionKey
	limit := max(v.stepRecords()/2, 1) // Each partition may take two records.
	v.Image.EachLeaderless(func(t *image.Topic, id int32, p *image.Partition) bool {
		hasCandidate := len(p.ISR)+len(p.ELR) > 0 || slices.ContainsFunc(p.LastKnownELR, p.HasReplica)
		if hasCandidate || len(p.Replicas) != 1 {
			return true
		}

		r := records.NewPartitionChange(t.ID, id)
		r.LastKnownELR = p.Replicas
		recs = append(recs, r)
		restored = append(restored, image.PartitionKey{Topic: t.ID, ID: id})
		return len(restored) < limit
	})
	if len(restored) == 0 {
		return Result{}
	}

	after := v.afterRecords(recs)
	recs, _ = after.appendTransition(recs, maxRecords, noTransition, after.distinctPartitions(restored))
	if len(restored) == limit {
		return Result{Records: recs, Rest: RestoreLastKnownLeaders}
	}
	return Result{Records: recs}
}
