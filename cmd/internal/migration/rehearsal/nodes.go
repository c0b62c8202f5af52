package rehearsal

// This file has the part of a rehearsal that looks at the cluster's controllers and brokers: whether voters are brokers
// too, and whether YAKt's nodes could connect to the voters. A problem prevents the migration, and a note does not.

import (
	"context"
	"fmt"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/records"
)

// checkNodes finds a cluster id that is too long for a quorum, voters that are brokers too, and brokers of Kafka 3.9.
func (r *Report) checkNodes() {
	if len(r.quorum.Cluster) > config.MaxClusterIDBytes && len(r.quorum.Voters()) > 1 {
		r.addProblem("with a cluster id of more than %d bytes, YAKt runs only a single controller; keep Apache's controllers, "+
			"or give up redundancy and remove the other voters first", config.MaxClusterIDBytes)
	}
	if r.image == nil {
		return
	}

	r.checkCombined()
	r.checkKafka39Brokers()
}

// findFormerBrokers asks each voter that is registered as a broker whether it still is one. The registration stays when
// a combined node becomes a controller of its own.
func (r *Report) findFormerBrokers(ctx context.Context, from *client.Client) {
	if r.image == nil || r.migrated {
		return
	}

	// The requests get a timeout of their own, since the trial migration may have used up that of ctx.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), peers.Timeout/2)
	defer cancel()
	voters := r.quorum.Voters()
	isFormer := peers.All(voters, func(voter client.Member) bool {
		broker, isRegistered := r.image.Broker(voter.ID)
		if !isRegistered || !broker.Fenced || len(voter.Endpoints) == 0 {
			return false
		}
		isBroker, err := from.IsAlsoBroker(ctx, voter.Address(), voter.ID)
		return err == nil && !isBroker
	})

	for i, voter := range voters {
		if isFormer[i] {
			r.formerBrokers = append(r.formerBrokers, voter)
		}
	}
}

// checkCombined finds voters that are brokers too. They migrate in another way, by an election among them. That needs
// all voters to be combined nodes, and the properties file of one of them.
func (r *Report) checkCombined() {
	// A controller of YAKt cannot have the id of a broker, and the checks below would take these voters for combined nodes.
	for _, voter := range r.formerBrokers {
		r.addProblem("node %d is only a controller, but is still registered as a broker. Move its replicas to other brokers, "+
			"if it has any, and run `kafka-cluster.sh unregister --bootstrap-controller %s --id %[1]d`", voter.ID, voter.Address())
	}
	if len(r.formerBrokers) > 0 {
		return
	}

	var combined, fenced, onKafka39 []int32
	for _, voter := range r.quorum.Voters() {
		broker, isBroker := r.image.Broker(voter.ID)
		if !isBroker {
			continue
		}
		combined = append(combined, voter.ID)
		if broker.Fenced {
			fenced = append(fenced, voter.ID)
		}
		if records.ReleaseOf(broker.Features).IsKafka39() {
			onKafka39 = append(onKafka39, voter.ID)
		}
	}
	r.combined = len(combined) > 0

	// A voter that is stopped, or does not tell its roles, may be a former broker as well.
	var ifFormer string
	if len(fenced) > 0 {
		ifFormer = fmt.Sprintf(". If the nodes %v are no longer brokers, remove those registrations instead, with "+
			"`kafka-cluster.sh unregister` while Apache's controllers run", fenced)
	}

	// The settings have Beside if they come from the file of a broker.
	hasBrokersFile := r.hasUsableSettings() && r.settings.applied.Beside != nil
	hasControllersFile := r.hasUsableSettings() && r.settings.applied.Beside == nil
	switch {
	case !r.combined && hasBrokersFile:
		r.addProblem("%s belongs to a broker, but the controllers are not brokers; use a controller's properties file", r.settings.file)
	case r.combined && r.isUnderStrimzi():
		r.addProblem("the voters %v are also brokers; under Strimzi, YAKt only replaces controllers that have their own node pool%s",
			combined, ifFormer)
	case r.combined && len(combined) < len(r.quorum.Voters()):
		r.addProblem("only the voters %v are also brokers, and YAKt cannot take over such a mixed quorum; "+
			"replace them with dedicated controllers first, with `kafka-metadata-quorum.sh`%s", combined, ifFormer)
	case len(onKafka39) > 0:
		// Before the election, YAKt verifies each voter with a pre-vote (KIP-996), which Kafka 3.9 does not have.
		r.addProblem("the voters %v are combined nodes of Kafka 3.9, but a take-over from combined nodes needs Kafka 4.0 "+
			"or later; upgrade these nodes first%s", onKafka39, ifFormer)
	case r.combined && hasControllersFile:
		r.addProblem("the voters %v are also brokers; pass the properties file of one of them with --config, "+
			"as in docs/migrate/combined-nodes.md%s",
			combined, ifFormer)
	}
}

// checkVoters connects to each voter as YAKt's nodes will, with the TLS and SASL of the settings.
func (r *Report) checkVoters(ctx context.Context) {
	if !r.hasUsableSettings() {
		return
	}
	node, err := security.Load(r.settings.applied)
	if err != nil {
		r.addProblem("%v", err)
		return
	}

	// The connections get a timeout of their own, since the trial migration may have used up that of ctx.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), peers.Timeout)
	defer cancel()
	voters := r.quorum.Voters()
	failures := peers.All(voters, func(voter client.Member) error {
		if len(voter.Endpoints) == 0 {
			return nil
		}
		return node.Rehearse(ctx, voter.Address())
	})

	hasPeers := len(voters) > 1 // A single controller connects to no other.
	for i, voter := range voters {
		switch {
		case len(voter.Endpoints) == 0:
			r.addNote("The quorum does not report the address of node %d, so the connection to it is not checked.", voter.ID)
		case failures[i] != nil && hasPeers:
			r.Unreachable = append(r.Unreachable,
				fmt.Sprintf("YAKt's nodes could not connect to node %d at %s: %v", voter.ID, voter.Address(), failures[i]))
		}
	}
	r.addTLSWarnings(node)
}

// addTLSWarnings records the warnings about the TLS of each listener.
func (r *Report) addTLSWarnings(node *security.Node) {
	for _, listener := range node.All() {
		if listener.TLS == nil {
			continue
		}
		for _, warning := range listener.TLS.Warnings() {
			r.addNote("%s", warning)
		}
	}
}
