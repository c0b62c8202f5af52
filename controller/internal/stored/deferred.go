package stored

// This file stores the assignments of replicas to log directories (KIP-858) that a controller has deferred.
//
// A broker that returns with a new disk starts its replicas again there, empty, and reports the new directory. While a
// partition has no leader, its metadata must not name that directory, or the empty replica could be elected
// (docs/design/elections.md#a-replica-in-a-new-directory-cannot-lead).
// But the broker does not repeat a report that was acknowledged, so every later controller has to know it.
//
// The assignments are therefore stored apart from their partitions. Every broker copies all stored keys at each change,
// so one key, a page, holds hundreds of assignments. deferred_pages.go has its format.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/collections"
)

// Assignment is a broker's report that it has started a replica again in another directory.
type Assignment struct {
	// From is the directory that the partition names, and that the broker lacks.
	From records.UUID
	// To is the directory in which the broker now has the replica.
	To records.UUID
}

// Applies reports whether the broker's replica of a partition still waits for the assignment: the partition names the
// same lost directory, and the new one works. A stored assignment counts only then, so it does no harm until [PruneAssignments]
// deletes it. That may be long after another release has changed the partition.
func (a Assignment) Applies(b *image.Broker, p *image.Partition) bool {
	named, isReplica := p.Directory(b.ID)
	return isReplica && named == a.From && !b.HasOnlineDir(a.From) && b.HasOnlineDir(a.To)
}

// Assignments has the stored assignments of one process of a broker. Those of its earlier processes do not count: its disks
// may have changed since, and each process reports its replicas again.
type Assignments struct {
	broker int32
	epoch  int64
	// pages has all pages of the process, including those that Delete has emptied.
	pages map[pageID]*page
	// pageOf has the page that lists a partition.
	pageOf map[image.PartitionKey]*page
	// changed has the pages that Put and Delete have touched.
	changed map[pageID]*page
}

// AssignmentsOf returns the assignments that an image has of the registered process of a broker. The caller may change them.
func AssignmentsOf(img *image.Image, b *image.Broker) *Assignments {
	s := &Assignments{broker: b.ID, epoch: b.Epoch}
	for p := range storedPages(img, fmt.Sprintf("%s%d.%d.", DeferredPages.Prefix, b.ID, b.Epoch), "") {
		collections.Put(&s.pages, p.id, p)
		for _, partition := range p.partitions {
			collections.Put(&s.pageOf, partition, p)
		}
	}
	return s
}

// Get returns the assignment of a partition, if there is one. It need not apply any more.
func (s *Assignments) Get(partition image.PartitionKey) (Assignment, bool) {
	p := s.pageOf[partition]
	if p == nil {
		return Assignment{}, false
	}
	return p.id.Assignment, true
}

// Put sets the assignment of a partition. A repetition changes nothing, so a broker's retries take no records.
func (s *Assignments) Put(partition image.PartitionKey, a Assignment) {
	if stored, found := s.Get(partition); found && stored == a {
		return
	}
	s.Delete(partition)

	id := pageID{broker: s.broker, epoch: s.epoch, Assignment: a}
	for s.pages[id] != nil && len(s.pages[id].partitions) >= pageSize {
		id.number++
	}
	if s.pages[id] == nil {
		collections.Put(&s.pages, id, &page{id: id})
	}

	p := s.pages[id]
	p.partitions = append(p.partitions, partition)
	collections.Put(&s.pageOf, partition, p)
	collections.Put(&s.changed, id, p)
}

// Delete removes the assignment of a partition, if there is one.
func (s *Assignments) Delete(partition image.PartitionKey) {
	p := s.pageOf[partition]
	if p == nil {
		return
	}

	p.partitions = slices.DeleteFunc(p.partitions, func(listed image.PartitionKey) bool { return listed == partition })
	delete(s.pageOf, partition)
	collections.Put(&s.changed, p.id, p)
}

// Records returns the records that store what Put and Delete have changed.
func (s *Assignments) Records() []records.Record {
	var recs []records.Record
	byKey := func(a, b *page) int { return strings.Compare(a.id.key(), b.id.key()) }
	for _, p := range slices.SortedFunc(maps.Values(s.changed), byKey) {
		recs = append(recs, p.record())
	}
	return recs
}

// BrokersWithAssignments returns the brokers whose registered process has stored assignments.
func BrokersWithAssignments(img *image.Image) map[int32]bool {
	brokers := map[int32]bool{}
	for id := range DeferredPages.Subjects(img) {
		if b, isCurrent := id.process(img); isCurrent {
			brokers[b.ID] = true
		}
	}
	return brokers
}

// PruneAssignments returns the records that delete assignments which no longer apply. It begins with the page at the key from, and
// stops once it has read limit assignments. next is then the key at which to continue, and otherwise empty.
func PruneAssignments(img *image.Image, from string, limit int) (recs []records.Record, next string) {
	read := 0
	for p := range storedPages(img, DeferredPages.Prefix, from) {
		if read >= limit {
			return recs, p.id.key()
		}

		listed := len(p.partitions)
		read += listed

		b, isCurrent := p.id.process(img)
		p.partitions = slices.DeleteFunc(p.partitions, func(at image.PartitionKey) bool {
			_, partition := at.Lookup(img)
			return !isCurrent || partition == nil || !p.id.Applies(b, partition)
		})
		if len(p.partitions) < listed {
			recs = append(recs, p.record())
		}
	}
	return recs, ""
}
