package node

// This file has what a node says about itself for the health checks.
//
// The verdict of /v1/health must not depend on the node that is asked. So that node sends DescribeQuorum to all
// voters, with a tagged field (KIP-482) of YAKt's own; facts_survey.go has that side. Each voter adds the facts that only it
// knows, and the leader's response also has the positions of all. This works with --http=off.

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/controller/access"
	"yakt/httpapi/health"
	"yakt/httpapi/risks"
	"yakt/raftlog"
	"yakt/records"
)

// factsTag is the tagged field of DescribeQuorum that asks a node for its facts. The response has them in the same
// field, as JSON. The number follows report.StopRisksTag.
const factsTag = 0x59414c

// describeQuorum lets the controller answer DescribeQuorum, and adds what the request asks for in YAKt's own
// tagged fields: the facts of this node, the snapshots that it sends, and whether each node is safe to stop.
func (n *Node) describeQuorum(
	ctx context.Context, from access.Caller, req *kmsg.DescribeQuorumRequest,
) (finish func() (kmsg.Response, error), ready bool) {
	controllerFinish, controllerReady := n.controller.Begin(ctx, from, req)
	wantsFacts := hasTag(&req.UnknownTags, factsTag)
	wantsStops := hasTag(&req.UnknownTags, client.StopsTag)

	finish = func() (kmsg.Response, error) {
		resp, err := controllerFinish()

		// The controller has checked the permission. A caller that it refuses must not get the additions either.
		described, ok := resp.(*kmsg.DescribeQuorumResponse)
		if !ok || described.ErrorCode != 0 {
			return resp, err
		}

		if wantsFacts {
			text, _ := json.Marshal(n.visibleFacts(from)) // Plain data cannot fail to encode.
			described.UnknownTags.Set(factsTag, text)
		}
		if hasTag(&req.UnknownTags, client.SnapshotsTag) {
			text, _ := json.Marshal(n.log.SnapshotTransfers())
			described.UnknownTags.Set(client.SnapshotsTag, text)
		}
		if wantsStops {
			n.addStops(ctx, described)
		}
		return resp, err
	}

	// The answers about stops wait for a survey of all voters.
	return finish, controllerReady && !wantsStops
}

// hasTag reports whether a tagged field is present, with whatever value.
func hasTag(tags *kmsg.Tags, wanted uint32) bool {
	found := false
	tags.Each(func(tag uint32, _ []byte) {
		if tag == wanted {
			found = true
		}
	})
	return found
}

// addStops adds to a response what `yakt can-stop` would say about each node. It adds nothing if ctx ends first.
func (n *Node) addStops(ctx context.Context, resp *kmsg.DescribeQuorumResponse) {
	facts, err := n.heardFacts(ctx)
	if err != nil {
		return
	}
	stops := facts.Stops(n.controller.Image())
	text, _ := json.Marshal(stops) // Plain data cannot fail to encode.
	resp.UnknownTags.Set(client.StopsTag, text)
}

// visibleFacts returns this node's report for a caller. The request only needs Describe on the cluster, and must be no way
// around the permissions for configs and for the names of refused topics.
func (n *Node) visibleFacts(from access.Caller) health.Node {
	facts := n.ownFacts()
	authorizer := n.settings.Authorizer
	img := n.controller.Image()

	if !authorizer.Allowed(img, from, access.DescribeConfigs, access.Cluster) {
		facts = facts.WithoutConfigs()
	}
	facts.UnplacedTopics = slices.DeleteFunc(facts.UnplacedTopics, func(refusal health.RefusedTopic) bool {
		return !authorizer.Allowed(img, from, access.Describe, access.Topic(refusal.Topic))
	})
	return facts
}

// ownFacts returns this node's report on itself.
func (n *Node) ownFacts() health.Node {
	log := n.log.Metrics()
	facts := health.Node{
		ID:             n.controller.NodeID(),
		ClusterID:      n.log.ClusterID(),
		Directory:      n.log.DirectoryID().String(),
		BrokersAhead:   n.controller.BrokersAhead(),
		NamedVoters:    n.settings.NamedVoters(),
		StaticVoters:   n.settings.StaticVoters(),
		FreeBytes:      log.FreeBytes,
		EndOffset:      log.EndOffset,
		DiskFull:       n.log.DiskLow(),
		Certificates:   n.security.Expiries(),
		OldControllers: n.oldControllers.Found(),
		Panics:         n.panics.recent(),
		FailingTasks:   n.tasks.Failing(),
		Snapshots:      n.describeSnapshots(),
		LogAccess:      n.logAccess.Results(),
	}
	n.addImpairments(&facts)
	n.addRefusals(&facts)
	n.addSettings(&facts)

	facts.Active = n.controller.Active()
	if facts.Active {
		n.addActiveControllerFacts(&facts)
	}
	return facts
}

// describeSnapshots says how far each controller is to which this node sends a snapshot.
func (n *Node) describeSnapshots() map[int32]string {
	progress := map[int32]string{}
	for id, transfer := range n.log.SnapshotTransfers() {
		progress[id] = client.Snapshot(transfer).Progress()
	}
	return progress
}

// addImpairments adds the evidence that this node works only in part.
func (n *Node) addImpairments(facts *health.Node) {
	// The standing has what this node knows from its calls with the other members.
	standing := n.log.Standing()
	facts.SetAside = n.log.QuarantineReason()
	facts.LostFile = n.log.LostFile()
	facts.Stuck = n.whyStuck()
	facts.NotVoter = !n.log.MayStand()
	facts.CutOff = !standing.Connected
	facts.Uncalled = standing.Uncalled
	facts.Unheard = standing.Unheard
	facts.Differing = standing.Differing
	facts.Unresolved = n.unresolvedVoters()

	if err := n.security.CheckOwnCredential(); err != nil {
		facts.Credential = err.Error()
	}
	facts.Reload = n.security.RefusedFiles()

	leader, _ := n.controller.Leader()
	if n.awaitsAdmission(leader, standing) && facts.SetAside == "" {
		listedIn, _ := n.settings.ControllerListOrigin()
		facts.Unadmitted = fmt.Sprintf("it runs at %s, and reads its list of controllers from %s",
			n.settings.Advertise, listedIn)
	}
	facts.Strangers = n.describeRefusedPeers(standing)
}

// addRefusals adds what this node keeps refusing, and the logins of the brokers that it has accepted.
func (n *Node) addRefusals(facts *health.Node) {
	refusedRequests := n.refusals.RefusedBrokers(n.controller.WaitingBrokers())
	facts.Refused = append(n.controller.RefusedBrokers(), refusedRequests...)
	facts.RefusedTopics = n.refusals.RefusedTopics()
	facts.UnplacedTopics = n.refusals.UnplacedTopics()
	facts.Redirected = n.refusals.Redirected()
	facts.FailedLogins = n.refusals.FailedLogins()
	facts.BrokerLogins = n.refusals.BrokerLogins(context.Background()) // The lookups of users do not wait.
}

// knownLogins says as whom the brokers log in at this node, and this node at the brokers.
func (n *Node) knownLogins() risks.Logins {
	return risks.Logins{Brokers: n.refusals.BrokerCallers(), BrokerClient: n.brokerClient.Principal()}
}

// unresolvedVoters returns the other voters whose host names this node cannot resolve, with the reasons.
func (n *Node) unresolvedVoters() map[int32]string {
	reasons := map[int32]string{}
	for _, voter := range n.voters() {
		err := n.security.Unresolved(peers.AddrOf(voter))
		if err != nil && voter.ID != n.controller.NodeID() {
			reasons[voter.ID] = err.Error()
		}
	}
	return reasons
}

// describeRefusedPeers returns the processes that have the ids of a member, but that this node refuses at their
// address. Each may be that member after a move, or run on a copy of its data directory.
func (n *Node) describeRefusedPeers(standing raftlog.Standing) []health.Stranger {
	var all []health.Stranger
	for _, refused := range standing.Strangers {
		facts := health.Stranger{ID: refused.Node, Address: refused.Address, Why: refused.Why}
		if refused.Unlisted { // It would be admitted if the settings named its address.
			facts.Edit = n.settings.HowToList(refused.Node, refused.Address)
		}
		all = append(all, facts)
	}
	return all
}

// addActiveControllerFacts adds what only the active controller knows: the state of the brokers, of the balancer
// and of the policies, and the members that do not vote yet.
func (n *Node) addActiveControllerFacts(facts *health.Node) {
	facts.WaitingBrokers = n.controller.WaitingBrokers()
	facts.ShownLogs = n.controller.ShownLogs()
	facts.ServedBrokers = n.controller.ServedBrokers()
	facts.Brokers = n.controller.BrokerStatuses()
	facts.OnlyFetching = n.onlyFetching()
	facts.BrokersWithoutACL = n.refusals.BrokersWithoutACL(n.settings.Authorizer)
	facts.AuthorizingBrokers = n.controller.AuthorizingBrokers()
	facts.BrokersWithoutAuthorizer = n.controller.BrokersWithoutAuthorizer()
	facts.BrokersWithOwnDefaultFactor = n.controller.BrokersWithOwnDefaultFactor()
	facts.BrokerMinISRs = n.controller.BrokerMinISRs()
	facts.BrokerOverrides = brokerOverrides(n.controller.Image(), facts.BrokerMinISRs)
	facts.ConfigsNotApplied = n.controller.ConfigsNotApplied()
	facts.IgnoredBrokerKeys = n.ignoredBrokerKeys()
	facts.BrokerCertificates = n.brokerCertificates.Expiries()
	facts.Goals = n.controller.GoalProgress()
	facts.LeaderReturns = n.controller.LeaderReturns()
	facts.Watch = n.controller.Watched()
	facts.PendingDefaults = n.controller.PendingDefaults()
	facts.Recoveries = n.controller.Recoveries()
	facts.RecoveryOff = !n.settings.UncleanRecovery

	n.log.Progress(func(id int32, _ records.UUID, isVoter bool, _ int64, _, _ time.Time) {
		if !isVoter {
			facts.Learners = append(facts.Learners, id)
		}
	})
}
