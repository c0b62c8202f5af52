package quorum

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// withNotes is the first release that takes over by itself.
const withNotes = "d1c5545"

var rewrite = flag.Bool("rewrite", false, "build "+withNotes+", and let it write the archive of its notes")

// startRelease is start with the program of a released commit.
func (h *apacheHosts) startRelease(commit string, indexes ...int) {
	for _, i := range indexes {
		cmd := exec.Command(harness.BinaryOf(h.t, commit), "--config", h.files[i], "--take-over")
		p := harness.StartProcess(h.t, "yakt", cmd)
		h.nodes[i] = harness.Login{}.Adopt(h.t, p, h.addrs[i], filepath.Join(h.dirs[i], "yakt"))
	}
}

// takenOverBy returns three hosts. A released program has continued the log of the first, and has joined it on the third.
func takenOverBy(t *testing.T, commit string) *apacheHosts {
	h := newApacheHosts(t)
	h.startRelease(commit, 0, 2)
	h.waitServing(0, 2)
	return h
}

// withoutData is takenOverBy after both nodes have stopped and lost their data directories. The seals and the notes remain.
func withoutData(t *testing.T, commit string) *apacheHosts {
	h := takenOverBy(t, commit)
	for _, i := range []int{0, 2} {
		h.nodes[i].Kill()
		h.must(os.RemoveAll(h.nodes[i].Dir))
	}
	return h
}

// archivedWithoutData is withoutData for the release withNotes, from its archive.
func archivedWithoutData(t *testing.T) *apacheHosts {
	archive := filepath.Join("testdata", withNotes+".tar.gz")
	const addrsFile = "addrs.json" // harness.Unpack replaces the addresses in it as it does in the notes.
	if *rewrite {
		h := withoutData(t, withNotes)
		root := filepath.Dir(filepath.Dir(h.dirs[0]))
		addrs, err := json.Marshal(h.addrs)
		h.must(cmp.Or(err, os.WriteFile(filepath.Join(root, addrsFile), addrs, 0o600)))
		harness.Pack(t, root, archive)
	}

	root := harness.Unpack(t, archive)
	var addrs []string
	text, err := os.ReadFile(filepath.Join(root, addrsFile))
	if err := cmp.Or(err, json.Unmarshal(text, &addrs)); err != nil {
		t.Fatal(err)
	}
	return apacheHostsIn(t, root, addrs)
}

// eachInterrupted runs a test on the notes of the first and of the previous release. The first and the third host have stopped in
// these phases, before they had data directories.
func eachInterrupted(t *testing.T, firstPhase, thirdPhase string, test func(*testing.T, *apacheHosts)) {
	for commit, prepare := range map[string]func(*testing.T) *apacheHosts{
		withNotes:                 archivedWithoutData,
		harness.PreviousRelease(): func(t *testing.T) *apacheHosts { return withoutData(t, harness.PreviousRelease()) },
	} {
		t.Run(commit, func(t *testing.T) {
			h := prepare(t)
			for i, phase := range map[int]string{0: firstPhase, 2: thirdPhase} {
				file := filepath.Join(h.dirs[i], "take-over.json")
				text, err := os.ReadFile(file)
				h.must(err)
				h.must(os.WriteFile(file, bytes.ReplaceAll(text, []byte(`"done"`), []byte(`"`+phase+`"`)), 0o600))
			}
			test(t, h)
		})
	}
}

// TestUpgradeAgreesWithAReleasedNodeThatWaits lets each program win once. The third log is the older one.
func TestUpgradeAgreesWithAReleasedNodeThatWaits(t *testing.T) {
	tier.Soak(t, "releases")
	t.Parallel()
	for _, released := range []int{0, 2} {
		t.Run(fmt.Sprint(released), func(t *testing.T) {
			h := newApacheHosts(t)
			h.startRelease(harness.PreviousRelease(), released)
			h.waitStatus(released, "waiting: ")
			h.start(2 - released)
			h.waitServing(0, 2)
			if won := h.winners(); len(won) != 1 || won[0] != 0 {
				t.Errorf("the winners are %v", won)
			}
		})
	}
}

// TestUpgradeGivesBackOnlyWhatNoVoteBinds has the notes of a candidate and its voter.
func TestUpgradeGivesBackOnlyWhatNoVoteBinds(t *testing.T) {
	tier.Soak(t, "releases")
	t.Parallel()
	eachInterrupted(t, "sealed", "sealed", checkOnlyTheCandidateIsGivenBack)
}

func checkOnlyTheCandidateIsGivenBack(t *testing.T, h *apacheHosts) {
	page, err := harness.RunYakt(t, "migrate", "seal", h.dirs[2], "--undo")
	if err == nil || !strings.Contains(page, "has agreed that node 1") || !h.sealed(2) {
		t.Errorf("the voter's directory was given back: %v: %s", err, page)
	}
	if page, err := harness.RunYakt(t, "migrate", "seal", h.dirs[0], "--undo"); err != nil {
		t.Fatal(page, err)
	}
	for _, name := range []string{"meta.properties", firstSegment} {
		got, err := os.ReadFile(filepath.Join(h.dirs[0], name))
		want, _ := os.ReadFile(filepath.Join(recordedApache, "c1", name))
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is not as Apache's controller has left it: %v", name, err)
		}
	}
}

// TestUpgradeHandsBackAReleasedTakeOver has upgraded only one of the two nodes.
func TestUpgradeHandsBackAReleasedTakeOver(t *testing.T) {
	tier.Soak(t, "releases")
	t.Parallel()
	h := takenOverBy(t, harness.PreviousRelease())
	h.nodes[2].Stop(t)
	h.start(2)
	h.waitServing(0, 2)
	harness.Eventually(t, stepTimeout, "both nodes vote", func() error {
		out, err := harness.RunYakt(t, "migrate", "out", "--server", h.addrs[2])
		if err != nil || strings.Count(out, "  ready  ") != 2 {
			return fmt.Errorf("%v: %s", err, out)
		}
		return nil
	})
	rollback(t, h.nodes[2], true, yes, "handed back  "+h.dirs[0], "handed back  "+h.dirs[2])
	before, after := sameLog(t, filepath.Join(recordedApache, "c1")), sameLog(t, h.dirs[0], h.dirs[2])
	if len(after) <= len(before) || !bytes.HasPrefix(after, before) || h.sealed(0) || h.sealed(2) {
		t.Error("Apache's controllers do not get their log back with YAKt's records, or cannot start")
	}
}

func TestUpgradeContinuesAFinishedTakeOver(t *testing.T) {
	tier.Soak(t, "releases")
	t.Parallel()
	h := takenOverBy(t, harness.PreviousRelease())
	body := `{"brokerId":101,"brokerHost":"h","brokerPort":1}`
	resp, err := h.nodes[0].Do("POST", "/register_broker", strings.NewReader(body))
	h.must(err)
	h.must(resp.Body.Close())
	h.start(1) // today's program joins the released one
	h.waitServing(1)
	for _, i := range []int{0, 2} {
		h.nodes[i].Stop(t)
		h.start(i)
		h.waitServing(i)
		if m := h.nodes[i].MustMetadata(t); len(m.Brokers) != 1 {
			t.Errorf("node %d lacks the change after the take-over, which got %s: %+v", i+1, resp.Status, m)
		}
	}
}

// TestUpgradeContinuesAnInterruptedTakeOver has the notes of a winner and its voter, before either
// has a data directory.
func TestUpgradeContinuesAnInterruptedTakeOver(t *testing.T) {
	tier.Soak(t, "releases")
	t.Parallel()
	eachInterrupted(t, "won", "sealed", checkTheWinnerContinues)
}

func checkTheWinnerContinues(t *testing.T, h *apacheHosts) {
	h.start(0, 2)
	h.waitServing(0, 2)
	// Only Apache's log has the registration of the second controller.
	if m, won := h.nodes[2].MustMetadata(t), h.winners(); len(m.Controllers) != 3 || len(won) != 1 || won[0] != 0 {
		t.Errorf("the winners are %v, with the controllers %v", won, m.Controllers)
	}
}

func TestUpgradeKeepsANodeHandedBack(t *testing.T) {
	tier.Soak(t, "releases")
	t.Parallel()
	y := harness.StartYakt(t)
	y.Stop(t)
	y.Program = harness.BinaryOf(t, harness.PreviousRelease())
	y.Start(t)
	if out, err := exec.Command(y.Program, "migrate", "out", "--server", y.Addr, "--yes").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	y.Stop(t)
	log := sameLog(t, y.Dir)
	y.Program = ""
	y.Launch()
	awaitLog(t, y, handedBack)
	if y.Ready() == nil || !bytes.Equal(sameLog(t, y.Dir), log) {
		t.Error("the node serves again, or has changed Apache's log")
	}
}
