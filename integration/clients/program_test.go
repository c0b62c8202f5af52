package clients

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"yakt/integration/harness"
)

// propertiesFile writes a file for --config and returns its path.
func propertiesFile(t *testing.T, lines ...string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

// expectRefusal runs a server that must exit with status 1 and print all fragments.
func expectRefusal(t *testing.T, fragments []string, args ...string) {
	t.Helper()
	expectExit(t, 1, fragments, args...)
}

// expectExit is expectRefusal with another status.
func expectExit(t *testing.T, status int, fragments []string, args ...string) {
	t.Helper()
	p := harness.StartServer(t, args...)
	if err := p.Wait(clientTimeout); err == nil || err.Error() != fmt.Sprintf("exit status %d", status) {
		t.Errorf("the server exited with %v", err)
	}
	for _, fragment := range fragments {
		if !strings.Contains(p.Output().String(), fragment) {
			t.Errorf("%q is missing:\n%s", fragment, p.Output())
		}
	}
}

func TestSecondProcessOnADirectoryIsRefused(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	expectExit(t, 2, []string{"another process", y.Dir, "stop that process"}, "-a", harness.FreeAddr(t), "-d", y.Dir)
	if err := y.Ready(); err != nil {
		t.Errorf("the first process is no longer ready: %v", err)
	}
}

func TestPortInUseIsRefused(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	expectRefusal(t, []string{y.Addr, "in use", "-a"}, "-a", y.Addr, "-d", t.TempDir())
}

func TestClusterIDIsKept(t *testing.T) {
	t.Parallel()
	const id = "MkU3OEVBNTcwNTJENDM2Qk"
	y := harness.StartYakt(t, "--cluster-id", id)
	if y.ClusterID != id {
		t.Errorf("started with %s and printed %s", id, y.ClusterID)
	}
	for line := range strings.Lines(y.Process().Output().String()) {
		// Other warnings depend on the machine, such as that of a low limit on open files.
		if strings.Contains(line, "level=WARN") && strings.Contains(line, id) {
			t.Errorf("a first start warns of its cluster id: %s", line)
		}
	}
	y.Stop(t)
	const other = "AAAAAAAAAAAAAAAAAAAAFQ"
	expectRefusal(t, []string{id, other}, "-a", y.Addr, "-d", y.Dir, "--cluster-id", other)
	expectRefusal(t, []string{"node 1", "node-id"}, "-a", y.Addr, "-d", y.Dir, "-i", "2")
	y.Start(t) // checks the id
}

func TestGeneratedClusterIDIsKept(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	if len(y.ClusterID) != 22 {
		t.Errorf("cluster id %q", y.ClusterID)
	}
	y.Kill()
	y.Start(t)
}

func TestSIGTERMStopsCleanly(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	y.Stop(t) // checks the exit status
	if out := y.Process().Output().String(); !strings.Contains(out, "stopped") || strings.Contains(out, "level=ERROR") {
		t.Errorf("unexpected output:\n%s", out)
	}
	y.Start(t) // needs the port
}

func TestSIGINTStopsCleanly(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	if err := y.Process().Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if err := y.Process().Wait(clientTimeout); err != nil {
		t.Error(err)
	}
}

func TestApacheDirectoryIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, content := range map[string]string{
		"meta.properties": "version=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qk\nnode.id=1\n" +
			"directory.id=ruRyuZ-yR8SS4MQsXNvZHw\n",
		"bootstrap.checkpoint": "",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	expectRefusal(t, []string{"belongs to Apache Kafka", dir}, "-a", harness.FreeAddr(t), "-d", dir)
}

func TestPortZeroPrintsTheChosenPort(t *testing.T) {
	t.Parallel()
	p := harness.StartServer(t, "-a", "127.0.0.1:0", "-d", t.TempDir())
	ctx, cancel := context.WithTimeout(t.Context(), clientTimeout)
	defer cancel()
	printed := func(text string) bool { return strings.Contains(text, "kafka-server-start.sh") }
	if err := p.Output().WaitFor(ctx, printed); err != nil {
		t.Fatalf("%v\n%s", err, p.Output())
	}
	addr := harness.BannerField(p.Output().String(), "address")
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatalf("the printed address %q does not work: %v", addr, err)
	}
	conn.Close()
	if !strings.Contains(p.Output().String(), "controller.quorum.bootstrap.servers="+addr) {
		t.Errorf("the properties for brokers have another address:\n%s", p.Output())
	}
}

func TestMetadataHasTheAdvertisedAddress(t *testing.T) {
	t.Parallel()
	addr := harness.FreeAddr(t)
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	y := harness.StartYakt(t, "--advertise", net.JoinHostPort("localhost", port))
	client, ctx := admin(t, y)
	m, err := client.Metadata(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if len(m.Brokers) != 1 || m.Brokers[0].Host != "localhost" || fmt.Sprint(m.Brokers[0].Port) != port {
		t.Errorf("got nodes %+v, want localhost:%s", m.Brokers, port)
	}
}

func TestHTTPAndKafkaShareThePort(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	for _, path := range []string{"/livez", "/readyz", "/get_metadata"} {
		if _, err := y.Get(path); err != nil {
			t.Error(err)
		}
	}
	if _, err := y.Get("/nowhere"); err == nil || !strings.Contains(err.Error(), "404") {
		t.Errorf("/nowhere: %v", err)
	}
}
