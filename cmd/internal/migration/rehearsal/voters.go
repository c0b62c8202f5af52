package rehearsal

import (
	"context"
	"fmt"
	"sync"
	"time"

	"yakt/cmd/internal/security"
)

// voterTimeout is how long a voter may take to answer the rehearsed connection.
const voterTimeout = 10 * time.Second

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
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), voterTimeout)
	defer cancel()
	voters := r.quorum.Voters()
	failures := make([]error, len(voters))
	var all sync.WaitGroup
	for i, m := range voters {
		if len(m.Endpoints) > 0 {
			all.Go(func() { failures[i] = node.Rehearse(ctx, m.Address()) })
		}
	}
	all.Wait()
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
