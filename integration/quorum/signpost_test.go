package quorum

import (
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestSignpostLeadsToTheMovedController moves a controller to another address. An observer with the
// old address follows it, and no response would have ended a broker.
func TestSignpostLeadsToTheMovedController(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	y := harness.StartYakt(t)
	old := *y // with the address in the brokers' files
	observer := harness.StartObserver(t, &old, 101)
	observer.WaitFor(t, 1)
	y.Stop(t)
	end, _, epoch := observer.Position()

	y.Addr = harness.FreeAddr(t)
	signpost := startSignpost(t, old.Addr, "--to", y.Addr)
	waitOutput(t, signpost, "report no leader")
	y.Start(t)
	observer.WaitFor(t, end+1)
	if _, _, now := observer.Position(); now <= epoch {
		t.Errorf("the observer is in epoch %d, and was in %d before the move", now, epoch)
	}
	if v := observer.Violations(); len(v) > 0 {
		t.Errorf("a broker would not survive %q", v)
	}
	waitOutput(t, signpost, `"all redirected brokers follow the new controllers" brokers=101`)
	checkOnlyRedirects(t, old.Addr)
	if err := signpost.Stop(stepTimeout); err != nil {
		t.Error(err)
	}
}

// checkOnlyRedirects sends a request of a client, which a signpost cannot serve.
func checkOnlyRedirects(t *testing.T, addr string) {
	t.Helper()
	conn, err := harness.DialKafka(t.Context(), addr, "client")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	req := kmsg.NewPtrMetadataRequest()
	req.SetVersion(12)
	if resp, err := conn.Request(req); err == nil {
		t.Errorf("the signpost answers %v", resp)
	}
}

// TestBrokersLogInAtASignpost lets observers follow a secure controller that has moved.
func TestBrokersLogInAtASignpost(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	for _, method := range harness.SecureMethods {
		t.Run(method, func(t *testing.T) {
			s := harness.NewSecured(t, method)
			y := s.StartQuorum(t).Nodes[0]
			old := harness.Yakt{Addr: harness.FreeAddr(t), ClusterID: y.ClusterID, Login: s.Login(t, "broker")}
			signpost := startSignpost(t, old.Addr,
				"--to", y.Addr, "--config", s.File("controller"), "--command-config", s.File("admin"))
			observer := harness.StartObserver(t, &old, 101)
			observer.WaitFor(t, 1)
			waitOutput(t, signpost, "broker=101")
			if v := observer.Violations(); len(v) > 0 {
				t.Errorf("a broker would not survive %q", v)
			}
		})
	}
}

func startSignpost(t *testing.T, addr string, args ...string) *harness.Process {
	t.Helper()
	cmd := exec.Command(harness.Binary(t), append([]string{"signpost", "-a", addr}, args...)...)
	cmd.Dir = harness.TempDir(t)
	return harness.StartProcess(t, "signpost", cmd)
}

func waitOutput(t *testing.T, p *harness.Process, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	has := func(output string) bool { return strings.Contains(output, text) }
	if err := p.Output().WaitFor(ctx, has); err != nil {
		t.Fatalf("no %q in the output: %v\n%s", text, err, p.Output())
	}
}
