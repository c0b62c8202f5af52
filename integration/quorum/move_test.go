package quorum

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestMemberMovesWithoutAnElection moves each follower of three to another address under load. The
// leader stays, and no request fails.
func TestMemberMovesWithoutAnElection(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.StartSteadyQuorum(t)
	leader := q.Leader(t)
	register(t, q, leader, 101)
	addrs := []string{harness.FreeAddr(t), harness.FreeAddr(t)}
	u := &upgrade{Quorum: q, t: t, load: &load{client: newClient(t, q, addrs...), topics: map[string]bool{}}}
	before, err := q.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	first, second := (leader+1)%3, (leader+2)%3
	changes, slowest := u.load.during(t, func() {
		u.move(first, addrs[0])
		q.WaitVoters(t, 3) // otherwise the next move could leave no majority
		u.move(second, addrs[1])
	})
	t.Logf("%d changes, the slowest took %v", changes, slowest.Round(time.Millisecond))
	after, err := q.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if after.LeaderEpoch != before.LeaderEpoch || u.load.failed > 0 {
		t.Errorf("epoch %d became %d, and %d attempts failed, the latest with %v",
			before.LeaderEpoch, after.LeaderEpoch, u.load.failed, u.load.failure)
	}
	u.load.check(t, q)
}

// TestFollowersTradeAddresses has no majority while both addresses are free. The leader outlasts that.
func TestFollowersTradeAddresses(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.StartSteadyQuorum(t)
	leader := q.Leader(t)
	register(t, q, leader, 101)
	u := &upgrade{Quorum: q, t: t, load: &load{client: newClient(t, q), topics: map[string]bool{}}}
	first, second := (leader+1)%3, (leader+2)%3
	u.step("the followers trade addresses", func() {
		q.Nodes[first].Stop(t)
		q.Nodes[second].Stop(t)
		q.Nodes[first].Addr, q.Nodes[second].Addr = q.Nodes[second].Addr, q.Nodes[first].Addr
		q.Nodes[first].Start(t)
		q.Nodes[second].Start(t)
		q.WaitVoters(t, 3)
	})
}

// TestStatusSaysHowToAdmitAMove moves a leader that has crashed, so its successor cannot tell it from a
// copy. The test follows each of the two remedies.
func TestStatusSaysHowToAdmitAMove(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.ListedQuorum(t)
	q.StartAll(t)
	crashAndMove := func() (mover *harness.Yakt, id int, other *harness.Yakt, advice []string) {
		i := q.Leader(t)
		mover, other = q.Nodes[i], q.Nodes[(i+1)%3]
		mover.Kill()
		mover.Addr = harness.FreeAddr(t)
		mover.Launch()
		edit := regexp.MustCompile(`CONTROLLER_MOVED(?s:.*)put (\d+@\S+) into controller.quorum.voters \((.+):(\d+)\)`)
		harness.Eventually(t, stepTimeout, "the status names a file", func() error {
			out, _ := yakt(t, "status", "--server", other.Addr)
			if advice = edit.FindStringSubmatch(out); advice == nil {
				return errors.New(out)
			}
			return nil
		})
		if err := mover.Ready(); err == nil {
			t.Fatal("the node is ready before anybody has admitted it")
		}
		return mover, i + 1, other, advice
	}

	mover, id, other, _ := crashAndMove()
	succeed(t, "quorum", "add", fmt.Sprintf("%d/%s", id, mover.Addr), "--server", other.Addr)
	mover.WaitReady(t)
	q.WaitVoters(t, 3)

	mover, id, _, advice := crashAndMove()
	line, _ := strconv.Atoi(advice[3])
	for _, y := range q.Nodes {
		if y == mover {
			continue
		}
		y.Kill()
		text, err := os.ReadFile(y.Args[1])
		lines := strings.Split(string(text), "\n")
		lines[line-1] = regexp.MustCompile(fmt.Sprintf(`%d@[^,]+`, id)).ReplaceAllString(lines[line-1], advice[1])
		if err := errors.Join(err, os.WriteFile(y.Args[1], []byte(strings.Join(lines, "\n")), 0o600)); err != nil {
			t.Fatal(err)
		}
		y.Launch()
	}
	mover.WaitReady(t)
	q.WaitVoters(t, 3)
}
