package quorum

// This file has quorums whose ssl.principal.mapping.rules give several subjects the same principal.

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// These rules give all certificates of a harness.CA one name, apart from that of admin.
const (
	emptyName    = `RULE:^CN=(admin),.*$/$1/,RULE:^CN=(.*?),?.*$/$1/`
	constantName = `RULE:^CN=(admin),.*$/$1/,RULE:^.*$/kafka/`
	nameOfUnit   = `RULE:^CN=(admin),.*$/$1/,RULE:^CN=[^,]*,OU=([^,]*),.*$/$1/`
)

// withMapping returns the properties of a node with mutual TLS, whose only super user is admin.
func withMapping(rules string, more ...string) []string {
	return append([]string{
		"listener.security.protocol.map=CONTROLLER:SSL", "ssl.client.auth=required",
		withAuthorizer[0], "super.users=User:admin", "ssl.principal.mapping.rules=" + rules,
	}, more...)
}

// mappedQuorum prepares three listed voters, with the certificates node1 to node3.
func mappedQuorum(t *testing.T, ca *harness.CA, properties []string) *harness.Quorum {
	q := harness.ListedQuorum(t)
	for i, y := range q.Nodes {
		y.TLS = ca.Client(t, "admin")
		y.Configure(t, slices.Concat(properties, ca.Stores(t, fmt.Sprint("node", i+1)))...)
	}
	return q
}

// TestSharedNameMakesNoApplicationAController has an application on node7, which gets the principal of the controllers.
func TestSharedNameMakesNoApplicationAController(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	for name, properties := range map[string][]string{
		"empty":    withMapping(emptyName, "yakt.controller.principals=User:"),
		"constant": withMapping(constantName, "yakt.controller.principals=User:kafka"),
	} {
		t.Run(name, func(t *testing.T) {
			ca := harness.NewCA(t)
			q := mappedQuorum(t, ca, properties)
			q.StartAll(t)
			forwards(t, q, 100)

			leader := q.Nodes[q.Leader(t)]
			if why := handshake(t, ca, "node7", leader); !strings.Contains(why, "is not a controller") {
				t.Errorf("the application may speak raft: %q", why)
			}
			checkNeedsACLs(t, leader, ca.Client(t, "node7"))
		})
	}
}

// TestSharedNameOfASuperUserGivesNoVote has such an application too. It may do everything else, as in Kafka.
func TestSharedNameOfASuperUserGivesNoVote(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ca := harness.NewCA(t)
	q := mappedQuorum(t, ca, withMapping(nameOfUnit, "super.users=User:admin;User:kafka"))
	q.StartAll(t)
	if why := handshake(t, ca, "node7", q.Nodes[0]); !strings.Contains(why, "is not a controller") {
		t.Errorf("the application may speak raft: %q", why)
	}
}

// TestBrokerCannotRegisterItsAddressAsAControllers has a broker on node7, which is a super user with the controllers' principal.
func TestBrokerCannotRegisterItsAddressAsAControllers(t *testing.T) {
	t.Parallel()
	ca := harness.NewCA(t)
	q := mappedQuorum(t, ca, withMapping(constantName, "super.users=User:admin;User:kafka", harness.SteadyLeader))
	q.StartAll(t)
	leader := q.Nodes[q.Leader(t)]
	harness.StartFakeBroker(t, leader, 101)

	ofBroker := ca.Client(t, "node7")
	port := httptest.NewUnstartedServer(http.NotFoundHandler())
	port.TLS = &tls.Config{Certificates: ofBroker.Certificates}
	port.StartTLS()
	defer port.Close()

	req := &kmsg.ControllerRegistrationRequest{ControllerID: 101, IncarnationID: [16]byte{1}}
	req.Listeners = []kmsg.ControllerRegistrationRequestListener{{
		Name: "CONTROLLER", Host: "127.0.0.1", Port: uint16(port.Listener.Addr().(*net.TCPAddr).Port), SecurityProtocol: 1,
	}}
	resp, err := q.Ask(t.Context(), q.Leader(t), req)
	if err != nil || resp.(*kmsg.ControllerRegistrationResponse).ErrorCode != 0 {
		t.Fatalf("the registration got %+v and %v", resp, err)
	}

	conn, err := tls.Dial("tcp", leader.Addr, ofBroker)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if why, err := leader.AskForRaft(conn); !strings.Contains(why, "is not a controller") {
		t.Errorf("the broker may speak raft: %q, %v", why, err)
	}
}

// checkNeedsACLs fails the test unless a node refuses a client, both over HTTP and in Kafka's protocol.
func checkNeedsACLs(t *testing.T, y *harness.Yakt, client *tls.Config) {
	t.Helper()
	application := harness.Login{TLS: client}.Adopt(t, y.Process(), y.Addr, y.Dir)

	resp, err := application.Do("GET", "/get_metadata", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusForbidden {
		t.Errorf("the application asks for all metadata, and gets %s", resp.Status)
	}

	conn, err := application.Dial(t.Context(), "application")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	described, err := conn.Request(&kmsg.DescribeQuorumRequest{Version: 1})
	if err != nil {
		t.Fatal(err)
	}
	if code := described.(*kmsg.DescribeQuorumResponse).ErrorCode; code != kerr.ClusterAuthorizationFailed.Code {
		t.Errorf("the application describes the quorum, and gets the error code %d", code)
	}
}

// TestControllersWithOneNameJoinFromAnyAddress starts nodes with -e, so the first knows no address of the others.
func TestControllersWithOneNameJoinFromAnyAddress(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	for name, properties := range map[string][]string{
		"numbered":    withMapping(`RULE:^CN=node[0-9]+,.*$/controller/,RULE:^CN=([^,]+),.*$/$1/`, "super.users=User:admin;User:controller"),
		"listed unit": withMapping(nameOfUnit, "yakt.controller.principals=User:kafka"),
	} {
		t.Run(name, func(t *testing.T) {
			ca := harness.NewCA(t)
			q := &harness.Quorum{Nodes: []*harness.Yakt{
				ca.Yakt(t, "node1", properties...), ca.Yakt(t, "node2", properties...),
			}}
			q.Nodes[1].Args = append(q.Nodes[1].Args, "-i", "2", "-e", "1/"+q.Nodes[0].Addr)
			for _, y := range q.Nodes {
				y.Start(t)
			}
			q.WaitVoters(t, 2)
		})
	}
}
