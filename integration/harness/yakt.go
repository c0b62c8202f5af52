package harness

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// startTimeout is generous, because the machine may be building and running other things.
const startTimeout = time.Minute

// Yakt is one controller: a data directory, an address and usually a process. A test may change the
// exported fields between two starts.
type Yakt struct {
	Addr      string
	Dir       string
	ClusterID string   // set by the first start
	Args      []string // of `yakt server`, besides -a and -d
	Program   string   // path of the binary; empty: Binary
	Login              // of this test's connections
	Token     string   // of this test's HTTP requests, if the process is a shadow that demands one

	prefix  []string   // of the command line, such as "ip netns exec NAME"
	parent  thread     // starts the process; nil: the usual one
	life    testing.TB // the process is killed when this test ends
	process *Process
}

// StartYakt runs `yakt server` with further arguments on a free port and an empty directory. It
// returns when the server is ready.
func StartYakt(t testing.TB, args ...string) *Yakt {
	t.Helper()
	y := NewYakt(t, args...)
	y.Start(t)
	return y
}

// NewYakt is StartYakt without the start, for a test that sets further fields first.
func NewYakt(t testing.TB, args ...string) *Yakt {
	t.Helper()
	return &Yakt{Addr: FreeAddr(t), Dir: filepath.Join(TempDir(t), "yakt"), Args: args, life: t}
}

// StartWaiting is like StartYakt for a server that waits until it is added to a quorum. The server
// is up, but serves no requests yet.
func StartWaiting(t testing.TB, args ...string) *Yakt {
	t.Helper()
	return LaunchYakt(t, FreeAddr(t), filepath.Join(TempDir(t), "yakt"), args...)
}

// LaunchYakt runs `yakt server` at an address and on a directory. It returns when the server is up.
func LaunchYakt(t testing.TB, addr, dir string, args ...string) *Yakt {
	t.Helper()
	y := &Yakt{Addr: addr, Dir: dir, Args: args, life: t}
	y.Launch()
	y.WaitUp(t)
	return y
}

// Start runs the server and returns when it is ready. After Kill or Stop it starts the server
// again. The process lives until the end of the test that called StartYakt, even if t is one of its
// subtests.
func (y *Yakt) Start(t testing.TB) {
	t.Helper()
	y.Launch()
	y.WaitReady(t)
}

// Launch is Start without the wait, for a server that needs other nodes to become ready.
func (y *Yakt) Launch() {
	args := append([]string{"-a", y.Addr, "-d", y.Dir}, y.Args...)
	y.process = startServer(y.life, cmp.Or(y.parent, starts()), y.prefix, cmp.Or(y.Program, Binary(y.life)), args...)
}

// Attach returns a Yakt for a server that the test started with its own arguments. It waits until
// the server is ready.
func Attach(t testing.TB, p *Process, addr, dir string) *Yakt {
	t.Helper()
	return Login{}.Attach(t, p, addr, dir)
}

// Attach is the function Attach for a server that needs a login.
func (l Login) Attach(t testing.TB, p *Process, addr, dir string) *Yakt {
	t.Helper()
	y := l.Adopt(t, p, addr, dir)
	y.WaitReady(t)
	return y
}

// Adopt is Attach without the wait.
func (l Login) Adopt(t testing.TB, p *Process, addr, dir string) *Yakt {
	return &Yakt{Addr: addr, Dir: dir, Login: l, life: t, process: p}
}

// WaitReady waits until /readyz succeeds.
func (y *Yakt) WaitReady(t testing.TB) {
	t.Helper()
	y.WaitUp(t)
	Eventually(t, startTimeout, "yakt ready", y.Ready)
}

// WaitUp waits until the server has printed its banner, which has the cluster id.
func (y *Yakt) WaitUp(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	hasID := func(text string) bool { return BannerField(text, "cluster id") != "" }
	if err := y.process.Output().WaitFor(ctx, hasID); err != nil {
		t.Fatalf("yakt printed no cluster id: %v\n%s", err, y.process.Output())
	}
	id := BannerField(y.process.Output().String(), "cluster id")
	if y.ClusterID != "" && id != y.ClusterID {
		t.Fatalf("the cluster id was %s and is %s after a restart", y.ClusterID, id)
	}
	y.ClusterID = id
}

// RunYakt runs another subcommand to its end. It returns the output of both streams.
func RunYakt(t testing.TB, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*startTimeout)
	defer cancel()
	cmd := exec.Command(Binary(t), args...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := RunProcess(ctx, cmd)
	return out.String(), err
}

// StartServer runs `yakt server` with exactly these arguments and does not wait. The test fails if
// the program panics or reports a data race.
func StartServer(t testing.TB, args ...string) *Process {
	t.Helper()
	return startServer(t, starts(), nil, Binary(t), args...)
}

func startServer(t testing.TB, parent thread, prefix []string, program string, args ...string) *Process {
	t.Helper()
	command := append(append(slices.Clone(prefix), program, "server"), args...)
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = TempDir(t) // the default data directory would be here
	p := startProcess(t, "yakt", cmd, parent)
	t.Cleanup(func() {
		for _, sign := range []string{"WARNING: DATA RACE", "panic: ", "fatal error: "} {
			if out := p.Output().String(); strings.Contains(out, sign) {
				t.Errorf("yakt printed %q:\n%s", sign, lastLines(out, 80))
			}
		}
	})
	return p
}

// Process returns the current or latest process of the server.
func (y *Yakt) Process() *Process { return y.process }

// Kill ends the server with SIGKILL.
func (y *Yakt) Kill() { y.process.Kill() }

// Stop ends the server with SIGTERM. The test fails unless the exit status is 0.
func (y *Yakt) Stop(t testing.TB) {
	t.Helper()
	if err := y.process.Stop(startTimeout); err != nil {
		t.Fatalf("yakt after SIGTERM: %v\n%s", err, lastLines(y.process.Output().String(), 20))
	}
}

// Ready returns nil if /readyz succeeds.
func (y *Yakt) Ready() error {
	_, err := y.Get("/readyz")
	return err
}

// Get returns the body of a successful GET.
func (y *Yakt) Get(path string) ([]byte, error) {
	body, err := y.get(path)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

// get opens the body of a successful GET.
func (y *Yakt) get(path string) (io.ReadCloser, error) {
	response, err := y.Do("GET", path, nil)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		text, err := io.ReadAll(io.LimitReader(response.Body, 1000))
		return nil, errors.Join(fmt.Errorf("GET %s: %s: %s", path, response.Status, text), err)
	}
	return response.Body, nil
}

// Do sends an HTTP request. The caller closes the body of the response.
func (y *Yakt) Do(method, path string, body io.Reader) (*http.Response, error) {
	scheme := "http://"
	if y.TLS != nil {
		scheme = "https://"
	}
	request, err := http.NewRequest(method, scheme+y.Addr+path, body)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	if y.User != nil {
		password, _ := y.User.Password()
		request.SetBasicAuth(y.User.Username(), password)
	}
	if y.Token != "" {
		request.Header.Set("Authorization", "Bearer "+y.Token)
	}
	// A restarted server needs a new connection.
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: y.TLS}
	client := http.Client{Timeout: requestTimeout, Transport: transport}
	return client.Do(request)
}

// Send sends a change over HTTP, and fails the test unless it succeeds.
func (y *Yakt) Send(t testing.TB, method, path, body string) {
	t.Helper()
	resp, err := y.Do(method, path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusMultipleChoices {
		problem, _ := io.ReadAll(resp.Body)
		t.Fatalf("%s %s: %s: %s", method, path, resp.Status, problem)
	}
}

// Dial opens a connection for requests of Kafka's protocol.
func (y *Yakt) Dial(ctx context.Context, clientID string) (*Conn, error) {
	return y.Connect(ctx, y.Addr, clientID)
}

// BannerField returns the value of a line `  name  value` that the server prints at its start.
func BannerField(text, name string) string {
	for line := range strings.Lines(text) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), name+"  "); ok && strings.HasSuffix(line, "\n") {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// FreeAddr returns a free loopback port and reserves it until the end of the test, also against
// other test processes. The reservation is a UDP socket, so servers can still listen with TCP.
//
// The port is below the kernel's range for outgoing connections. Otherwise a client could take the
// port of a server that is down. It is also below the ports of fake brokers and of health checks.
func FreeAddr(t testing.TB) string {
	t.Helper()
	for range 1000 {
		addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(10000+rand.IntN(10000)))
		err := reserve(t, addr)
		if err == nil {
			return addr
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			t.Fatal(err)
		}
	}
	t.Fatal("there is no free port")
	return ""
}

// reserve takes the UDP port of an address, and then checks that its TCP port is free.
func reserve(t testing.TB, addr string) error {
	reservation, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	t.Cleanup(func() { reservation.Close() })
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	return l.Close()
}
