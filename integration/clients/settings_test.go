package clients

import (
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

// withProperties starts a controller with a properties file.
func withProperties(t *testing.T, lines ...string) *harness.Yakt {
	t.Helper()
	return harness.StartYakt(t, harness.ListController, "--config", propertiesFile(t, lines...))
}

func TestNumPartitionsAndReplicationFactorAreDefaults(t *testing.T) {
	t.Parallel()
	y := withProperties(t, "num.partitions=5", "default.replication.factor=2")
	harness.StartFakeBroker(t, y, 101)
	harness.StartFakeBroker(t, y, 102)
	client, ctx := admin(t, y)
	created, err := client.CreateTopic(ctx, -1, -1, nil, "by-default")
	if err != nil {
		t.Fatal(err)
	}
	if created.NumPartitions != 5 || created.ReplicationFactor != 2 {
		t.Errorf("created %+v", created)
	}
}

// TestSilentBrokerIsFencedAfterItsSession has two clusters. The broker with the longer session falls
// silent first, so it would also be fenced first if the property had no effect.
func TestSilentBrokerIsFencedAfterItsSession(t *testing.T) {
	t.Parallel()
	patient := withProperties(t, "broker.session.timeout.ms=3600000")
	harness.StartFakeBroker(t, patient, 101).Stop()
	y := withProperties(t, "broker.session.timeout.ms=700")
	harness.StartFakeBroker(t, y, 101).Stop()
	harness.Eventually(t, clientTimeout, "the broker with the short session is fenced", func() error {
		m, err := y.Metadata()
		if err == nil && m.Unfenced(101) {
			err = errors.New("it is unfenced")
		}
		return err
	})
	if !patient.MustMetadata(t).Unfenced(101) {
		t.Error("the broker with the long session is fenced too")
	}
}

// TestPropertiesAreTopicDefaults reads the controller's own properties from the configs of a new
// topic.
func TestPropertiesAreTopicDefaults(t *testing.T) {
	t.Parallel()
	y := withProperties(t, "min.insync.replicas=2", "unclean.leader.election.enable=true", "log.retention.ms=86400000")
	harness.StartFakeBroker(t, y, 101)
	client, ctx := admin(t, y)
	created, err := client.CreateTopic(ctx, 1, 1, nil, "by-default")
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{
		"min.insync.replicas": "2", "unclean.leader.election.enable": "true", "retention.ms": "86400000",
	}
	for key, value := range want {
		if got := created.Configs[key]; got.Value == nil || *got.Value != value {
			t.Errorf("%s is %q, want %q", key, got.MaybeValue(), value)
		}
	}
}

func TestSnapshotObeysTheByteLimit(t *testing.T) {
	t.Parallel()
	y := withProperties(t, "metadata.log.max.record.bytes.between.snapshots=500")
	harness.StartFakeBroker(t, y, 101)
	client, ctx := admin(t, y)
	for i := range 10 {
		if _, err := client.CreateTopic(ctx, 3, 1, nil, fmt.Sprintf("topic-%d", i)); err != nil {
			t.Fatal(err)
		}
	}
	waitForSnapshot(t, y)
	before := y.MustMetadata(t)
	y.Kill()
	y.Start(t)
	if after := y.MustMetadata(t); len(after.Topics) != len(before.Topics) {
		t.Errorf("%d of %d topics remain after a restart", len(after.Topics), len(before.Topics))
	}
}

func TestSnapshotObeysTheInterval(t *testing.T) {
	t.Parallel()
	waitForSnapshot(t, withProperties(t, "metadata.log.max.snapshot.interval.ms=500"))
}

func waitForSnapshot(t *testing.T, y *harness.Yakt) {
	t.Helper()
	harness.Eventually(t, clientTimeout, "a snapshot", func() error {
		files, err := filepath.Glob(filepath.Join(y.Dir, "__cluster_metadata-0", "*.checkpoint"))
		if err == nil && len(files) == 0 {
			err = errors.New("no checkpoint file")
		}
		return err
	})
}

// closedByPeer reads until the server closes the connection. It gives up before the server would
// close it for an incomplete request.
func closedByPeer(t *testing.T, conn net.Conn) {
	t.Helper()
	if err := conn.SetReadDeadline(time.Now().Add(25 * time.Second)); err != nil {
		t.Fatal(err)
	}
	var timeout net.Error
	if _, err := io.Copy(io.Discard, conn); errors.As(err, &timeout) && timeout.Timeout() {
		t.Error("the connection is still open")
	}
}

func apiVersions() kmsg.Request {
	req := kmsg.NewPtrApiVersionsRequest()
	req.SetVersion(0)
	return req
}

func dial(t *testing.T, y *harness.Yakt) *harness.Conn {
	t.Helper()
	conn, err := harness.DialKafka(t.Context(), y.Addr, "test")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestOversizedRequestClosesTheConnection(t *testing.T) {
	t.Parallel()
	y := withProperties(t, "socket.request.max.bytes=1024")
	conn := dial(t, y)
	if _, err := conn.Request(apiVersions()); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write([]byte{0, 0, 4, 1}); err != nil { // only the length, 1025
		t.Fatal(err)
	}
	closedByPeer(t, conn)
}

func TestConnectionAboveTheLimitReplacesAnIdleOne(t *testing.T) {
	t.Parallel()
	y := withProperties(t, "max.connections=1")
	first := dial(t, y)
	if _, err := first.Request(apiVersions()); err != nil {
		t.Fatal(err)
	}
	second := dial(t, y)
	if _, err := second.Request(apiVersions()); err != nil {
		t.Errorf("the second connection failed: %v", err)
	}
	closedByPeer(t, first)
}

func TestIdleConnectionIsClosed(t *testing.T) {
	t.Parallel()
	y := withProperties(t, "connections.max.idle.ms=200")
	var conn *harness.Conn
	harness.Eventually(t, clientTimeout, "a request before the connection is idle", func() error {
		conn = dial(t, y)
		_, err := conn.Request(apiVersions())
		return err
	})
	closedByPeer(t, conn)
}

// TestPropertiesFileDefinesTheNode starts a server without any other flag.
func TestPropertiesFileDefinesTheNode(t *testing.T) {
	t.Parallel()
	addr, dir := harness.FreeAddr(t), filepath.Join(t.TempDir(), "data")
	p := harness.StartServer(t, "--config", propertiesFile(t,
		"process.roles=controller", "node.id=7",
		"controller.listener.names=CTRL", "listeners=CTRL://"+addr,
		"controller.quorum.voters=7@"+addr, "log.dirs="+dir, "num.network.threads=3",
		"auto.create.topics.enable=false"))
	y := harness.Attach(t, p, addr, dir)
	m := y.MustMetadata(t)
	if m.ControllerID != 7 {
		t.Errorf("got controller %d, want 7", m.ControllerID)
	}
	if len(m.Voters) != 1 || m.Voters[0].VoterID != 7 || m.Voters[0].Endpoints[0].Name != "CTRL" {
		t.Errorf("got voters %+v, want the listener CTRL, which brokers look for", m.Voters)
	}
	out := p.Output().String()
	ignored := "auto.create.topics.enable,num.network.threads"
	if strings.Count(out, "level=WARN") != 1 || !strings.Contains(out, ignored) {
		t.Errorf("want one warning that names the ignored keys:\n%s", out)
	}
}

func TestMetadataVersionSurvivesARestart(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, "--metadata-version", "4.0-IV3")
	level := func() int16 {
		client, ctx := admin(t, y)
		versions, err := client.ApiVersions(ctx)
		if err != nil {
			t.Fatal(err)
		}
		var found int16
		versions.Each(func(v kadm.BrokerApiVersions) {
			for _, f := range v.Raw().FinalizedFeatures {
				if f.Name == "metadata.version" {
					found = f.MaxVersionLevel
				}
			}
		})
		return found
	}
	if got := level(); got != 25 {
		t.Errorf("metadata.version is %d, want 25", got)
	}
	y.Stop(t)
	p := harness.StartServer(t, "-a", y.Addr, "-d", y.Dir) // without the flag; the default is 4.3-IV0
	y = harness.Attach(t, p, y.Addr, y.Dir)
	if got := level(); got != 25 {
		t.Errorf("metadata.version is %d after a restart, want 25", got)
	}
}
