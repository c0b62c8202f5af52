package node_test

import (
	"sync"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
)

// A client applies the changes since its last request to its own image. It must arrive at the
// node's image. Meanwhile four writers change metadata, the node takes snapshots, trims its log and
// restarts.
func TestChangesSurviveSnapshotsAndRestarts(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	dir := t.TempDir()
	var followed *image.Image
	var next int64
	fullImages := 0
	follow := func(n *node.Node, maxRecords int) bool {
		answer, err := n.Controller().ChangesSince(t.Context(), next, maxRecords)
		if err != nil {
			t.Fatal(err)
		}
		if answer.Image != nil {
			fullImages++
			followed = answer.Image
			next = answer.Next
			return false
		}
		edit := followed.Edit()
		for c, err := range answer.All {
			if err != nil {
				t.Fatal(err)
			}
			edit.Replay(c.Record, c.Offset)
		}
		followed = edit.Image()
		next = answer.Next
		return answer.More
	}
	for run := range 3 {
		n := cmdtest.RunFixedNode(t, dir)
		paused := run == 1 // the client misses so much that the log no longer has its position
		var writers sync.WaitGroup
		for w := range 4 {
			writers.Go(func() { cmdtest.MakeChanges(t, n.Controller(), run, w) })
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			writers.Wait()
		}()
		random := testenv.Rand()
		for i, running := 0, true; running; i++ {
			select {
			case <-done:
				running = false
			default:
			}
			if !paused {
				follow(n, 1+random.IntN(20))
			}
			if paused || i%50 == 49 {
				cmdtest.Snapshot(t, n)
			}
		}
		if paused { // the log goes back to the older of two snapshots
			cmdtest.MakeChanges(t, n.Controller(), run, 4)
			cmdtest.Snapshot(t, n)
		}
		for follow(n, 100) {
		}
		if diff := harness.DiffImages(followed, n.Controller().Image()); diff != "" {
			t.Fatalf("run %d: %s", run, diff)
		}
		if n.Log().StartOffset() == 0 && run > 0 {
			t.Error("the log was never trimmed")
		}
		cmdtest.StopNode(t, n)
	}
	if fullImages < 2 {
		t.Errorf("%d full images, want one at the start and one after the pause", fullImages)
	}
	if followed.NumTopics() != (3*4+1)*15 {
		t.Errorf("%d topics", followed.NumTopics())
	}
}
