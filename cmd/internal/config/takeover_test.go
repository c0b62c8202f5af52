package config_test

import (
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
)

const combinedFile = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,controller://:9093
advertised.listeners=PLAINTEXT://k1:9092
controller.listener.names=CONTROLLER
controller.quorum.voters=1@k1:9093,2@k2:9093
log.dirs=/var/lib/kafka
num.partitions=7
`

func TestNodeBesideACombinedOneSharesNoPortOrDirectory(t *testing.T) {
	s := cmdtest.Settings(t, combinedFile, "--take-over", "-i", "11", "-a", "127.0.0.1:9094", "-d", t.TempDir(), "-e", "12/k2:9094")
	if s.Advertise+s.Addr != "127.0.0.1:9094" || s.ApacheDir != "" || strings.Contains(s.DataDir, "/var/lib/kafka") {
		t.Errorf("the node uses %s, %s, %q and %q", s.Addr, s.Advertise, s.DataDir, s.ApacheDir)
	}
	if peers := s.ControllerAddrs(); !slices.Equal(peers, []string{"k2:9094"}) || len(s.Voters) > 0 {
		t.Errorf("its peers are %q, and its voters %v", peers, s.Voters)
	}
	b := s.Beside
	if !slices.Equal(b.Servers, []string{"k1:9093", "k2:9093"}) || !slices.Equal(b.Listeners, []string{"listeners=PLAINTEXT://:9092"}) {
		t.Errorf("the combined node is %+v", b)
	}
	if s.Properties["num.partitions"] != "7" {
		t.Error("the defaults of topics are lost")
	}
}

func TestFileOfACombinedNodeLeadsToItsPage(t *testing.T) {
	for _, flags := range [][]string{
		{}, {"--take-over"}, {"--take-over", "-i", "11"}, {"--take-over", "-a", "127.0.0.1:9094"},
		{"--take-over", "-i", "1", "-a", "127.0.0.1:9094", "-d", "yakt"}, {"--take-over", "-i", "11", "-a", "127.0.0.1:9094"},
	} {
		_, err := cmdtest.ParseSettings(t, combinedFile, flags...)
		cmdtest.CheckRefused(t, err, "docs/migrate/combined-nodes.md")
	}
}
