package combined

import (
	"slices"

	"yakt/cmd/internal/migration/election"
	"yakt/records"
)

// tailBytes is how far an old voter may lag and still get the log from a term.
const tailBytes = 16 << 20

// A tail is the end of a log, in memory.
type tail struct {
	start   election.Position // before the batches
	batches []records.Batch
	size    int
}

func positionOf(b records.Batch) election.Position {
	return election.Position{Epoch: b.LeaderEpoch(), End: b.EndOffset()}
}

// add takes a copy of the next batch, and forgets the oldest ones.
func (t *tail) add(b records.Batch) {
	t.batches, t.size = append(t.batches, slices.Clone(b)), t.size+len(b)
	for t.size > tailBytes && len(t.batches) > 1 {
		t.start, t.size, t.batches = positionOf(t.batches[0]), t.size-len(t.batches[0]), t.batches[1:]
	}
}

func (t *tail) last() election.Position {
	if len(t.batches) == 0 {
		return t.start
	}
	return positionOf(t.batches[len(t.batches)-1])
}

func (t *tail) positions() []election.Position {
	all := []election.Position{t.start}
	for _, b := range t.batches {
		all = append(all, positionOf(b))
	}
	return all
}
