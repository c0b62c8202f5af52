package quorum

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const firstSegment = "__cluster_metadata-0/00000000000000000000.log"

// rollback runs `yakt migrate out --server`, whose output must have these texts.
func rollback(t *testing.T, at *harness.Yakt, succeeds bool, args []string, texts ...string) {
	t.Helper()
	out, err := harness.RunYakt(t, append([]string{"migrate", "out", "--server", at.Addr}, args...)...)
	for _, text := range texts {
		if (err == nil) != succeeds || !strings.Contains(out, text) {
			t.Fatalf("migrate out %v: %v, want %q in:\n%s", args, err, text, out)
		}
	}
}

var yes = []string{"--yes"}

func awaitLog(t *testing.T, y *harness.Yakt, text string) {
	t.Helper()
	harness.Eventually(t, stepTimeout, "the log of "+y.Addr, func() error {
		if out := y.Process().Output().String(); !strings.Contains(out, text) {
			return fmt.Errorf("no %q in:\n%s", text, out)
		}
		return nil
	})
}

const handedBack = "rolled back to Apache's controller"

// sameLog returns the log that all these directories of Apache have.
func sameLog(t *testing.T, dirs ...string) (log []byte) {
	t.Helper()
	for _, dir := range dirs {
		own, err := os.ReadFile(filepath.Join(dir, firstSegment))
		if err != nil || log != nil && !bytes.Equal(own, log) {
			t.Fatalf("%s has another log than %s: %v", dir, dirs[0], err)
		}
		log = own
	}
	return log
}

// TestHandBackKeepsEachAcknowledgedChange hands back under load, from a quorum in which each node has
// another layout. One node is down, and another one is restarted afterwards.
func TestHandBackKeepsEachAcknowledgedChange(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.ListedQuorum(t)
	dirs := []string{q.Nodes[0].Dir, filepath.Join(harness.TempDir(t), "new"), filepath.Dir(q.Nodes[2].Dir)}
	for i, y := range q.Nodes {
		y.Configure(t, "log.dirs="+dirs[i])
	}
	q.StartAll(t)
	register(t, q, q.Leader(t), 101)
	rollback(t, q.Nodes[1], true, nil, "READY. Nothing has", "needs Kafka 4.3 or newer", dirs[1]+" does not exist")
	harness.Eventually(t, stepTimeout, "the log shows the release of each node", func() error {
		if m, err := q.Nodes[0].Metadata(); err != nil || len(m.Controllers) < 3 {
			return fmt.Errorf("registered are %v: %v", m.Controllers, err)
		}
		return nil
	})
	q.Nodes[2].Stop(t)

	var created []string
	var load sync.WaitGroup
	first := make(chan struct{})
	load.Go(func() {
		for i, end := 0, time.Now().Add(stepTimeout); time.Now().Before(end); i++ {
			name := fmt.Sprintf("topic-%d-end", i)
			resp, err := q.Nodes[0].Do("POST", "/create_topic", strings.NewReader(`{"name": "`+name+`"}`))
			if err == nil && resp.Body.Close() == nil && resp.StatusCode/100 == 2 {
				if created = append(created, name); len(created) == 1 {
					close(first)
				}
			} else if strings.Contains(q.Nodes[0].Process().Output().String(), handedBack) {
				return
			}
		}
		t.Error("the load has not seen the hand-back")
	})
	select {
	case <-first:
	case <-time.After(stepTimeout):
	}
	rollback(t, q.Nodes[1], true, yes, "handed back  "+dirs[0], "handed back  "+dirs[1], "down")
	load.Wait()
	log := sameLog(t, dirs[:2]...)
	if left, err := os.ReadDir(dirs[0]); len(left) != 3 { // meta.properties, the log and the folder yakt
		t.Errorf("YAKt's files are among Apache's: %v, %v", left, err)
	}
	for _, name := range created {
		if !bytes.Contains(log, []byte(name)) {
			t.Errorf("%s is lost", name)
		}
	}

	q.Nodes[0].Kill()
	q.Nodes[0].Launch()
	q.Nodes[2].Launch()
	awaitLog(t, q.Nodes[2], handedBack)
	rollback(t, q.Nodes[1], true, yes, "handed back  "+dirs[0], "handed back  "+dirs[2], "missed the end of the log")
	for _, path := range []string{"/readyz", "/get_metadata"} {
		if _, err := q.Nodes[0].Get(path); !strings.Contains(fmt.Sprint(err), `"this node has rolled back`) {
			t.Errorf("%s: %v", path, err)
		}
	}
	if _, err := q.Describe(t.Context()); err == nil || !bytes.Equal(log, sameLog(t, dirs[:2]...)) {
		t.Errorf("after a restart, a node answers Kafka's protocol or has changed the log: %v", err)
	}

	// Apache starts although the node still runs, and a supervisor restarts that later.
	trace := filepath.Join(dirs[0], "__cluster_metadata-0", "leader-epoch-checkpoint")
	if err := os.WriteFile(trace, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		awaitLog(t, q.Nodes[0], "this node no longer opens any port")
		if _, err := q.Nodes[0].Get("/livez"); err == nil {
			t.Error("the node keeps the address of Apache's controller")
		}
		q.Nodes[0].Stop(t)
		q.Nodes[0].Launch()
	}
}

func TestNodeOfAnEarlierHandBackDoesNotSpeakForALaterQuorum(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.StartQuorum(t)
	q.WaitVoters(t, 3)
	rollback(t, q.Nodes[0], true, yes, "handed back")
	q.Nodes[1].Stop(t)
	harness.LaunchYakt(t, q.Nodes[1].Addr, harness.TempDir(t)).WaitReady(t)
	rollback(t, q.Nodes[0], false, nil, "left over from an earlier rollback", "--server "+q.Nodes[1].Addr)
}

// TestHandBackSurvivesTheDeathOfAllNodes kills the leader, and then the others, when it proposes the
// last entry. Whether or not that is committed, the repeated command gives one log, without HTTP.
func TestHandBackSurvivesTheDeathOfAllNodes(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	for _, moment := range []string{"no further change is accepted", "raftlog: rollback:"} {
		q := harness.StartQuorum(t)
		register(t, q, q.Leader(t), 101)
		leader := q.Nodes[q.Leader(t)]
		var command sync.WaitGroup
		command.Go(func() { harness.RunYakt(t, "migrate", "out", "--server", leader.Addr, "--yes", "--timeout=3s") })
		reached := func(log string) bool { return strings.Contains(log, moment) }
		if err := leader.Process().Output().WaitFor(t.Context(), reached); err != nil {
			t.Fatal(err)
		}
		leader.Kill()
		for _, y := range q.Nodes {
			y.Kill()
		}
		command.Wait()
		for _, y := range q.Nodes {
			y.Args = append(y.Args, "--http=off")
			y.Launch()
		}
		harness.Eventually(t, stepTimeout, "the hand-back", func() error {
			out, err := harness.RunYakt(t, "migrate", "out", "--server", leader.Addr, "--yes")
			if err != nil || strings.Count(out, "handed back  /") < 3 {
				return fmt.Errorf("%v: %s", err, out)
			}
			return nil
		})
		var whole []string
		for _, y := range q.Nodes {
			if strings.Contains(y.Process().Output().String(), "wholeLog=true") {
				whole = append(whole, y.Dir)
			}
		}
		if sameLog(t, whole...); len(whole) < 2 {
			t.Errorf("killed at %q: only %v have the log", moment, whole)
		}
	}
}

// TestHandBackNeedsPermission runs with certificates and with passwords. The command must reach the
// nodes afterwards too.
func TestHandBackNeedsPermission(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	for _, method := range harness.SecureMethods {
		t.Run(method, func(t *testing.T) {
			s := harness.NewSecured(t, method)
			q := s.StartQuorum(t)
			as := func(user string) []string { return []string{"--yes", "--command-config", s.File(user)} }
			rollback(t, q.Nodes[1], false, yes, "add --command-config")
			rollback(t, q.Nodes[1], false, as("alice"), "ALTER permission")
			q.WaitVoters(t, 3)
			rollback(t, q.Nodes[1], true, as("admin"),
				"handed back  "+q.Nodes[0].Dir, "handed back  "+q.Nodes[1].Dir, "handed back  "+q.Nodes[2].Dir)
		})
	}
}
