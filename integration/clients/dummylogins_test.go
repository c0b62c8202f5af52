package clients

import (
	"net/url"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// A client's login would wait four seconds for the hung controller. The many logins here would then outlast its term.
func TestCommandsAndNodesLogInAtAStandbyWhileTheActiveControllerHangs(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.ListedQuorum(t)
	for _, y := range q.Nodes {
		y.Login = harness.Login{}.WithPlain("root", "secret")
		y.Args = append(y.Args, "--dummy-brokers", "3")
		for _, property := range []string{
			harness.SteadyLeader,
			"listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN",
			"sasl.mechanism.controller.protocol=PLAIN",
			"listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required " +
				`username="root" password="secret" user_root="secret";`,
		} {
			y.Args = append(y.Args, "--override", property)
		}
	}
	q.StartAll(t)
	awaitDummiesAt(t, q.Nodes)
	leader := q.Leader(t)
	standby := q.Nodes[(leader+1)%3]

	standby.Send(t, "PUT", "/v1/users/alice", `{"password": "secret"}`)
	alice := harness.Login{User: url.UserPassword("alice", "secret")}
	logIn := func(clientID string) {
		conn, err := alice.Connect(t.Context(), standby.Addr, clientID)
		if err != nil {
			t.Fatalf("the login of %s: %v", clientID, err)
		}
		conn.Close()
	}
	logIn("application")

	if _, err := q.Nodes[leader].Process().Freeze(); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		logIn("yakt")
		logIn("yakt-controller")
	}

	conn, err := standby.Dial(t.Context(), "yakt-controller")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	resp, err := conn.Request(&kmsg.DescribeClusterRequest{Version: 1, EndpointType: 2})
	if err != nil {
		t.Fatal(err)
	}
	if got := resp.(*kmsg.DescribeClusterResponse).ControllerID; got != int32(leader+1) {
		t.Errorf("the logins have lasted until node %d was given up for node %d", leader+1, got)
	}
}
