package stored

// This file has the format of a page of deferred assignments:
//
//	subject   BROKER.EPOCH.FROM.TO.NUMBER
//	value     TOPICID:PARTITION,PARTITION TOPICID:PARTITION
//
// The process of BROKER with the broker epoch EPOCH has recreated the listed replicas in the directory TO, while their
// partitions name FROM. A replica is listed once for a process. Readers must check each entry against the broker and the
// partition, because an obsolete entry is deleted only after some time.

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/records"
)

// pageSize is the number of partitions that a page lists at most. Each takes up to 34 bytes, and the value of a config
// must not exceed 32,767.
const pageSize = 500

// page lists partitions for which one process of a broker has made the same assignment.
type page struct {
	id         pageID
	partitions []image.PartitionKey
}

// pageID is what the key of a page says.
type pageID struct {
	broker int32
	// epoch is the broker epoch of the process.
	epoch int64
	Assignment
	// number tells apart the pages that agree in all else.
	number int
}

// process returns the broker, and whether the process that has made the assignments is still the registered one.
func (id pageID) process(img *image.Image) (_ *image.Broker, isCurrent bool) {
	b, registered := img.Broker(id.broker)
	return b, registered && b.Epoch == id.epoch
}

// key returns the name of the page's config.
func (id pageID) key() string { return DeferredPages.Of(id).Name }

// record returns the record that stores the page, or deletes it if it is empty.
func (p *page) record() *records.Config {
	return DeferredPages.Of(p.id).SetOrDelete(p.partitions, len(p.partitions) > 0)
}

// storedPages iterates over the pages whose keys have a prefix, by key. It skips the keys before from.
func storedPages(img *image.Image, prefix, from string) iter.Seq[*page] {
	return func(yield func(*page) bool) {
		for name, text := range WithPrefix(img, prefix) {
			if name < from {
				continue
			}
			if id, partitions, ok := DeferredPages.Decode(name, text); ok && !yield(&page{id, partitions}) {
				return
			}
		}
	}
}

var (
	pageIDFormat = &format[pageID]{encode: pageID.encode, decode: decodePageID}
	pageFormat   = &format[[]image.PartitionKey]{encode: encodePage, decode: decodePage}
)

func (id pageID) encode() string {
	return fmt.Sprintf("%d.%d.%v.%v.%d", id.broker, id.epoch, id.From, id.To, id.number)
}

func decodePageID(text string) (id pageID, valid bool) {
	var from, to string
	if !scan(strings.ReplaceAll(text, ".", " "), "%d %d %s %s %d", &id.broker, &id.epoch, &from, &to, &id.number) {
		return pageID{}, false
	}

	// The comparison refuses an invalid directory too, and a key with further parts.
	id.From, _ = records.ParseUUID(from)
	id.To, _ = records.ParseUUID(to)
	return id, id.encode() == text
}

func encodePage(partitions []image.PartitionKey) string {
	var text strings.Builder
	sorted := slices.SortedFunc(slices.Values(partitions), image.PartitionKey.Compare)
	for i, partition := range sorted {
		if i > 0 && sorted[i-1].Topic == partition.Topic {
			fmt.Fprintf(&text, ",%d", partition.ID)
		} else {
			fmt.Fprintf(&text, " %v:%d", partition.Topic, partition.ID)
		}
	}
	return strings.TrimSpace(text.String())
}

// decodePage skips the entries that it does not understand.
func decodePage(text string) (partitions []image.PartitionKey, valid bool) {
	for entry := range strings.FieldsSeq(text) {
		topicText, numbers, _ := strings.Cut(entry, ":")
		topic, err := records.ParseUUID(topicText)
		if err != nil {
			continue
		}
		for part := range strings.SplitSeq(numbers, ",") {
			if id, err := strconv.ParseInt(part, 10, 32); err == nil {
				partitions = append(partitions, image.PartitionKey{Topic: topic, ID: int32(id)})
			}
		}
	}
	return partitions, true
}
