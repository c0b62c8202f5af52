package quorum

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
)

// withNotes is the first release that takes over and hands back by itself.
const withNotes = "d1c5545"

// takenOverByRelease returns three hosts. The released program has continued the log of the first,
// and has joined it on the third.
func takenOverByRelease(t *testing.T) *apacheHosts {
	h := newApacheHosts(t)
	for _, i := range []int{0, 2} {
		cmd := exec.Command(harness.BinaryOf(t, withNotes), "--config", h.files[i], "--take-over")
		p := harness.StartProcess(t, "yakt", cmd)
		h.nodes[i] = harness.Login{}.Adopt(t, p, h.addrs[i], filepath.Join(h.dirs[i], "yakt"))
	}
	h.waitServing(0, 2)
	return h
}

func TestUpgradeContinuesAFinishedTakeOver(t *testing.T) {
	harness.Long(t)
	h := takenOverByRelease(t)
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
	harness.Long(t)
	h := takenOverByRelease(t)
	for i, phase := range map[int]string{0: `"won"`, 2: `"sealed"`} {
		h.nodes[i].Kill()
		h.must(os.RemoveAll(h.nodes[i].Dir))
		file := filepath.Join(h.dirs[i], "take-over.json")
		text, err := os.ReadFile(file)
		h.must(err)
		h.must(os.WriteFile(file, bytes.ReplaceAll(text, []byte(`"done"`), []byte(phase)), 0o600))
	}
	h.start(0, 2)
	h.waitServing(0, 2)
	// Only Apache's log has the registration of the second controller.
	if m, won := h.nodes[2].MustMetadata(t), h.winners(); len(m.Controllers) != 3 || len(won) != 1 || won[0] != 0 {
		t.Errorf("the winners are %v, with the controllers %v", won, m.Controllers)
	}
}

func TestUpgradeKeepsANodeHandedBack(t *testing.T) {
	harness.Long(t)
	y := harness.StartYakt(t)
	y.Stop(t)
	y.Program = harness.BinaryOf(t, withNotes)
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
