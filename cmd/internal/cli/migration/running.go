package migration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/peers"
)

// A voterProbe asks a controller for its leader. The error is errNoAnswer if the port accepts a
// connection but gives no answer.
type voterProbe func(addr string) error

// probeWith returns a voterProbe with the security of a client.
func probeWith(c *client.Client) voterProbe {
	return func(addr string) error {
		voters := &voterProbes{client: c, conns: map[string]net.Conn{}}
		defer voters.close()
		_, _, err := voters.ask(context.Background(), addr)
		return err
	}
}

// checkStopped warns of each old voter that may still run. It fails if a majority does, unless force
// is set: that quorum would go on beside the new one.
func (probe voterProbe) checkStopped(voters map[int32]string, force bool, screen io.Writer) error {
	ids := slices.Sorted(maps.Keys(voters))
	results := peers.All(ids, func(id int32) error { return probe(voters[id]) })
	var running []int32
	for i, id := range ids {
		switch {
		case results[i] == nil:
			running = append(running, id)
			fmt.Fprintf(screen, "Warning: controller %d still runs at %s. Stop it, and seal its directory.\n",
				id, voters[id])
		case errors.Is(results[i], errNoAnswer):
			fmt.Fprintf(screen, "Warning: %s accepts connections. If the old controller %d runs there, stop it, "+
				"and seal its directory.\n", voters[id], id)
		}
	}
	if len(running) > len(ids)/2 && !force {
		return fmt.Errorf("the controllers %v still run, and are a majority; this log lacks their newer changes. "+
			"Stop them first, or add --accept-loss to leave them behind", running)
	}
	return nil
}
