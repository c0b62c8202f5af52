package image

import (
	"encoding/binary"
	"slices"

	"yakt/records"
)

// A cluster has far fewer placements of replicas than partitions. Therefore partitions share equal
// lists of brokers and directories and hold only pointers to them. A list is immutable. An empty
// list is a nil pointer.
type (
	idList struct {
		ids []int32
		// bits has the bit of each id modulo 64. A scan for one broker checks a list for each of a
		// million partitions. The bits save most of the reads of ids, which are elsewhere in
		// memory.
		bits uint64
		// usualDirs is the first list of directories that occurred with these replicas. Most partitions
		// with the same replicas have the same directories, and this check is faster than the
		// table.
		usualDirs *dirList
	}
	dirList struct{ ids []records.UUID }
)

// The form of an empty list outside of the package. In a PartitionChange, nil would mean
// "unchanged".
var (
	noIDs  = []int32{}
	noDirs = []records.UUID{}
)

func (l *idList) all() []int32 {
	if l == nil {
		return noIDs
	}
	return l.ids
}

func (l *idList) has(id int32) bool {
	return l != nil && l.bits&idBit(id) != 0 && slices.Contains(l.ids, id)
}

func idBit(id int32) uint64 { return 1 << (uint32(id) % 64) }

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
type listTables struct {
	ids  tree[string, *idList]
	dirs tree[string, *dirList]
}

// intern returns the shared list with these ids. It checks the hints before the table.
func (l *listTables) intern(o *owner, ids []int32, hints ...*idList) *idList {
	for _, h := range hints {
		if slices.Equal(ids, h.all()) {
			return h
		}
	}
	list, _ := l.internIDs(o, ids)
	return list
}

// internReplicas returns the shared lists with these replicas and directories.
func (l *listTables) internReplicas(o *owner, ids []int32, dirs []records.UUID) (*idList, *dirList) {
	list, created := l.internIDs(o, ids)
	switch {
	case created:
		list.usualDirs = l.internDirs(o, dirs) // no other goroutine has the list yet
		return list, list.usualDirs
	case list != nil && slices.Equal(dirs, list.usualDirs.all()):
		return list, list.usualDirs
	}
	return list, l.internDirs(o, dirs)
}

// internIDs returns the list with these ids and reports whether it is new.
func (l *listTables) internIDs(o *owner, ids []int32) (list *idList, created bool) {
	if len(ids) == 0 {
		return nil, false
	}
	var buf [64]byte
	key := buf[:0]
	for _, id := range ids {
		key = binary.BigEndian.AppendUint32(key, uint32(id))
	}
	if list, ok := l.ids.get(string(key)); ok {
		return list, false
	}
	if l.ids.len() >= maxLists {
		l.ids = tree[string, *idList]{}
	}
	list = &idList{ids: slices.Clone(ids)}
	for _, id := range ids {
		list.bits |= idBit(id)
	}
	l.ids.set(o, string(key), list)
	return list, true
}

// internDirs returns the list with these directories.
func (l *listTables) internDirs(o *owner, ids []records.UUID) *dirList {
	if len(ids) == 0 {
		return nil
	}
	var buf [128]byte
	key := buf[:0]
	for i := range ids {
		key = append(key, ids[i][:]...)
	}
	if list, ok := l.dirs.get(string(key)); ok {
		return list
	}
	if l.dirs.len() >= maxLists {
		l.dirs = tree[string, *dirList]{}
	}
	list := &dirList{ids: slices.Clone(ids)}
	l.dirs.set(o, string(key), list)
	return list
}
