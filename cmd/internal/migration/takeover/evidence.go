package takeover

// A volume may be an old copy, whose log lacks committed records. So a node that waits to take over collects evidence
// of what is committed: the high watermarks that its checkpoint, Apache's leader and the brokers show. Package
// agreement lets no log win that ends before them.

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/migration/agreement"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// fetchVersionWithHighWatermark is the first version of Fetch in which a replica sends its own high watermark.
const fetchVersionWithHighWatermark = 18

// checkpointEvidence returns the end of Apache's checkpoint, which has only committed records.
func checkpointEvidence(old *migrate.Apache) agreement.Evidence {
	if old.Checkpoint == nil {
		return agreement.Evidence{}
	}
	source := fmt.Sprintf("the checkpoint of node %d", old.Node)
	return agreement.Evidence{Offset: old.Checkpoint.EndOffset, Epoch: old.Checkpoint.Epoch, Source: source}
}

// recordLeader records the high watermark of a leader. It returns why this node cannot rehearse with it, or nothing.
func (t *Takeover) recordLeader(own agreement.Log, quorum *client.Quorum) agreement.Reason {
	var voters []agreement.Voter
	for _, member := range quorum.Voters() {
		voter := agreement.Voter{ID: member.ID}
		if member.DirectoryID != records.ZeroUUID {
			voter.Directory = member.DirectoryID.String()
		}
		voters = append(voters, voter)
	}

	evidence, whyNot := agreement.LeaderEvidence(own, quorum.Epoch, quorum.End, voters)
	evidence.Source = fmt.Sprintf("Apache's leader %d", quorum.Leader)
	t.addEvidence(evidence)
	return whyNot
}

func (t *Takeover) addEvidence(evidence agreement.Evidence) {
	t.update(func(f *facts) { f.committed = f.committed.Merge(evidence) })
}

// fetchPermission returns the check whether a caller may fetch the log as a broker, by the ACLs in Apache's log.
func fetchPermission(a *access.Authorizer, img *image.Image) func(access.Caller) bool {
	return func(from access.Caller) bool { return a.Allowed(img, from, access.ClusterAction, access.Cluster) }
}

// Begin answers brokers until the node's controller does. It only redirects them to Apache's leader, and takes the
// evidence in their Fetch requests.
func (t *Takeover) Begin(ctx context.Context, from access.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	if fetch, ok := req.(*kmsg.FetchRequest); ok {
		t.recordFetch(from, fetch)
	}
	return t.signpost.Begin(ctx, from, req)
}

// recordFetch records the high watermark of a broker.
func (t *Takeover) recordFetch(from access.Caller, req *kmsg.FetchRequest) {
	f := t.snapshot()
	if f.mayFetch == nil || req.Version < fetchVersionWithHighWatermark {
		return
	}

	// Only an authorized broker of this cluster counts. Otherwise any client could stop the migration with a veto.
	sameCluster := req.ClusterID != nil && *req.ClusterID == f.cluster
	hasOnePartition := len(req.Topics) == 1 && len(req.Topics[0].Partitions) == 1
	if !sameCluster || !hasOnePartition || !f.mayFetch(from) {
		return
	}

	position := req.Topics[0].Partitions[0]
	evidence := agreement.BrokerEvidence(f.log, position.LastFetchedEpoch, position.FetchOffset, position.HighWatermark)
	evidence.Source = fmt.Sprintf("broker %d", req.ReplicaState.ID)

	// Most requests show nothing new, and need not wake Run.
	if f.committed.Merge(evidence) != f.committed {
		t.addEvidence(evidence)
	}
}
