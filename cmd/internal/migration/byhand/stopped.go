package byhand

// A migration by hand converts the directory of a stopped controller: Apache's in `yakt migrate in`, and YAKt's in
// `yakt migrate out`. This file checks that the rest of that quorum has stopped too. For the way out, it also has the
// warnings about a log that Apache's controllers should not get unchecked.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/leftovers"
	"yakt/cmd/internal/observe/progress"
	"yakt/controller/image"
	"yakt/raftlog/offline"
)

// checkStopped warns of each old voter that may still run. It fails if a majority does, unless force
// is set: that quorum would go on beside the new one. voters has their addresses by node id.
func checkStopped(c *client.Client, voters map[int32]string, force bool, screen io.Writer) error {
	ids := slices.Sorted(maps.Keys(voters))
	results := peers.All(ids, func(id int32) error {
		p := newProber(c)
		defer p.close()
		return p.ask(context.Background(), voters[id]).err
	})

	var running []int32
	for i, id := range ids {
		switch {
		case results[i] == nil:
			running = append(running, id)
			fmt.Fprintf(screen, "Warning: controller %d still runs at %s. Stop it, and seal its directory.\n",
				id, voters[id])
		case errors.Is(results[i], errNoAnswer):
			// Another program may have that address by now, so this does not count for the majority.
			fmt.Fprintf(screen, "Warning: %s accepts connections. If the old controller %d runs there, stop it, "+
				"and seal its directory.\n", voters[id], id)
		}
	}

	if len(running) > len(ids)/2 && !force {
		return fmt.Errorf("the controllers %v still run, and are a majority; this log is missing their newer changes. Stop them first, "+
			"or add --accept-loss to discard those changes", running)
	}
	return nil
}

// YAKt lets a broker wait if it knows records that the log lacks. Apache's controllers do not, so these warnings are
// the last guard.
const (
	// unprovenOut is for the log of a node that has peers. Its argument names them.
	unprovenOut = `
Warning: this log is not proven complete, because the nodes %v may have a newer log. Apache's controllers halt
each broker whose metadata log is ahead of theirs. Compare epoch and end on those nodes before you start Apache's
controllers. If their log is newer, repeat this command with --undo.
`
	// continuedOut is for a log that continues an unproven one. Its argument is the offset of that place.
	continuedOut = `
Warning: this log is not proven complete, because it was restored or imported at offset %d. Apache's controllers
halt each broker that has later records of the earlier log. If "yakt quorum status" has listed such a broker, repeat this
command with --undo, and see "A broker's metadata log is ahead" in docs/recover/disasters.md.
`
)

// CheckOut refuses the directory of a node whose quorum still runs, unless force is set. It returns a
// warning unless the log is proven complete, and has nothing that Apache's controllers treat differently.
func CheckOut(dir string, force bool, screen io.Writer) (warning string, err error) {
	node, err := datadir.OpenStopped(dir)
	if err != nil {
		// migrate.Out explains the error, or continues an attempt that has sealed the directory.
		return fmt.Sprintf(unprovenOut, "of this quorum"), nil
	}
	defer func() { err = errors.Join(err, node.Close()) }()

	img, replayErr := datadir.ReplayLog(node, progress.New(screen))
	switch {
	case !node.Alone():
		// Such a log is unproven whatever it contains, so a failed replay only adds to the warning.
		warning, err = checkPeersStopped(node, force, screen)
	case replayErr != nil:
		err = replayErr
	default:
		warning = warnOfUnprovenContinuation(img)
	}
	return warning + Warning(img), err
}

// checkPeersStopped is checkStopped for the quorum of a node of YAKt. Any other member may have a newer log, so there is
// always a warning.
func checkPeersStopped(node *offline.Directory, force bool, screen io.Writer) (warning string, err error) {
	voters := map[int32]string{}
	var others []int32
	for _, member := range node.Members() {
		if member.Voter {
			voters[member.NodeID] = member.Addr
		}
		if member != node.Self() {
			others = append(others, member.NodeID)
		}
	}
	return fmt.Sprintf(unprovenOut, others), checkStopped(new(client.Client), voters, force, screen)
}

// warnOfUnprovenContinuation returns a warning if the latest migration or restore has continued a log that was not
// proven complete.
func warnOfUnprovenContinuation(img *image.Image) string {
	continuation := datadir.LastContinuation(img)
	if continuation == nil || continuation.Proven != 0 {
		return ""
	}
	return fmt.Sprintf(continuedOut, continuation.Offset)
}

// Warning says what Apache's controllers will treat differently. img is nil for a log that YAKt
// cannot replay, which Apache may still read.
func Warning(img *image.Image) string {
	if img == nil {
		return "\nWarning: YAKt cannot replay this log, so it is unknown whether its balancer has left replication throttles behind.\n" +
			"Check the topics and brokers with kafka-configs.sh.\n"
	}

	lines := leftovers.Warnings(img)
	if lines == nil {
		return ""
	}
	return "\nWarning: " + strings.Join(lines, "\n") + "\n"
}
