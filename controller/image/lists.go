package image

// This file interns the lists of partitions. A cluster has far fewer placements of replicas than partitions. Therefore
// partitions share equal lists of brokers and directories, and hold only pointers to them. A list is immutable. An empty
// list is a nil pointer.

import (
	"encoding/binary"
	"slices"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// idList is a shared list of broker ids, such as the replicas or the ISR of a partition.
type idList struct {
	ids []int32
	// bits has the idBit of each id. A scan for one broker checks a list for each of a million partitions. The bits
	// save most of the reads of ids, which are elsewhere in memory.
	bits uint64
	// usualDirs is the first list of directories that occurred with these replicas. Most partitions with the same
	// replicas have the same directories, and a comparison with this list is faster than the table.
	usualDirs *dirList
}

// dirList is a shared list of directory ids, one for each replica of a partition.
type dirList struct{ ids []records.UUID }

// noIDs and noDirs are the form of an empty list outside of the package. They are not nil, because in a PartitionChange
// nil would mean "unchanged".
var (
	noIDs  = []int32{}
	noDirs = []records.UUID{}
)

// all returns the ids, and never nil. The receiver may be nil.
func (l *idList) all() []int32 {
	if l == nil {
		return noIDs
	}
	return l.ids
}

// has reports whether the list contains a broker. The receiver may be nil. Several ids share a bit, so the bits can only
// rule an id out.
func (l *idList) has(id int32) bool {
	return l != nil && l.bits&idBit(id) != 0 && slices.Contains(l.ids, id)
}

// idBit returns the bit of a broker in idList.bits: the one with the number of its id modulo 64.
func idBit(id int32) uint64 { return 1 << (uint32(id) % 64) }

// all returns the directories, and never nil. The receiver may be nil.
func (l *dirList) all() []records.UUID {
	if l == nil {
		return noDirs
	}
	return l.ids
}

// maxLists limits each table of listTables. A full table is dropped and starts again. Partitions
// keep their lists, but do not share them with new ones. Kafka's placement in a cluster of hundreds
// of brokers stays far below the limit.
const maxLists = 1 << 16

// listTables finds the lists that partitions share. It belongs to the image, because an edit can be
// short-lived. The price is that it can hold lists that no partition uses any more.
//
// The key of a list is the bytes of its elements, one after another.
type listTables struct {
	ids  cow.Map[string, *idList]
	dirs cow.Map[string, *dirList]
}

// intern returns the shared list with these ids. The hints are lists that are likely to be equal, such as the replicas for
// an ISR. If one is, that saves the search in the table.
func (l *listTables) intern(o *cow.Owner, ids []int32, hints ...*idList) *idList {
	for _, hint := range hints {
		if slices.Equal(ids, hint.all()) {
			return hint
		}
	}

	list, _ := l.internIDs(o, ids)
	return list
}

// internReplicas returns the shared lists with these replicas and directories.
func (l *listTables) internReplicas(o *cow.Owner, ids []int32, dirs []records.UUID) (*idList, *dirList) {
	list, created := l.internIDs(o, ids)
	if created {
		// This write to a list is no data race, because no other goroutine has the list yet.
		list.usualDirs = l.internDirs(o, dirs)
		return list, list.usualDirs
	}

	if list != nil && slices.Equal(dirs, list.usualDirs.all()) {
		return list, list.usualDirs
	}
	return list, l.internDirs(o, dirs)
}

// internIDs returns the table's list with these ids. If there is none, it adds one and reports that.
func (l *listTables) internIDs(o *cow.Owner, ids []int32) (list *idList, created bool) {
	if len(ids) == 0 {
		return nil, false
	}

	var buf [keyBufferSize]byte
	key := buf[:0]
	for _, id := range ids {
		key = binary.BigEndian.AppendUint32(key, uint32(id))
	}
	if known, ok := cow.Get(&l.ids, string(key)); ok {
		return known, false
	}

	if cow.Len(&l.ids) >= maxLists {
		l.ids = cow.Map[string, *idList]{}
	}
	list = &idList{ids: slices.Clone(ids)}
	for _, id := range ids {
		list.bits |= idBit(id)
	}
	cow.Set(&l.ids, o, string(key), list)
	return list, true
}

// dirKeyBufferSize is the size of the array on the stack in which the key of a dirList is built. It has room for the
// directories of eight replicas.
const dirKeyBufferSize = 128

// internDirs returns the table's list with these directories. If there is none, it adds one.
func (l *listTables) internDirs(o *cow.Owner, ids []records.UUID) *dirList {
	if len(ids) == 0 {
		return nil
	}

	var buf [dirKeyBufferSize]byte
	key := buf[:0]
	for i := range ids {
		key = append(key, ids[i][:]...)
	}
	if known, ok := cow.Get(&l.dirs, string(key)); ok {
		return known
	}

	if cow.Len(&l.dirs) >= maxLists {
		l.dirs = cow.Map[string, *dirList]{}
	}
	list := &dirList{ids: slices.Clone(ids)}
	cow.Set(&l.dirs, o, string(key), list)
	return list
}
