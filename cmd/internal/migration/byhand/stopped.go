package byhand

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/leftovers"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/progress"
	"yakt/controller/image"
)

// checkStopped warns of each old voter that may still run. It fails if a majority does, unless force
// is set: that quorum would go on beside the new one.
func checkStopped(c *client.Client, voters map[int32]string, force bool, screen io.Writer) error {
	ids := slices.Sorted(maps.Keys(voters))
	results := peers.All(ids, func(id int32) error {
		probe := &prober{client: c, conns: map[string]net.Conn{}}
		defer probe.close()
		_, _, err := probe.ask(context.Background(), voters[id])
		return err
	})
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

// Apache's controllers let no broker wait, so these warnings are the last guard.
const (
	unprovenOut = `
Warning: this log is not proven complete, because the nodes %v may have a newer one. Apache's controllers halt
each broker that knows records which it lacks. Compare epoch and end on those nodes before you start Apache's
controllers. If theirs is newer, repeat this command with --undo.
`
	continuedOut = `
Warning: this log is not proven complete, because it continues an older one at offset %d. Apache's controllers
halt each broker that knows more of that one. If "yakt quorum status" has named such a broker, repeat this
command with --undo, and see "Brokers that know lost metadata" in docs/recovery.md.
`
)

// CheckOut refuses the directory of a node whose quorum still runs, unless force is set. It returns a
// warning unless the log is proven complete, and has nothing of the balancer.
func CheckOut(dir string, force bool, screen io.Writer) (warning string, err error) {
	s, err := datadir.OpenStopped(dir)
	if err != nil { // migrate.Out explains it, or continues an attempt that has sealed the directory
		return fmt.Sprintf(unprovenOut, "of this quorum"), nil
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	img, err := datadir.ReplayLog(s, progress.New(screen))
	defer func() { warning += Warning(img) }()
	if !s.Alone() {
		voters, others := map[int32]string{}, []int32{}
		for _, m := range s.Members() {
			if m.Voter {
				voters[m.NodeID] = m.Addr
			}
			if m != s.Self() {
				others = append(others, m.NodeID)
			}
		}
		return fmt.Sprintf(unprovenOut, others), checkStopped(new(client.Client), voters, force, screen)
	}
	if err != nil {
		return "", err
	}
	if place := datadir.LastContinuation(img); place != nil && place.Proven == 0 {
		return fmt.Sprintf(continuedOut, place.Offset), nil
	}
	return "", nil
}

// Warning says what Apache's controllers will treat differently. img is nil for a log that YAKt
// cannot replay, which Apache may still read.
func Warning(img *image.Image) string {
	if img == nil {
		return "\nWarning: YAKt cannot replay this log, so it is unknown whether the balancer leaves throttles.\n"
	}
	if lines := leftovers.Warnings(img); lines != nil {
		return "\nWarning: " + strings.Join(lines, "\n") + "\n"
	}
	return ""
}
