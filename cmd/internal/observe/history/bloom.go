package history

// This file has the Bloom filter by which a query skips the segments that do not mention what it asks for.
// Filters are stored, so a change to the hash or the probes would make queries miss events in older files.

import (
	"hash/fnv"
	"math"
	"slices"

	"yakt/controller/events"
)

// key is the hash of a topic, a broker, a principal or a type that a segment mentions.
type key uint64

func topicKey(name string) key     { return keyOf('t', name) }
func principalKey(name string) key { return keyOf('p', name) }
func brokerKey(id int32) key       { return keyOf('b', decimal(id)) }
func typeKey(kind events.Type) key { return keyOf('y', string(kind)) }

// keyOf hashes a value. The letter of its field keeps a topic apart from a principal of the same name.
func keyOf(field byte, value string) key {
	h := fnv.New64a()
	h.Write([]byte{field})
	h.Write([]byte(value))
	sum := h.Sum64()

	// FNV alone mixes similar names badly, so the sum is mixed again, with 2^64 divided by the golden ratio.
	sum ^= sum >> 32
	sum *= 0x9e3779b97f4a7c15
	sum ^= sum >> 29
	return key(sum)
}

// appendKeys appends the keys of what some rows mention. To save work, it leaves out most of those that a row shares
// with the one before it.
func appendKeys(keys []key, rows []row) []key {
	for i := range rows {
		r := &rows[i]
		isFirst := i == 0
		previous := &rows[max(i-1, 0)]

		keys = append(keys, topicKey(r.Topic))
		if isFirst || r.Type != previous.Type || r.Principal != previous.Principal {
			keys = append(keys, typeKey(r.Type), principalKey(r.Principal))
		}
		if r.Broker != nil && (isFirst || !same(r.Broker, previous.Broker)) {
			keys = append(keys, brokerKey(*r.Broker))
		}
		for _, id := range r.Brokers {
			if isFirst || !slices.Contains(previous.Brokers, id) {
				keys = append(keys, brokerKey(id))
			}
		}
	}
	return keys
}

// filter is a Bloom filter of keys. It errs for about one in a hundred of the keys that it does not have.
type filter []byte

const (
	// filterBitsPerKey is how much a filter grows with each key.
	filterBitsPerKey = 10
	// filterBaseBytes is the size of a filter without keys.
	filterBaseBytes = 8
	// minFilterBytes is the size below which a stored filter counts as damaged.
	minFilterBytes = 4
	// filterProbes is the number of bits that each key sets.
	filterProbes = 6
)

// newFilter returns a filter that has the keys. They may repeat.
func newFilter(keys []key) filter {
	distinct := slices.Clone(keys)
	slices.Sort(distinct)
	distinct = slices.Compact(distinct)

	f := make(filter, filterBaseBytes+len(distinct)*filterBitsPerKey/8)
	for _, k := range distinct {
		for i := range filterProbes {
			at, bit := f.probe(k, i)
			f[at] |= bit
		}
	}
	return f
}

// mayHave returns false if the filter certainly lacks the key.
func (f filter) mayHave(k key) bool {
	for i := range filterProbes {
		at, bit := f.probe(k, i)
		if f[at]&bit == 0 {
			return false
		}
	}
	return true
}

// probe returns the i-th bit of a key, as the index of a byte and a mask. The two halves of the key serve as the two
// hashes of double hashing.
func (f filter) probe(k key, i int) (at uint64, bit byte) {
	low := uint64(k & math.MaxUint32)
	high := uint64(k >> 32)
	n := (low + uint64(i)*high) % uint64(8*len(f))
	return n / 8, 1 << (n % 8)
}
