package apache

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/big"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestBrokerServesWithTLSAndSASL starts a new cluster with SASL_SSL and an authorizer. The broker logs in at the controllers and
// serves records. It forwards each user's changes under that user's name, so one without an ACL is refused.
func TestBrokerServesWithTLSAndSASL(t *testing.T) {
	tier.Gate(t)
	needJava(t)
	s := harness.NewSecured(t, "scram")
	q := s.StartQuorum(t)
	b := StartBroker(t, Current, 101, q.Nodes[0], ByBootstrapServers(q.Nodes...), lines(t, s.File("broker"))...)
	b.WaitRunning(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	admin := b.Client(t, kgo.ConsumeTopics("orders"))
	createEventually(t, ctx, kadm.NewClient(admin), "orders", 3, 1)
	produce(t, ctx, admin, "orders", 100)
	consume(t, ctx, admin, 100)

	b.login = s.Login(t, "alice")
	_, err := kadm.NewClient(b.Client(t)).CreateTopic(ctx, 1, 1, nil, "forbidden")
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a user without an ACL creates a topic: got %v, want %v", err, kerr.TopicAuthorizationFailed)
	}
}

// TestSecureClusterKeepsItsFiles starts three controllers and three brokers with the files that
// secure Apache's own. Tools and clients use their files too. With client certificates, the
// controllers then get others twice. All of this happens under load.
func TestSecureClusterKeepsItsFiles(t *testing.T) {
	tier.Soak(t, "brokers")
	t.Parallel()
	for method, login := range map[string][]string{
		"mtls": {"security.protocol=ssl",
			"ssl.certificate.location={dir}/admin.pem", "ssl.key.location={dir}/admin.pem"},
		"scram": {"security.protocol=sasl_ssl", "sasl.mechanism=SCRAM-SHA-512",
			"sasl.username=admin", "sasl.password=admin-secret"},
	} {
		t.Run(method, func(t *testing.T) {
			needJava(t)
			s := harness.NewSecured(t, method)
			properties, err := os.ReadFile(s.File("broker"))
			if err != nil {
				t.Fatal(err)
			}
			q := s.StartQuorum(t)
			secure := ByBootstrapServers(q.Nodes...) + "\n" + string(properties)
			d := startDeployment(t, q, func(int) string { return secure })
			d.creator = runCreator(t, &creator{
				addrs: d.addrs(), login: q.Nodes[0].Login, pace: creatorPace, timeout: creatorTimeout,
			}, "created-")
			t.Run("Tools", func(t *testing.T) { secureTools(t, s, d) })
			t.Run("Clients", func(t *testing.T) {
				goGroup(t, q.Nodes[0], "classic")
				login = append(login, "ssl.ca.location={dir}/ca.pem")
				for i := range login {
					login[i] = strings.ReplaceAll(login[i], "{dir}", s.Dir)
				}
				librdkafka(t, pythonWithLibrdkafka(t), strings.Join(d.addrs(), ","), "secure", 3, login...)
			})
			if method == "mtls" {
				t.Run("NewCertificates", func(t *testing.T) { newCertificates(t, s, d, secure) })
			}
			d.checkNothingLost(t)
		})
	}
}

// secureSteps are runs of tools, each with the file of a user. Without an ACL, alice has no rights.
var secureSteps = []struct{ user, run, until string }{
	{"admin", "kafka-topics @broker --create --topic orders --partitions 3 --replication-factor 3", "Created topic"},
	{"admin", produceOrders, "\n10 records sent"},
	{"alice", produceOrders, "TopicAuthorizationException"},
	{"admin", "kafka-acls @controller --add --allow-principal User:alice --producer --topic orders", "status 0"},
	{"alice", produceOrders, "\n10 records sent"},
	{"admin", "kafka-acls @broker --add --allow-principal User:alice --consumer --topic orders --group readers",
		"status 0"},
	{"alice", "kafka-console-consumer @broker --topic orders --group readers --from-beginning --max-messages 20 " +
		"--timeout-ms 60000", "total of 20 messages"},
	{"admin", "kafka-acls @broker --list --topic orders", "principal=User:alice, host=*, operation=READ"},
	{"admin", "kafka-acls @controller --list --topic orders", "principal=User:alice, host=*, operation=READ"},
	{"admin", "kafka-metadata-quorum @controller describe --status", `"id": 3`},
}

const produceOrders = "kafka-producer-perf-test @broker --topic orders --num-records 10 --payload-monotonic " +
	"--throughput -1"

func secureTools(t *testing.T, s *harness.Secured, d *deployment) {
	tools := OpenToolbox(t)
	for _, step := range secureSteps {
		login := " --command-config " + s.File(step.user)
		words := strings.Fields(strings.NewReplacer(
			"@broker", "--bootstrap-server "+d.brokers[0].Addr+login,
			"@controller", "--bootstrap-controller "+strings.Join(d.addrs(), ",")+login,
		).Replace(step.run))
		// A broker learns of a topic or an ACL a moment later.
		harness.Eventually(t, propagationTimeout, step.user+" runs "+step.run, func() error {
			r := tools.Run(t, toolClasses[words[0]], words[1:]...)
			out := fmt.Sprintf("\n%s%sstatus %d", r.Out, r.Err, r.Status)
			if !strings.Contains(out, step.until) {
				return fmt.Errorf("the output does not contain %q:%s", step.until, out)
			}
			return nil
		})
	}
}

// newCertificates replaces the controllers' certificate twice. No controller restarts. Then a
// broker with a new certificate joins.
func newCertificates(t *testing.T, s *harness.Secured, d *deployment, broker string) {
	var err error
	for range 2 {
		old := make([]*big.Int, len(d.q.Nodes))
		for i, y := range d.q.Nodes {
			if old[i], err = serial(y); err != nil {
				t.Fatal(err)
			}
		}
		s.Issue(t, "controller")
		for i, y := range d.q.Nodes {
			harness.Eventually(t, time.Minute, y.Addr+" uses its new certificate", func() error {
				now, err := serial(y)
				if err == nil && now.Cmp(old[i]) == 0 {
					err = fmt.Errorf("its serial number is still %d", now)
				}
				return err
			})
		}
		d.waitWorking(t)
	}
	s.Issue(t, "broker")
	joining := StartBroker(t, Current, 104, d.q.Nodes[0], broker)
	joining.WaitRunning(t)
	joining.Stop(t)
}

// serial returns the serial number of a controller's certificate.
func serial(y *harness.Yakt) (*big.Int, error) {
	conn, err := tls.Dial("tcp", y.Addr, y.TLS)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber, nil
}
