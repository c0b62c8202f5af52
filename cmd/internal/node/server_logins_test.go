package node_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/wire/sasl"
)

// startBrokerOn registers broker 101 on a connection, and has it unfenced.
func startBrokerOn(t *testing.T, n *node.Node, conn *harness.Conn) {
	t.Helper()
	registration := harness.Registration(n.Controller().ClusterID(), 101, "127.0.0.1:1", [16]byte{1}, [16]byte{2})
	resp, err := conn.Request(registration)
	if err != nil {
		t.Fatal(err)
	}

	epoch := resp.(*kmsg.BrokerRegistrationResponse).BrokerEpoch
	resp, err = conn.Request(&kmsg.BrokerHeartbeatRequest{BrokerID: 101, BrokerEpoch: epoch, CurrentMetadataOffset: epoch})
	if err != nil || resp.(*kmsg.BrokerHeartbeatResponse).IsFenced {
		t.Fatalf("%+v, %v", resp, err)
	}
}

func TestNodeKnowsThatAPasswordHasChangedBeforeAndAfterItFails(t *testing.T) {
	t.Parallel()
	n, addr := cmdtest.RunNode(t, scramSettings(t, "--add-scram", "SCRAM-SHA-512=[name=brokers,password=one]"))
	logIn := func(user, password string) (*harness.Conn, error) {
		conn, err := harness.DialKafka(t.Context(), addr, "test")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn, conn.LogIn(t.Context(), scram.Auth{User: user, Pass: password}.AsSha512Mechanism())
	}
	alter := func(req *kmsg.AlterUserSCRAMCredentialsRequest) {
		if _, err := n.Controller().Handle(t.Context(), access.Caller{Internal: true}, req); err != nil {
			t.Fatal(err)
		}
	}

	conn, err := logIn("brokers", "one")
	if err != nil {
		t.Fatal(err)
	}
	startBrokerOn(t, n, conn)
	if login := n.OwnFacts().BrokerLogins[101]; login.Principal != "User:brokers" || login.Outdated != "" {
		t.Errorf("before any change: %+v", login)
	}
	preview := "http://brokers:one@" + addr + "/v1/users/brokers?validateOnly=true"
	harness.WaitForAnswer(t, http.DefaultClient, "DELETE", preview, "the login of broker 101")

	alter(&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
		Name: "brokers", Mechanism: image.ScramSHA512, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 64),
	}}})
	if login := n.OwnFacts().BrokerLogins[101]; login.Outdated != sasl.ErrCredentialChanged.Error() || login.UserDeleted {
		t.Errorf("after the change: %+v", login)
	}

	// The second name stands for a password that was typed into the wrong field.
	harness.Eventually(t, time.Minute, "the failures of both names are listed", func() error {
		logIn("brokers", "one")
		logIn("hunter2", "one")
		return hasFailedLogins(n, 2)
	})
	for _, failure := range n.OwnFacts().FailedLogins {
		namesOnlyRealUser := failure.Principal == "User:brokers" || failure.Principal == ""
		if !namesOnlyRealUser || strings.Contains(failure.Reason, "hunter2") || failure.KafkaNode {
			t.Errorf("got %+v", failure)
		}
	}

	alter(&kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{
		Name: "brokers", Mechanism: image.ScramSHA512,
	}}})
	if login := n.OwnFacts().BrokerLogins[101]; !login.UserDeleted {
		t.Errorf("after the deletion: %+v", login)
	}
}

func TestNodeListsRefusedCertificates(t *testing.T) {
	t.Parallel()
	ca := harness.NewCA(t)
	n, addr := cmdtest.RunNode(t, cmdtest.Settings(t, cmdtest.SecureFile(t, ca), "-d", t.TempDir()))

	conn, err := harness.Login{TLS: ca.Client(t, "broker")}.Connect(t.Context(), addr, "101")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	startBrokerOn(t, n, conn)
	if login := n.OwnFacts().BrokerLogins[101]; login.Principal != "User:broker" || login.Outdated != "" {
		t.Errorf("with a valid certificate: %+v", login)
	}

	expired := ca.Expired(t, "broker")
	harness.Eventually(t, time.Minute, "the certificate is listed", func() error {
		if refused, err := tls.Dial("tcp", addr, expired); err == nil {
			refused.Read(make([]byte, 1)) // With TLS 1.3 the refusal comes after the handshake.
			refused.Close()
		}
		return hasFailedLogins(n, 1)
	})
	if failure := n.OwnFacts().FailedLogins[0]; !failure.TLS || !strings.Contains(failure.Reason, "expired") {
		t.Errorf("got %+v", failure)
	}
}

// hasFailedLogins returns an error unless a node lists so many series of failed logins.
func hasFailedLogins(n *node.Node, want int) error {
	got := n.OwnFacts().FailedLogins
	if len(got) != want {
		return fmt.Errorf("the failed logins are %+v", got)
	}
	return nil
}
