package observers

// This file fits the size of responses to the link of each observer.
//
// A broker gives each Fetch and FetchSnapshot two seconds by default (controller.quorum.request.timeout.ms), however much of
// the response has arrived by then. It then asks again, and begins a snapshot anew. On a slow link it would never get a
// response of the size that it asks for. So it gets smaller ones, until they arrive quickly again.
//
// An observer has one request in progress, so its next request tells how long a response took and whether it arrived.

import (
	"cmp"
	"maps"
	"sync"
	"time"

	"yakt/wire/minrate"
)

const (
	// minResponseLimit is the lowest limit. Such a response takes half a second at the minimum rate.
	minResponseLimit = minrate.BytesPerSecond / 2
	// slowResponse is half of a broker's default timeout.
	slowResponse = time.Second
	// quickResponse is a time that is not slow even if it doubles.
	quickResponse = 400 * time.Millisecond
	// shrinkAfterLoss leads from a broker's usual 1 MiB to minResponseLimit in three timeouts.
	shrinkAfterLoss = 4
	// sizeMemory is how long an observer keeps its limit after its last large response.
	sizeMemory = 10 * time.Minute
	// catchUpSilence is how long an observer counts as catching up after a large response. It allows for some timeouts.
	catchUpSilence = 10 * time.Second
)

// A place is where a response begins: at an offset of the log, or at a position in the snapshot that ends at that offset.
type place struct {
	offset     int64
	inSnapshot bool
	position   int64
}

// follows reports whether an observer that asks for this place has received something from an earlier one.
func (p place) follows(earlier place) bool {
	switch {
	case p.offset != earlier.offset:
		return p.offset > earlier.offset
	case p.inSnapshot && earlier.inSnapshot:
		return p.position > earlier.position
	}
	return earlier.inSnapshot // The log continues the snapshot.
}

// A largeResponse is the latest response to an observer that says something about its link.
type largeResponse struct {
	from   place
	bytes  int
	sentAt time.Time
	// judged is set once the next request has arrived.
	judged bool
	// limit is the size for the observer's next responses.
	limit int
}

// responseSizes has a limit for the responses to each observer. Any goroutine may use it.
type responseSizes struct {
	// mu guards latest.
	mu sync.Mutex
	// latest has an entry by replica id, for at most maxObservers.
	latest map[int32]largeResponse
}

// recordRequest judges the previous response to an observer by its next request, and returns the limit for that request.
func (s *responseSizes) recordRequest(replica int32, asked place, now time.Time) (limit int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	last, known := s.latest[replica]
	if !known {
		return maxFetchBytes
	}
	took := now.Sub(last.sentAt)
	if took > sizeMemory {
		delete(s.latest, replica)
		return maxFetchBytes
	}
	if last.judged {
		return last.limit
	}

	// Records that are slow but arrive change nothing, since a busy broker would only need more requests. A snapshot must
	// not come close to the timeout, because one lost part wastes all earlier ones.
	arrived := asked.follows(last.from)
	switch {
	case took >= slowResponse && !arrived:
		last.limit = max(last.bytes/shrinkAfterLoss, minResponseLimit)
	case took >= slowResponse && last.from.inSnapshot:
		last.limit = max(last.bytes/2, minResponseLimit)
	case took < quickResponse && arrived:
		last.limit = min(max(2*last.bytes, last.limit), maxFetchBytes)
	}
	last.judged = true
	s.latest[replica] = last
	return last.limit
}

// recordResponse records the bytes of records, or of a snapshot, that an observer is about to get.
func (s *responseSizes) recordResponse(replica int32, from place, bytes int, now time.Time) {
	// Consumers have no id that tells them apart.
	if replica < 0 || bytes <= minResponseLimit/2 {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	last, known := s.latest[replica]
	if !known && len(s.latest) >= maxObservers {
		maps.DeleteFunc(s.latest, func(_ int32, r largeResponse) bool { return now.Sub(r.sentAt) > sizeMemory })
	}
	if known || len(s.latest) < maxObservers {
		s.latest[replica] = largeResponse{from: from, bytes: bytes, sentAt: now, limit: cmp.Or(last.limit, maxFetchBytes)}
	}
}

// anyCatchesUpBefore reports whether an observer is receiving the log before an offset, or a snapshot that ends before it.
func (s *responseSizes) anyCatchesUpBefore(offset int64, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, last := range s.latest {
		if last.from.offset < offset && now.Sub(last.sentAt).Abs() < catchUpSilence { // The clock may have gone back.
			return true
		}
	}
	return false
}
