package apache

import (
	"slices"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestBrokerUsesASecondListener has controllers with client certificates among each other, and a
// broker with a password. It only knows one node, and finds the leader through that node.
func TestBrokerUsesASecondListener(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	const login = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	ca := harness.NewCA(t)
	q := harness.StartSecureQuorum(t, ca,
		"controller.listener.names=CONTROLLER,INSIDE",
		"listeners=INSIDE://127.0.0.1:0",
		"listener.security.protocol.map=CONTROLLER:SSL,INSIDE:SASL_SSL",
		"listener.name.inside.sasl.enabled.mechanisms=PLAIN",
		"listener.name.inside.plain.sasl.jaas.config="+login+`user_broker="secret";`,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:controller;User:broker;User:admin",
	)
	var addrs []string
	harness.Eventually(t, runningTimeout, "three endpoints for INSIDE", func() (err error) {
		addrs, err = q.Endpoints(t.Context(), "INSIDE")
		return err
	})
	// DescribeQuorum has the voters in any order, so one of two addresses is that of a standby.
	for i, addr := range addrs[:2] {
		b := StartBroker(t, Current, int32(101+i), q.Nodes[0], "controller.quorum.bootstrap.servers="+addr,
			slices.Concat(ca.Stores(t, "broker"), []string{
				"controller.listener.names=INSIDE",
				"listener.security.protocol.map=INSIDE:SASL_SSL,PLAINTEXT:PLAINTEXT",
				"sasl.mechanism.controller.protocol=PLAIN",
				"listener.name.inside.plain.sasl.jaas.config=" + login + `username="broker" password="secret";`,
			})...)
		b.WaitUnfenced(t)
		b.Stop(t)
	}
}
