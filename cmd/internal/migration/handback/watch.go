package handback

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
	"yakt/wire"
)

// The nodes that know of the last entry stop raft, so a node that was down or cut off may never get
// it that way. It cannot commit anything either, because it has no majority without the entry. So it
// asks its peers from its start on, and whenever it hears no leader.

// watchInterval is the time without a leader after which a node asks, and between its questions.
const watchInterval = time.Second

// watch returns true once the last entry is known to be committed, or false if ctx ends first.
func (m *Member) watch(ctx context.Context) bool {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	var busy sync.Map // the addresses that are being asked
	for {
		addrs := m.log.Load().MissedPeers(watchInterval)
		if len(addrs) > 0 {
			addrs = append(addrs, m.settings.ControllerAddrs()...) // those in the log may be old
			addrs = append(addrs, cmp.Or(m.settings.Beside, new(config.Beside)).Servers...)
		}
		for _, addr := range addrs {
			if _, is := busy.LoadOrStore(addr, true); !is {
				asking.Go(func() {
					defer busy.Delete(addr)
					m.askPeer(ctx, addr)
				})
			}
		}
		select {
		case <-m.committed:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(watchInterval):
		}
	}
}

// askPeer passes the last entry to Committed if a peer proves it, and it lists this node or combined nodes.
func (m *Member) askPeer(ctx context.Context, addr string) {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	var last *records.HandBack
	if security.IsApache(ctx, addr, m.security.TLS) {
		last = m.askApache(ctx, addr)
	} else if a, err := m.ask(ctx, addr, State); err == nil {
		last = records.ParseHandBack(a.Entry)
	}
	if last == nil {
		return
	}
	own := migrate.ApacheDirectoryID(m.log.Load().DirectoryID())
	isOwn := func(v records.Voter) bool { return v.ID == m.settings.NodeID && v.DirectoryID == own }
	if !slices.ContainsFunc(last.Last.KRaftVoters().Voters, isOwn) && !m.isForCombined(last) {
		m.logger.Warn("a peer belongs to a quorum of Apache's controllers without this node", "peer", addr,
			"advice", "if the cluster has gone back to Apache, stop this node and run `yakt migrate seal DIR`")
		return
	}
	m.Committed(last)
}

// isForCombined reports whether an entry lists none of YAKt's nodes, and is not left from an earlier hand-back.
func (m *Member) isForCombined(last *records.HandBack) bool {
	log := m.log.Load()
	_, epoch := log.Leader()
	listed := func(v records.Voter) bool { return last.Lists(v.ID) }
	return m.settings.Beside != nil && !slices.ContainsFunc(log.LatestVoters(), listed) && last.Epoch-epoch >= records.RestoredGap
}

// askApache returns what stands for the last entry if Apache's controller at a peer's address shows
// that it was committed. Its voters tell whether that quorum continues this one.
func (m *Member) askApache(ctx context.Context, addr string) *records.HandBack {
	log := m.log.Load()
	epoch, q, err := m.describeApache(ctx, addr, log.ClusterID())
	if err != nil {
		m.logger.Warn("a peer runs Apache's controller, which does not answer", "peer", addr, "err", err)
		return nil
	}
	if m.settings.Beside != nil && q == nil { // idle controllers are no news
		return nil
	}
	_, own := log.Leader()
	pending := cmp.Or(log.PendingHandBack(), new(records.HandBack))
	var voters []records.Voter
	switch agreement.ProveHandBack(own, pending.Epoch, agreement.ApachePeer{
		Epoch: epoch, Leads: q != nil && q.End >= 0,
		RunsOnHandedBack: func() bool { return m.runsOnHandedBackDirectory(ctx, addr, epoch) },
	}) {
	case agreement.OldController:
		return nil
	case agreement.OwnEntry:
		return pending
	case agreement.LeadersVoters:
		for _, member := range q.Voters() {
			voters = append(voters, member.Voter())
		}
	case agreement.OwnVoters:
		for _, v := range log.LatestVoters() {
			v.DirectoryID = migrate.ApacheDirectoryID(v.DirectoryID)
			voters = append(voters, v)
		}
	default:
		m.logger.Warn("a peer runs Apache's controller; waiting for their leader", "peer", addr, "epoch", epoch)
		return nil
	}
	// The offset 0 matches no entry of this node, so it hands back the log that it has.
	last, err := records.NewHandBack(0, 0, records.Restoration{Time: time.Now()}, voters)
	if err != nil {
		return nil
	}
	last.Epoch = epoch
	return last
}

// runsOnHandedBackDirectory reports whether Apache's controller in this epoch has the directory id
// that a peer gives it after the last entry is committed. A controller refuses a pre-vote that is
// meant for another directory, and promises nothing by answering one.
func (m *Member) runsOnHandedBackDirectory(ctx context.Context, addr string, epoch int32) bool {
	conn, err := m.security.DialVoter(ctx, addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	log := m.log.Load()
	cluster := log.ClusterID()
	return slices.ContainsFunc(log.LatestVoters(), func(peer records.Voter) bool {
		req := kmsg.NewPtrVoteRequest()
		req.Version, req.ClusterID, req.VoterID = 2, &cluster, peer.ID
		req.Topics = []kmsg.VoteRequestTopic{{Topic: image.MetadataTopic, Partitions: []kmsg.VoteRequestTopicPartition{{
			PreVote: true, CandidateEpoch: epoch, CandidateID: m.settings.NodeID,
			CandidateDirectoryID: migrate.ApacheDirectoryID(log.DirectoryID()),
			VoterDirectoryID:     migrate.ApacheDirectoryID(peer.DirectoryID),
		}}}}
		resp, err := wire.Ask(ctx, conn, peers.ClientID, req)
		r, _ := resp.(*kmsg.VoteResponse)
		return err == nil && r.ErrorCode == 0 && len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 &&
			r.Topics[0].Partitions[0].ErrorCode == 0
	})
}

// describeApache returns the epoch of Apache's controller, and its quorum if it leads.
func (m *Member) describeApache(ctx context.Context, addr, cluster string) (int32, *client.Quorum, error) {
	conn, err := m.security.DialVoter(ctx, addr)
	if err != nil {
		return 0, nil, err
	}
	defer conn.Close()
	// Any controller refuses a Fetch of epoch 0, and names its own.
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version, fetch.ClusterID = 17, &cluster
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.CurrentLeaderEpoch, partition.LastFetchedEpoch = 0, 0
	fetch.Topics = []kmsg.FetchRequestTopic{{
		TopicID: records.MetadataTopicID, Partitions: []kmsg.FetchRequestTopicPartition{partition},
	}}
	resp, err := wire.Ask(ctx, conn, peers.ClientID, fetch)
	if err != nil {
		return 0, nil, err
	}
	fetched := resp.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(fetched.ErrorCode); err != nil {
		return 0, nil, err
	}
	if len(fetched.Topics) != 1 || len(fetched.Topics[0].Partitions) != 1 {
		return 0, nil, errors.New("the response to Fetch does not have the metadata log")
	}
	view, err := client.ViewOf(wire.Ask(ctx, conn, peers.ClientID, client.NewDescribeQuorum()))
	return fetched.Topics[0].Partitions[0].CurrentLeader.LeaderEpoch, view.Quorum, err
}
