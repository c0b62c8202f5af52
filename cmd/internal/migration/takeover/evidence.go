package takeover

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/migration/agreement"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// checkpointEvidence returns the end of Apache's checkpoint, which has only committed records.
func checkpointEvidence(old *migrate.Apache) agreement.Evidence {
	if old.Checkpoint == nil {
		return agreement.Evidence{}
	}
	source := fmt.Sprintf("the checkpoint of node %d", old.Node)
	return agreement.Evidence{Offset: old.Checkpoint.EndOffset, Epoch: old.Checkpoint.Epoch, Source: source}
}

// noteLeader notes the high watermark of a leader, and returns why this node cannot rehearse with it.
func (t *Takeover) noteLeader(own agreement.Log, q *client.Quorum) agreement.Reason {
	var voters []agreement.Voter
	for _, m := range q.Voters() {
		v := agreement.Voter{ID: m.ID}
		if m.DirectoryID != records.ZeroUUID {
			v.Directory = m.DirectoryID.String()
		}
		voters = append(voters, v)
	}
	e, whyNot := agreement.LeaderEvidence(own, q.Epoch, q.End, voters)
	e.Source = fmt.Sprintf("Apache's leader %d", q.Leader)
	t.update(func(f *facts) { f.committed = f.committed.Merge(e) })
	return whyNot
}

// fetchPermission returns the check of a broker's permission, by the ACLs in Apache's log.
func fetchPermission(a *access.Authorizer, img *image.Image) func(access.Caller) bool {
	return func(from access.Caller) bool { return a.Allowed(img, from, access.ClusterAction, access.Cluster) }
}

// Begin answers brokers as a signpost, until the node's controller does.
func (t *Takeover) Begin(ctx context.Context, from access.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	if fetch, ok := req.(*kmsg.FetchRequest); ok {
		t.noteFetch(from, fetch)
	}
	return t.signpost.Begin(ctx, from, req)
}

// noteFetch notes the high watermark of a broker. A Fetch has it since version 18.
func (t *Takeover) noteFetch(from access.Caller, req *kmsg.FetchRequest) {
	f := t.snapshot()
	if f.mayFetch == nil || req.Version < 18 || req.ClusterID == nil || *req.ClusterID != f.cluster ||
		len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1 || !f.mayFetch(from) {
		return
	}
	at := req.Topics[0].Partitions[0]
	e := agreement.BrokerEvidence(f.log, at.LastFetchedEpoch, at.FetchOffset, at.HighWatermark)
	e.Source = fmt.Sprintf("broker %d", req.ReplicaState.ID)
	if f.committed.Merge(e) != f.committed {
		t.update(func(f *facts) { f.committed = f.committed.Merge(e) })
	}
}
