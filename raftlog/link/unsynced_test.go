package link

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

func TestUnsyncedEntriesLeaveOnceAndInOrder(t *testing.T) {
	type step func(*pipelineRig)
	var synced func()
	offer := func(index uint64) step {
		return func(r *pipelineRig) { synced = r.transport.OfferEntries([]*raft.Log{{Index: index, Term: 1}}, 0) }
	}
	sync := func(*pipelineRig) { synced() }
	depose := func(r *pipelineRig) { r.leader.deposed.Store(true) }
	raftSends := func(indexes ...uint64) step {
		req := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: indexes[0] - 1, PrevLogTerm: 1}
		for _, index := range indexes {
			req.Entries = append(req.Entries, &raft.Log{Index: index, Term: 1})
		}
		return func(r *pipelineRig) {
			if _, err := r.AppendEntries(req, new(raft.AppendEntriesResponse)); err != nil {
				r.t.Fatal(err)
			}
		}
	}

	for name, test := range map[string]struct {
		steps []step
		want  []uint64
	}{
		"during the write":          {[]step{raftSends(5), offer(6)}, []uint64{5, 6}},
		"not again by raft":         {[]step{raftSends(5), offer(6), sync, raftSends(6), raftSends(7)}, []uint64{5, 6, 7}},
		"nor beside later entries":  {[]step{raftSends(5), offer(6), sync, raftSends(6, 7, 8)}, []uint64{5, 6, 7, 8}},
		"in a new pipeline":         {[]step{offer(6)}, nil},
		"after a gap":               {[]step{raftSends(5), offer(7)}, []uint64{5}},
		"once the gap is closed":    {[]step{raftSends(5), offer(7), raftSends(6)}, []uint64{5, 6, 7}},
		"after the pipeline's term": {[]step{raftSends(5), depose, offer(6)}, []uint64{5}},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newPipelineRig(t)
			for _, step := range test.steps {
				step(r)
				synctest.Wait()
			}
			if !slices.Equal(r.received, test.want) {
				t.Errorf("%s: the follower gets the entries %v, expected %v", name, r.received, test.want)
			}
		})
	}
}
