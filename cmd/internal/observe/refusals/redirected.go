package refusals

// This file finds the brokers that keep asking this standby for the metadata log. A broker that is told the leader goes
// there and stays, so one that keeps coming back runs, but cannot reach it. The active controller only sees its silence.

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// redirectTimeout is how long a broker may keep coming back. That is longer than a failover takes.
	redirectTimeout = 15 * time.Second
	// redirectWindow is the pause that ends a series. Between two visits, the broker tries the leader and other standbys.
	redirectWindow = 45 * time.Second
)

// redirects is a series of fetches of one node, whose responses have all named the same other leader.
type redirects struct {
	leaderEpoch     int32
	firstAt, lastAt time.Time
}

func (s redirects) haveEnded() bool { return time.Since(s.lastAt) > redirectWindow }

// recordRedirect continues or begins the series of a node, if a response that does not serve the log names a leader.
func (r *Recorder) recordRedirect(id int32, resp kmsg.Response) {
	partition := fetchedPartition(resp)
	if partition == nil || partition.ErrorCode == 0 || partition.CurrentLeader.LeaderID < 0 {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	series, known := r.redirected[id]
	if !known && len(r.redirected) >= maxFetchers {
		return
	}
	if epoch := partition.CurrentLeader.LeaderEpoch; series.haveEnded() || series.leaderEpoch != epoch {
		series = redirects{leaderEpoch: epoch, firstAt: time.Now()}
	}
	series.lastAt = time.Now()
	r.redirected[id] = series
}

// Redirected returns the sorted ids of the nodes that keep coming back, and forgets those that have stopped.
func (r *Recorder) Redirected() []int32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.redirected, func(_ int32, series redirects) bool { return series.haveEnded() })

	var ids []int32
	for id, series := range r.redirected {
		if series.lastAt.Sub(series.firstAt) >= redirectTimeout {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}
