package rehearsal

import (
	"context"
	"fmt"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
)

// checkVoters connects to each voter as YAKt's nodes will.
func (r *Report) checkVoters(ctx context.Context) {
	if r.settings == nil || r.settings.refused != nil {
		return
	}
	node, err := security.Load(r.settings.applied)
	if err != nil {
		r.problem("%v", err)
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
			r.note("The quorum does not tell the address of node %d, so the connection to it is not checked.", m.ID)
		case failures[i] != nil && len(voters) > 1:
			r.Unreachable = append(r.Unreachable,
				fmt.Sprintf("YAKt's nodes could not connect to node %d at %s: %v", m.ID, m.Address(), failures[i]))
		}
	}
	for _, l := range node.All() {
		if l.TLS != nil {
			for _, warning := range l.TLS.Warnings() {
				r.note("%s", warning)
			}
		}
	}
}
