package rollback

// A rollback to Apache's controllers cannot be undone, so the leader rehearses it first. This file has that rehearsal.
// It lets each voter check itself, and adds what concerns the whole cluster. The result is a Plan, in which a problem
// prevents the rollback, and a note only informs the operator.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/combined"
	"yakt/cmd/internal/migration/oldcontrollers"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/raftlog"
	"yakt/records"
	"yakt/records/sleep"
)

const (
	// balancerTimeout lets the balancer finish a round, such as the one that cancels moves after an undo.
	balancerTimeout = 3 * time.Second
	// balancerPollInterval is the time between two looks at the balancer's progress meanwhile.
	balancerPollInterval = 50 * time.Millisecond
)

// rehearse checks whether the quorum could hand back, and changes nothing.
func (m *Member) rehearse(ctx context.Context, voters []records.Voter, img *image.Image) *Plan {
	log := m.log.Load()
	plan := &Plan{Cluster: log.ClusterID()}
	toCombinedNodes := m.settings.Beside != nil

	// The other controllers are asked while this node does its own checks.
	var asking sync.WaitGroup
	var oldControllers []string
	asking.Go(func() { plan.Nodes = m.checkVoters(ctx, voters, img) })
	if !toCombinedNodes {
		asking.Go(func() { oldControllers = oldcontrollers.Running(ctx, m.settings.ControllerAddrs(), m.security.TLS) })
	}

	plan.Problems = m.checkGoals(ctx)
	plan.Problems = append(plan.Problems, checkRestore(m.controller.Image())...)
	var err error
	plan.Kafka, err = oldestKafka(ctx, log, img)
	if err != nil {
		plan.Problems = append(plan.Problems, "cannot read the log: "+err.Error())
	}
	asking.Wait()

	// This follows the slow checks, because a topic can begin to grow during them without anybody's request.
	plan.Problems = append(plan.Problems, checkHeldTopics(m.controller.Image())...)

	checkMajority(plan)
	checkNobodyJoins(plan, log)
	if !toCombinedNodes {
		m.checkOldControllers(plan, oldControllers)
	}
	m.checkBrokers(plan, img)
	checkSharedDirectories(plan)
	return plan
}

// checkVoters lets all voters check themselves at once. The results are in the order of their ids.
func (m *Member) checkVoters(ctx context.Context, voters []records.Voter, img *image.Image) []Node {
	nodes := peers.All(voters, func(voter records.Voter) Node {
		node := m.checkVoter(ctx, voter, img)
		node.ID = voter.ID
		node.Endpoint = endpoint(voter)
		return node
	})
	slices.SortFunc(nodes, func(a, b Node) int { return int(a.ID) - int(b.ID) })
	return nodes
}

// checkVoter lets a voter check itself. For an unreachable voter, it uses the last registration.
func (m *Member) checkVoter(ctx context.Context, voter records.Voter, img *image.Image) Node {
	q := checkNode
	toCombinedNodes := m.settings.Beside != nil
	if toCombinedNodes {
		q = checkNodeBeside
	}
	if voter.ID == m.settings.NodeID {
		return m.answer(ctx, q, raftlog.Sender{}).Self
	}

	answer, err := m.ask(ctx, peers.AddrOf(voter), q)
	switch {
	case errors.Is(err, errNotServing):
		return notReadyNode(err.Error())
	case errors.Is(err, os.ErrInvalid): // It has refused the handshake.
		return notReadyNode(fmt.Sprintf("it refuses the leader: %v", err))
	case err != nil:
		return downNode(voter.ID, img)
	case answer.Self.ID != voter.ID:
		return notReadyNode(fmt.Sprintf("a different node, %d, answers at its address; start the right node there, "+
			"or remove this voter from the quorum", answer.Self.ID))
	case answer.Refusal != "":
		return notReadyNode(answer.Refusal)
	}
	return answer.Self
}

func notReadyNode(problem string) Node { return Node{State: NotReady, Problems: []string{problem}} }

// downNode describes a voter that does not answer. It can hand back later, if its last registration shows a release that
// knows the last entry. An older one would exit at that entry.
func downNode(id int32, img *image.Image) Node {
	registration, isRegistered := img.Controller(id)
	isRollback := func(f records.FeatureRange) bool { return f.Name == Feature }
	if !isRegistered || !slices.ContainsFunc(registration.Features, isRollback) {
		problem := fmt.Sprintf("it does not answer, and may have a release that cannot roll back; start it with this release, or run "+
			"`yakt quorum remove %d`", id)
		return Node{State: Down, Problems: []string{problem}}
	}
	return Node{State: Down, Notes: []string{"it is down, so it was not checked; start YAKt there once more, so that it rolls back"}}
}

// checkGoals returns a problem while the balancer has throttles, or may set some before the last
// entry. Apache's controller would leave them for ever. It first waits a little for the balancer to come to rest.
func (m *Member) checkGoals(ctx context.Context) (problems []string) {
	ctx, cancel := context.WithTimeout(ctx, balancerTimeout)
	defer cancel()

	for {
		progress := m.controller.GoalProgress()
		if progress == nil {
			return nil // This node no longer leads, so it will commit nothing.
		}
		isIdle := progress.State == report.GoalsReached || progress.State == report.GoalsPaused
		if isIdle && !report.Throttling(m.controller.Image()) {
			return nil
		}
		if sleep.For(ctx, balancerPollInterval) {
			continue
		}

		// The time is up. A move cannot be cancelled while its partition has no leader. So that there is always a way
		// back, throttles are no problem once all goals are undone. The notes then say how to remove them.
		if len(progress.Goals) == 0 {
			return nil
		}
		return []string{"YAKt's balancer is still working, and Apache's controller would never remove the replication throttles of its " +
			"moves; run `yakt goals --pause`, and wait until `yakt goals` lists no running move. To cancel the moves instead, " +
			"remove each goal with --undo"}
	}
}

// checkHeldTopics returns a problem while a topic's min.insync.replicas is lowered for a move. Apache's controller would never
// raise it again, and the topic would acknowledge messages on one replica for good.
func checkHeldTopics(img *image.Image) (problems []string) {
	held := report.HeldTopics(img)
	if len(held) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("YAKt has lowered min.insync.replicas of topic %s while its partitions move (%d such topics in all), and "+
		"Apache's controller would never raise it again; wait for the moves or cancel them, or set that config on the topic yourself",
		held[0], len(held))}
}

// checkRestore returns a problem while brokers or partitions wait after a restore. Apache's controller would elect the backup's leaders, and
// the replicas with later messages would truncate their logs.
func checkRestore(img *image.Image) (problems []string) {
	if img.Loss().IsOpen() {
		return []string{"a broker may have newer metadata than the controllers, and Apache's controller would serve it the older; " +
			"follow `yakt status` first"}
	}
	if img.Restore() == nil {
		return nil
	}
	return []string{"partitions still wait for a leader after a restore, and Apache's controller would elect stale replicas; " +
		"follow `yakt status` first"}
}

// checkMajority adds a problem unless a majority of the voters has answered. Fewer could not commit the last entry.
func checkMajority(plan *Plan) {
	down := 0
	for _, node := range plan.Nodes {
		if node.State == Down {
			down++
		}
	}
	if 2*down >= len(plan.Nodes) {
		plan.Problems = append(plan.Problems, "a majority of the voters must answer; start the ones that are down")
	}
}

// checkNobodyJoins adds a problem for each member that does not vote yet, and that the last entry would leave out.
func checkNobodyJoins(plan *Plan, log *raftlog.Log) {
	log.Progress(func(id int32, _ records.UUID, votes bool, _ int64, _, _ time.Time) {
		if !votes {
			plan.Problems = append(plan.Problems, fmt.Sprintf("node %d is joining the quorum; wait until it votes, "+
				"or run `yakt quorum remove %[1]d`", id))
		}
	})
}

// checkOldControllers looks at Apache's controllers that were never replaced. running has the addresses of those that
// answer. Their logs are from before the migration, so a controller with a handed-back log never votes for them. They
// are a problem if they are a majority by themselves. Otherwise the operator only learns that they will not be voters.
func (m *Member) checkOldControllers(plan *Plan, running []string) {
	controllers := max(m.settings.NamedVoters(), len(running)+len(plan.Nodes))
	switch {
	case 2*len(running) > controllers:
		plan.Problems = append(plan.Problems, fmt.Sprintf("Apache's old controllers at %s could elect a leader with the "+
			"log from before the migration; stop them, and run `yakt migrate seal DIR` there",
			strings.Join(running, ", ")))
	case controllers > len(plan.Nodes):
		plan.Notes = append(plan.Notes, fmt.Sprintf("there are %d controllers, but only the %d voters roll back, "+
			"and the others become observers. Let the others join YAKt's quorum first, "+
			"or add each to Apache's quorum afterwards with `kafka-metadata-quorum.sh add-controller`", controllers, len(plan.Nodes)))
	}
}

// checkBrokers looks for brokers that know records which the log lacks. YAKt lets them wait, but
// Apache's controllers would halt them.
func (m *Member) checkBrokers(plan *Plan, img *image.Image) {
	const advice = `see "A broker's metadata log is ahead" in docs/recover/disasters.md`
	waiting := m.controller.WaitingBrokers()
	if len(waiting) > 0 {
		plan.Problems = append(plan.Problems, fmt.Sprintf(
			"the brokers %v have a metadata log that is ahead of the quorum's, and Apache's controllers would halt them; %s", waiting, advice))
	}

	// A log that was continued without a proof that it is complete may lack records too. A fenced broker that registered
	// before that place may not have shown yet what it knows. A broker's epoch is the offset of its registration.
	continuation := datadir.LastContinuation(img)
	if continuation == nil || continuation.Proven != 0 {
		return
	}
	for broker := range img.Brokers() {
		if broker.Fenced && broker.Epoch < continuation.Offset {
			plan.Notes = append(plan.Notes, fmt.Sprintf("broker %d is fenced, and its metadata log may be ahead of the quorum's since "+
				"offset %d; Apache's controllers would then halt it, so start it before the rollback, "+
				"while YAKt can check its log", broker.ID, continuation.Offset))
		}
	}
}

// checkSharedDirectories looks for nodes on one host that name the same directory. That is fine in containers, so it
// is only a note.
func checkSharedDirectories(plan *Plan) {
	type location struct{ host, dir string }
	users := map[location]int32{}

	for _, node := range plan.Nodes {
		host, _, _ := net.SplitHostPort(node.Address())
		at := location{host: host, dir: node.Dir}
		other, isShared := users[at]
		if isShared && node.Dir != "" {
			plan.Notes = append(plan.Notes, fmt.Sprintf("the nodes %d and %d have the same host and directory; only one of them can roll "+
				"back there, unless they run in containers", other, node.ID))
		}
		users[at] = node.ID
	}
}

// checkCombined adds to a plan whether the combined nodes, which are both broker and controller, could take the log
// back. It returns them as Apache's voters.
func (m *Member) checkCombined(ctx context.Context, plan *Plan, img *image.Image) []records.Voter {
	response, err := m.controller.Handle(ctx, access.Caller{Internal: true}, client.NewDescribeQuorum())
	view, err := client.ViewOf(response, err)
	if view.Quorum == nil {
		if err == nil {
			err = errors.New("this node no longer leads")
		}
		plan.Problems = append(plan.Problems, err.Error()+"; repeat the command")
		return nil
	}

	caller := combined.Caller{Cluster: plan.Cluster, Self: records.Voter{ID: m.settings.NodeID}, Security: m.security}
	voters, rows, plainBrokers := caller.CheckFormer(ctx, img, view.Quorum)
	for _, id := range plainBrokers {
		plan.Notes = append(plan.Notes, fmt.Sprintf("node %d is only a broker, and does not become a voter", id))
	}
	for i, row := range rows {
		node := Node{State: Ready}
		if row.Problem != "" {
			node = notReadyNode(row.Problem)
		}
		node.ID = row.ID
		node.Endpoint = endpoint(voters[i])
		plan.Combined = append(plan.Combined, node)
	}

	isReady := func(node Node) bool { return node.State == Ready }
	if !slices.ContainsFunc(plan.Combined, isReady) {
		plan.Problems = append(plan.Problems, "no combined node is left. To roll back to dedicated controllers, restart each YAKt node "+
			"with the properties file of a dedicated controller")
	}
	return voters
}
