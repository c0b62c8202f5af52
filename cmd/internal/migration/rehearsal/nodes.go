package rehearsal

import (
	"context"
	"fmt"
	"strings"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/records"
)

// firstTested is the first metadata.version whose release YAKt is tested with.
const firstTested records.MetadataVersion = 22 // 4.0-IV0

// checkNodes finds ids that are used twice, and untested releases.
func (r *Report) checkNodes() {
	if len(r.quorum.Cluster) > config.MaxClusterIDBytes && len(r.quorum.Voters()) > 1 {
		r.addProblem("with a cluster id of more than %d bytes, YAKt runs only a single controller; "+
			"remove the other voters first", config.MaxClusterIDBytes)
	}
	if r.image == nil {
		return
	}
	r.checkCombined()
	old := map[string][]string{}
	add := func(kind string, id int32, features []records.FeatureRange) {
		for _, f := range features {
			level := records.MetadataVersion(f.Max)
			if f.Name == records.FeatureMetadataVersion && level < firstTested {
				release, _, _ := strings.Cut(level.String(), "-")
				old[release] = append(old[release], fmt.Sprintf("%s %d", kind, id))
			}
		}
	}
	for c := range r.image.Controllers() {
		add("controller", c.ControllerID, c.Features)
	}
	for b := range r.image.Brokers() {
		add("broker", b.ID, b.Features)
	}
	for release, nodes := range old {
		r.addNote("Kafka %s runs on %s. Before 4.0, one migration is tested: 3.9.1 with static voters, in and out. "+
			"Security, dynamic voters, failures and older releases are not. Update these nodes first.",
			release, strings.Join(nodes, ", "))
	}
}

// checkCombined finds voters that are brokers too. They migrate by an election, if all voters are.
func (r *Report) checkCombined() {
	var combined []int32
	for _, m := range r.quorum.Voters() {
		if _, isBroker := r.image.Broker(m.ID); isBroker {
			combined = append(combined, m.ID)
		}
	}
	r.combined = len(combined) > 0
	switch known := r.settings != nil && r.settings.refusal == nil; {
	case !r.combined && known && r.settings.applied.Beside != nil:
		r.addProblem("%s belongs to a broker, but the controllers are no brokers; use the file of a controller", r.settings.file)
	case !r.combined:
	case len(combined) < len(r.quorum.Voters()):
		r.addProblem("only the voters %v are also brokers; replace them by controllers of their own first, "+
			"with `kafka-metadata-quorum.sh`", combined)
	case known && r.settings.applied.Beside == nil:
		r.addProblem("the voters %v are also brokers; use the file of one of them, as in docs/migration-combined.md", combined)
	}
}

// checkVoters connects to each voter as YAKt's nodes will.
func (r *Report) checkVoters(ctx context.Context) {
	if r.settings == nil || r.settings.refusal != nil {
		return
	}
	node, err := security.Load(r.settings.applied)
	if err != nil {
		r.addProblem("%v", err)
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), peers.Timeout)
	defer cancel()
	voters := r.quorum.Voters()
	failures := peers.All(voters, func(m client.Member) error {
		if len(m.Endpoints) == 0 {
			return nil
		}
		return node.Rehearse(ctx, m.Address())
	})
	for i, m := range voters {
		switch {
		case len(m.Endpoints) == 0:
			r.addNote("The quorum does not tell the address of node %d, so the connection to it is not checked.", m.ID)
		case failures[i] != nil && len(voters) > 1:
			r.Unreachable = append(r.Unreachable,
				fmt.Sprintf("YAKt's nodes could not connect to node %d at %s: %v", m.ID, m.Address(), failures[i]))
		}
	}
	for _, l := range node.All() {
		if l.TLS != nil {
			for _, warning := range l.TLS.Warnings() {
				r.addNote("%s", warning)
			}
		}
	}
}
