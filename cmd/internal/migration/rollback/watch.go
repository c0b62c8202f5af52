package rollback

// A quorum hands its log back to Apache's controllers by committing one last entry. The nodes that know of that entry
// stop raft, so a node that was down or cut off may never get it by replication. Such a node cannot commit anything
// either, because a majority has the entry. So each node asks its peers at its start, and whenever it hears no leader.
//
// A peer that still runs YAKt shows the entry. If Apache's controller runs there by now, this file collects what
// agreement.ProveRollback needs, with the requests of Kafka's Raft protocol (KIP-595).

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/migration/agreement"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
	"yakt/wire"
)

const (
	// watchInterval is the time without a leader after which a node asks, and between its requests.
	watchInterval = time.Second
	// preVoteVersion is the first version of Vote with a pre-vote (KIP-996).
	preVoteVersion = 2
	// fetchVersion is the version of the Fetch that asks Apache's controller for its epoch.
	fetchVersion = 17
)

// watch returns true once the last entry is known to be committed, or false if ctx ends first.
func (m *Member) watch(ctx context.Context) bool {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()

	// inFlight has the addresses that are being asked. A slow peer gets no second request, and delays no other.
	var inFlight sync.Map
	for {
		for _, addr := range m.peersToAsk() {
			_, isBeingAsked := inFlight.LoadOrStore(addr, true)
			if isBeingAsked {
				continue
			}
			asking.Go(func() {
				defer inFlight.Delete(addr)
				m.askPeer(ctx, addr)
			})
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

// peersToAsk returns the addresses that may know of a rollback. There are none while this node has a leader.
func (m *Member) peersToAsk() []string {
	addrs := m.log.Load().MissedPeers(watchInterval)
	if len(addrs) == 0 {
		return nil
	}

	addrs = append(addrs, m.settings.ControllerAddrs()...) // Those in the log may be old.

	// Beside is set if this node runs beside combined nodes, which are both broker and controller. They lead after a
	// rollback.
	if m.settings.Beside != nil {
		addrs = append(addrs, m.settings.Beside.Servers...)
	}
	return addrs
}

// askPeer passes the last entry to Committed if a peer proves it, and it lists this node or combined nodes.
func (m *Member) askPeer(ctx context.Context, addr string) {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()

	last := m.lastEntryOfPeer(ctx, addr)
	if last == nil {
		return
	}

	// The peer may be left from an earlier rollback. Such an entry must not end the log of this quorum.
	if !m.isVoterIn(last) && !m.isForCombined(last) {
		m.logger.Warn("a peer belongs to a quorum of Apache's controllers that does not include this node", "peer", addr,
			"advice", "if the cluster was rolled back to Apache, stop this node and run `yakt migrate seal DIR`")
		return
	}
	m.Committed(last)
}

// lastEntryOfPeer returns the committed last entry that the controller at an address shows or proves, or nil.
func (m *Member) lastEntryOfPeer(ctx context.Context, addr string) *records.Rollback {
	if security.IsApache(ctx, addr, m.security.TLS) {
		return m.askApache(ctx, addr)
	}

	answer, err := m.ask(ctx, addr, State)
	if err != nil {
		return nil
	}
	return records.ParseRollback(answer.Entry)
}

// isVoterIn reports whether an entry names the directory that this node would write for Apache. Its id follows from that
// of the data directory, so only this node's own quorum can have named it.
func (m *Member) isVoterIn(last *records.Rollback) bool {
	ownDirectory := migrate.ApacheDirectoryID(m.log.Load().DirectoryID())
	isOwn := func(v records.Voter) bool { return v.ID == m.settings.NodeID && v.DirectoryID == ownDirectory }
	return slices.ContainsFunc(last.Last.KRaftVoters().Voters, isOwn)
}

// isForCombined reports whether an entry hands this quorum's log to combined nodes. It then lists none of YAKt's nodes.
func (m *Member) isForCombined(last *records.Rollback) bool {
	if m.settings.Beside == nil {
		return false
	}

	log := m.log.Load()
	_, epoch := log.Leader()
	isListed := func(v records.Voter) bool { return last.Lists(v.ID) }
	listsNodeOfYAKt := slices.ContainsFunc(log.LatestVoters(), isListed)
	// Each migration lets the epoch jump, so an entry from an earlier rollback is not this far above the node's epoch.
	isLaterMigration := last.Epoch-epoch >= records.RestoredGap
	return !listsNodeOfYAKt && isLaterMigration
}

// askApache returns what stands for the last entry if Apache's controller at a peer's address shows
// that it was committed, or else nil. Its voters tell whether that quorum continues this one.
func (m *Member) askApache(ctx context.Context, addr string) *records.Rollback {
	log := m.log.Load()
	apacheEpoch, quorum, err := m.describeApache(ctx, addr, log.ClusterID())
	if err != nil {
		m.logger.Warn("a peer runs Apache's controller, but does not describe its quorum, "+
			"so this node cannot tell whether the cluster has rolled back", "peer", addr, "err", err)
		return nil
	}
	// The controllers in combined nodes run all the time, so they are no news unless one of them leads.
	if m.settings.Beside != nil && quorum == nil {
		return nil
	}

	_, ownEpoch := log.Leader()
	stored := log.PendingRollback()
	if stored == nil {
		stored = new(records.Rollback) // Its epoch 0 tells ProveRollback that the node has no entry.
	}
	proof := agreement.ProveRollback(ownEpoch, stored.Epoch, agreement.ApachePeer{
		Epoch:            apacheEpoch,
		Leads:            quorum != nil && quorum.End >= 0, // A leader has a high watermark after its first commit.
		RunsOnHandedBack: func() bool { return m.runsOnHandedBackDirectory(ctx, addr, apacheEpoch) },
	})

	var voters []records.Voter
	switch proof {
	case agreement.OldController:
		return nil
	case agreement.OwnEntry:
		return stored
	case agreement.LeadersVoters:
		for _, member := range quorum.Voters() {
			voters = append(voters, member.Voter())
		}
	case agreement.OwnVoters:
		for _, voter := range log.LatestVoters() {
			voter.DirectoryID = migrate.ApacheDirectoryID(voter.DirectoryID)
			voters = append(voters, voter)
		}
	default:
		m.logger.Warn("a peer runs Apache's controller; waiting until Apache's controllers have a leader, "+
			"to learn whether the cluster has rolled back", "peer", addr, "epoch", apacheEpoch)
		return nil
	}
	return substituteEntry(voters, apacheEpoch)
}

// substituteEntry returns a stand-in for a last entry that this node has never seen, or nil if none can be encoded.
// Its offset 0 matches no entry of this node. So the node hands back only the log that it has, with which Apache's
// controller cannot stand for election.
func substituteEntry(voters []records.Voter, apacheEpoch int32) *records.Rollback {
	last, err := records.NewRollback(0, 0, records.Restoration{Time: time.Now()}, voters)
	if err != nil {
		return nil
	}
	last.Epoch = apacheEpoch
	return last
}

// runsOnHandedBackDirectory reports whether Apache's controller in this epoch has the directory id
// that a peer gives it after the last entry is committed. It tries the id of each voter with a pre-vote. A controller
// refuses a pre-vote that is meant for another directory, and promises nothing by answering one.
func (m *Member) runsOnHandedBackDirectory(ctx context.Context, addr string, epoch int32) bool {
	conn, err := m.security.DialVoter(ctx, addr)
	if err != nil {
		return false
	}
	defer conn.Close()

	for _, voter := range m.log.Load().LatestVoters() {
		resp, err := wire.Ask(ctx, conn, peers.ClientID, m.newPreVote(voter, epoch))
		if err == nil && hasNoError(resp.(*kmsg.VoteResponse)) {
			return true
		}
	}
	return false
}

// newPreVote returns a pre-vote that is meant for the directory which one of YAKt's voters hands back.
func (m *Member) newPreVote(voter records.Voter, epoch int32) *kmsg.VoteRequest {
	log := m.log.Load()
	partition := kmsg.VoteRequestTopicPartition{
		PreVote:              true,
		CandidateEpoch:       epoch,
		CandidateID:          m.settings.NodeID,
		CandidateDirectoryID: migrate.ApacheDirectoryID(log.DirectoryID()),
		VoterDirectoryID:     migrate.ApacheDirectoryID(voter.DirectoryID),
	}

	req := kmsg.NewPtrVoteRequest()
	req.Version = preVoteVersion
	req.ClusterID = new(log.ClusterID())
	req.VoterID = voter.ID
	req.Topics = []kmsg.VoteRequestTopic{{Topic: image.MetadataTopic, Partitions: []kmsg.VoteRequestTopicPartition{partition}}}
	return req
}

// hasNoError reports whether a controller has accepted a Vote as meant for it. It need not have granted its vote.
func hasNoError(resp *kmsg.VoteResponse) bool {
	hasOnePartition := len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1
	return resp.ErrorCode == 0 && hasOnePartition && resp.Topics[0].Partitions[0].ErrorCode == 0
}

// describeApache returns the epoch of Apache's controller, and its quorum if it leads.
func (m *Member) describeApache(ctx context.Context, addr, cluster string) (int32, *client.Quorum, error) {
	conn, err := m.security.DialVoter(ctx, addr)
	if err != nil {
		return 0, nil, err
	}
	defer conn.Close()

	epoch, err := askEpoch(ctx, conn, cluster)
	if err != nil {
		return 0, nil, err
	}
	resp, err := wire.Ask(ctx, conn, peers.ClientID, client.NewDescribeQuorum())
	view, err := client.ViewOf(resp, err)
	return epoch, view.Quorum, err
}

// askEpoch returns the epoch of a controller, which need not lead. It sends a Fetch of epoch 0, because any controller
// refuses that, and names its own.
func askEpoch(ctx context.Context, conn net.Conn, cluster string) (int32, error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.CurrentLeaderEpoch = 0
	partition.LastFetchedEpoch = 0

	req := kmsg.NewPtrFetchRequest()
	req.Version = fetchVersion
	req.ClusterID = &cluster
	req.Topics = []kmsg.FetchRequestTopic{{
		TopicID:    records.MetadataTopicID,
		Partitions: []kmsg.FetchRequestTopicPartition{partition},
	}}

	resp, err := wire.Ask(ctx, conn, peers.ClientID, req)
	if err != nil {
		return 0, err
	}
	fetched := resp.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(fetched.ErrorCode); err != nil {
		return 0, err
	}
	if len(fetched.Topics) != 1 || len(fetched.Topics[0].Partitions) != 1 {
		return 0, errors.New("the response to Fetch does not have the partition __cluster_metadata-0")
	}
	return fetched.Topics[0].Partitions[0].CurrentLeader.LeaderEpoch, nil
}
