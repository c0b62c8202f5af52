package perf

import (
	"bytes"
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sasl/plain"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	slowStrangers = 10_000
	shortVisits   = 100_000
	visitsPerSec  = 2_000
	strangerHosts = 8 // their addresses have enough source ports for all connections
)

var restFlag = flag.Duration("rest", 0, "in BenchmarkStrangers, the client's time between two changes")

// strangers are clients without a password. hello is the first message of a TLS handshake, which
// costs them nothing to repeat.
type strangers struct {
	addr  string
	hello []byte
}

var trustful = &tls.Config{ServerName: "localhost", InsecureSkipVerify: true}

func visitAsStrangers(addr string) {
	hello, err := firstMessage()
	if err != nil {
		panic(err)
	}
	fmt.Println(strangers{addr, hello}.run(context.Background()))
}

// BenchmarkStrangers measures a client that creates and deletes topics with SASL_SSL, first alone
// and then beside strangers: 10,000 slow connections and 100,000 short ones. It reports the
// response times, and the memory of the node.
//
// In a quorum, the strangers visit the leader. Each second, two more clients connect: one from an
// address of the strangers, and one from another.
func BenchmarkStrangers(b *testing.B) {
	ca := harness.NewCA(b)
	properties := []string{
		"listener.security.protocol.map=CONTROLLER:SASL_SSL",
		"yakt.controller.principals=User:controller",
		"sasl.enabled.mechanisms=PLAIN",
		"listener.name.controller.plain.sasl.jaas.config=" +
			`org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="secret";`,
	}
	b.Run("quorum", func(b *testing.B) {
		q := harness.StartSASLQuorum(b, ca, properties...)
		measureStrangers(b, ca, q.Nodes[q.Leader(b)])
	})
	b.Run("single", func(b *testing.B) {
		y := ca.Yakt(b, "controller", properties...)
		y.TLS = ca.Client(b, "controller")
		y.Start(b)
		measureStrangers(b, ca, y)
	})
}

// handshakes returns the percentage of TLS handshakes from a host that succeed, until ctx ends.
func handshakes(ctx context.Context, from net.IP, addr string) float64 {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: from}, Timeout: 5 * time.Second}
	var tried, succeeded float64
	for ; pause(ctx, time.Second); tried++ {
		conn, err := tls.DialWithDialer(dialer, "tcp", addr, trustful)
		if err != nil {
			continue
		}
		// The client ends its handshake before the server. Only a response proves the rest.
		conn.SetDeadline(time.Now().Add(dialer.Timeout))
		_, _ = io.WriteString(conn, "GET /livez HTTP/1.0\r\n\r\n")
		if _, err := conn.Read(make([]byte, 1)); err == nil {
			succeeded++
		}
		conn.Close()
	}
	return 100 * succeeded / tried
}

func measureStrangers(b *testing.B, ca *harness.CA, y *harness.Yakt) {
	registerBrokers(b, y)
	y.TLS = ca.Client(b, "")
	conn, err := y.Dial(b.Context(), "changes")
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	if err := conn.LogIn(b.Context(), plain.Auth{User: "admin", Pass: "secret"}.AsMechanism()); err != nil {
		b.Fatal(err)
	}
	change := createAndDelete(b, nil, 0)
	// changes returns the response times of the client until done is closed.
	changes := func(done <-chan struct{}) times {
		var taken latencies
		for {
			sent := time.Now()
			if err := change(conn); err != nil {
				b.Fatal(err)
			}
			taken.add(time.Since(sent))
			if *restFlag > 0 {
				pause(b.Context(), *restFlag)
			}
			select {
			case <-done:
				return taken.take()
			default:
			}
		}
	}
	for b.Loop() {
		quiet, stop := context.WithTimeout(b.Context(), 2**windowFlag)
		alone := changes(quiet.Done())
		stop()
		before, err := y.Process().ResidentBytes()
		if err != nil {
			b.Skipf("cannot read the memory of a process: %v", err)
		}
		cpu, err := y.Process().CPUTime()
		if err != nil {
			b.Fatal(err)
		}
		began := time.Now()
		attack, stop := context.WithCancel(b.Context())
		var newcomers sync.WaitGroup
		var own, shared float64
		newcomers.Go(func() { own = handshakes(attack, net.IPv4(127, 0, 0, 1), y.Addr) })
		newcomers.Go(func() { shared = handshakes(attack, net.IPv4(127, 0, 1, 1), y.Addr) })
		beside, failed := besideStrangers(b, y.Addr, changes)
		stop()
		newcomers.Wait()
		used, err := y.Process().CPUTime()
		if err != nil {
			b.Fatal(err)
		}
		took := time.Since(began).Seconds()
		peak, err := y.Process().PeakResidentBytes()
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(float64(alone.p99().Microseconds())/1000, "ms-p99-alone")
		b.ReportMetric(own, "%-connected")
		b.ReportMetric(shared, "%-connected-shared")
		b.ReportMetric(float64(beside.p99().Microseconds())/1000, "ms-p99")
		b.ReportMetric(float64(len(beside)), "changes")
		b.ReportMetric(float64(before)/(1<<20), "MiB-before")
		b.ReportMetric(float64(peak)/(1<<20), "MiB-peak")
		b.ReportMetric(took, "s")
		b.ReportMetric((used-cpu).Seconds()/took, "cores")
		b.ReportMetric(failed, "visits-failed")
	}
}

// besideStrangers runs changes while strangers visit an address. It returns the response times, and
// the number of visits that could not connect.
func besideStrangers(b *testing.B, addr string, changes func(<-chan struct{}) times) (times, float64) {
	b.Helper()
	visitors := withLeftovers(os.Args[0])
	visitors.Args = append(visitors.Args, fmt.Sprint("-test.short=", testing.Short()))
	visitors.Env = childEnviron(strangersRole, addr)
	output := new(bytes.Buffer)
	visitors.Stdout = output
	var failure error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		failure = harness.RunProcess(b.Context(), visitors)
	}()
	taken := changes(ended)
	var failed float64
	if _, err := fmt.Fscan(output, &failed); failure != nil || err != nil {
		b.Fatal(failure, err)
	}
	return taken, failed
}

// withLeftovers returns a command that runs only while a processor has nothing else to do. With
// nice alone, others wait until the program has used its time slice of some milliseconds.
func withLeftovers(program string) *exec.Cmd {
	if chrt, err := exec.LookPath("chrt"); err == nil {
		return exec.Command(chrt, "--idle", "0", program)
	}
	return exec.Command("nice", "-n", "19", program)
}

// registerBrokers registers three brokers for the replicas of topics.
func registerBrokers(b *testing.B, y *harness.Yakt) {
	b.Helper()
	for id := 101; id <= 103; id++ {
		body := fmt.Sprintf(`{"brokerId": %d, "brokerHost": "127.0.0.1", "brokerPort": %d}`, id, 20000+id)
		resp, err := y.Do("POST", "/register_broker", strings.NewReader(body))
		if err != nil {
			b.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode/100 != 2 {
			b.Fatalf("register broker %d: %s %s %v", id, resp.Status, text, err)
		}
	}
}

// firstMessage returns the first bytes of a TLS client.
func firstMessage() ([]byte, error) {
	client, server := net.Pipe()
	defer server.Close()
	go func() { _ = tls.Client(client, trustful).Handshake() }()
	hello := make([]byte, 16<<10)
	n, err := server.Read(hello)
	return hello[:n], err
}

// run makes all short visits beside the slow connections. It returns the number of visits that
// could not connect.
func (s strangers) run(ctx context.Context) (failed int) {
	ctx, stop := context.WithCancel(ctx)
	var slow sync.WaitGroup
	defer slow.Wait()
	defer stop()
	for i := range tier.BenchmarkSize(slowStrangers, 10) {
		slow.Go(func() {
			pause(ctx, time.Duration(i)*time.Second/slowStrangers) // strangers do not act in step
			for ctx.Err() == nil {
				s.dribble(ctx, i)
				pause(ctx, 20*time.Second)
			}
		})
	}
	pace := rate.NewLimiter(visitsPerSec, visitsPerSec/200)
	errs := make(chan error, shortVisits)
	var short errgroup.Group
	short.SetLimit(4000) // more than the node lets wait, so that it cannot slow the visits down
	for i := range tier.BenchmarkSize(shortVisits, visitsPerSec) {
		if pace.Wait(ctx) != nil {
			break
		}
		short.Go(func() error {
			errs <- s.visit(ctx, i)
			return nil
		})
	}
	_ = short.Wait()
	close(errs)
	for err := range errs {
		if err != nil {
			failed++
		}
	}
	return failed
}

// dial connects from one of the addresses of the strangers.
func (s strangers) dial(ctx context.Context, i int) (net.Conn, error) {
	from := &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+i%strangerHosts))}
	return (&net.Dialer{LocalAddr: from, Timeout: 5 * time.Second}).DialContext(ctx, "tcp", s.addr)
}

// dribble sends one byte a second until the node closes the connection: of a TLS handshake, or of a
// login after it.
func (s strangers) dribble(ctx context.Context, i int) {
	conn, err := s.dial(ctx, i)
	if err != nil {
		return
	}
	defer func() { conn.Close() }()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	message := s.hello
	if i/strangerHosts%2 == 0 {
		secure := tls.Client(conn, trustful)
		if secure.HandshakeContext(ctx) != nil {
			return
		}
		conn, message = secure, append([]byte{0, 0, 0xf0, 0}, make([]byte, 100)...)
	}
	for i := range message {
		if _, err := conn.Write(message[i : i+1]); err != nil || !pause(ctx, time.Second) {
			return
		}
	}
}

// pause reports whether ctx has not ended meanwhile.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// visit connects and leaves. Each other visit first makes the node sign its part of a handshake.
func (s strangers) visit(ctx context.Context, i int) error {
	conn, err := s.dial(ctx, i)
	if err != nil {
		return err
	}
	defer conn.Close()
	if i/strangerHosts%2 == 0 {
		conn.SetDeadline(time.Now().Add(5 * time.Second))
		if _, err := conn.Write(s.hello); err == nil {
			_, _ = conn.Read(make([]byte, 1)) // the node may close the connection first
		}
	}
	return nil
}
