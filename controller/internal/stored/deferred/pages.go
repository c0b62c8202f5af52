package deferred

// This file converts between pages and configs. Keys and values are a stored format, which other releases read too.
// A release skips what it does not understand.

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/stored/ownstate"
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

// processPrefix returns the beginning of all keys of one process.
func processPrefix(broker int32, epoch int64) string {
	return fmt.Sprintf("%s%d.%d.", ownstate.DeferredPrefix, broker, epoch)
}

// key returns the name of the page's config, which ends with BROKER.EPOCH.FROM.TO.NUMBER.
func (id pageID) key() string {
	return fmt.Sprintf("%s%v.%v.%d", processPrefix(id.broker, id.epoch), id.From, id.To, id.number)
}

// parseKey is the reverse of pageID.key.
func parseKey(key string) (id pageID, ok bool) {
	parts := strings.ReplaceAll(strings.TrimPrefix(key, ownstate.DeferredPrefix), ".", " ")
	var from, to string
	if _, err := fmt.Sscanf(parts, "%d %d %s %s %d", &id.broker, &id.epoch, &from, &to, &id.number); err != nil {
		return pageID{}, false
	}

	// The comparison refuses an invalid directory too, and a key with further parts.
	id.From, _ = records.ParseUUID(from)
	id.To, _ = records.ParseUUID(to)
	return id, id.key() == key
}

// storedPages iterates over the pages whose keys have a prefix, with their values, by key. It skips the keys before from.
func storedPages(img *image.Image, prefix, from string) iter.Seq2[pageID, string] {
	return func(yield func(pageID, string) bool) {
		for key, value := range ownstate.WithPrefix(img, prefix) {
			if key < from {
				continue
			}
			if id, ok := parseKey(key); ok && !yield(id, value) {
				return
			}
		}
	}
}

// decodePage returns the page with a value, such as "TOPICID:0,1,7 TOPICID:3".
func decodePage(id pageID, value string) *page {
	p := &page{id: id}
	for entry := range strings.FieldsSeq(value) {
		topicText, numbers, _ := strings.Cut(entry, ":")
		topic, err := records.ParseUUID(topicText)
		if err != nil {
			continue
		}
		for text := range strings.SplitSeq(numbers, ",") {
			if number, err := strconv.ParseInt(text, 10, 32); err == nil {
				p.partitions = append(p.partitions, image.PartitionKey{Topic: topic, ID: int32(number)})
			}
		}
	}
	return p
}

// record returns the record that stores the page, or deletes it if it is empty.
func (p *page) record() *records.Config {
	r := ownstate.Record(p.id.key(), nil)
	if len(p.partitions) == 0 {
		return r
	}

	var value strings.Builder
	sorted := slices.SortedFunc(slices.Values(p.partitions), image.PartitionKey.Compare)
	for i, partition := range sorted {
		if i > 0 && sorted[i-1].Topic == partition.Topic {
			fmt.Fprintf(&value, ",%d", partition.ID)
		} else {
			fmt.Fprintf(&value, " %v:%d", partition.Topic, partition.ID)
		}
	}
	r.Value = new(strings.TrimSpace(value.String()))
	return r
}
