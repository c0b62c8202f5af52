package quorum

// These tests ask a controller without a quorum, which has a revocation in its log
// (docs/design/clients.md#without-a-leader-a-nodes-own-log-decides-on-access).

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// scramQuorum returns three controllers that have not started, with SCRAM and without TLS. Each of the users has the
// password NAME-secret.
func scramQuorum(t *testing.T, superUsers, users []string, properties ...string) *harness.Quorum {
	t.Helper()
	q := harness.ListedQuorum(t)
	properties = append(properties,
		"listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN",
		"sasl.mechanism.controller.protocol=PLAIN",
		"listener.name.controller.plain.sasl.jaas.config="+plainLogin+`username="controller" password="among-us" user_controller="among-us";`,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:controller;User:"+strings.Join(superUsers, ";User:"))
	for _, y := range q.Nodes {
		y.Configure(t, properties...)
		y.Login = harness.Login{User: url.UserPassword(superUsers[0], superUsers[0]+"-secret")}
		for _, name := range append(users, superUsers...) {
			y.Args = append(y.Args, fmt.Sprintf("--add-scram=SCRAM-SHA-512=[name=%s,password=%[1]s-secret]", name))
		}
	}
	return q
}

// scramFile returns a client's file for scramQuorum.
func scramFile(t *testing.T, user, password string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "client.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n" +
		fmt.Sprintf("sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;", user, password)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// readsOf returns which of four reads a node allows a user.
func readsOf(t *testing.T, y *harness.Yakt, user, password string) string {
	t.Helper()
	var allowed []string
	if got, _ := askAs(nil, user+":"+password, "GET", "http://"+y.Addr+"/metrics", ""); strings.HasPrefix(got, "200") {
		allowed = append(allowed, "metrics")
	}

	conn, err := harness.Login{User: url.UserPassword(user, password)}.Connect(t.Context(), y.Addr, "test")
	if err != nil {
		return strings.Join(allowed, " ")
	}
	defer conn.Close()
	allowed = append(allowed, "login")

	quorum, err := conn.Request(&kmsg.DescribeQuorumRequest{Version: 1})
	refusals := []int16{kerr.ClusterAuthorizationFailed.Code, kerr.NotController.Code}
	if err == nil && !slices.Contains(refusals, quorum.(*kmsg.DescribeQuorumResponse).ErrorCode) {
		allowed = append(allowed, "quorum")
	}

	topic := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders"}
	configs, err := conn.Request(&kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{topic}})
	if err == nil && configs.(*kmsg.DescribeConfigsResponse).Resources[0].ErrorCode != kerr.TopicAuthorizationFailed.Code {
		allowed = append(allowed, "configs")
	}
	return strings.Join(allowed, " ")
}

func TestRevocationsOutliveAPowerFailure(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	for name, properties := range map[string][]string{
		"without a snapshot":               nil,
		"with a snapshot from before them": {"metadata.log.max.snapshot.interval.ms=200"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := scramQuorum(t, []string{"admin", "deleted", "rotated"}, []string{"reader", "demoted"})
			y := q.Nodes[0]
			usualArgs := y.Args
			for _, property := range properties {
				y.Args = append([]string{"--override", property}, y.Args...)
			}
			q.StartAll(t)

			run := func(args ...string) (string, error) {
				return harness.RunYakt(t, append(args, "--server", y.Addr, "--command-config", scramFile(t, "admin", "admin-secret"))...)
			}
			changeACLs := func(verb, user string) {
				t.Helper()
				out, err := run("acls", verb, "--allow-principal", "User:"+user, "--operation", "All", "--cluster", "--topic", "orders", "--yes")
				if err != nil {
					t.Fatalf("%v: %s", err, out)
				}
			}
			awaitReads := func(user, password, want string) {
				t.Helper()
				harness.Eventually(t, stepTimeout, user+" gets: "+want, func() error {
					if got := readsOf(t, y, user, password); got != want {
						return fmt.Errorf("got: %s", got)
					}
					return nil
				})
			}
			const all = "metrics login quorum configs"
			changeACLs("create", "reader")
			changeACLs("create", "demoted")
			awaitReads("demoted", "demoted-secret", all)
			if properties != nil {
				logged := y.Process().Output().Len()
				harness.Eventually(t, stepTimeout, "a snapshot has the ACLs", func() error {
					y.Send(t, "PUT", "/v1/users/filler", `{"password": "filler-secret"}`)
					if strings.Count(y.Process().Output().Since(logged), "took a snapshot") < 2 {
						return errors.New("not yet")
					}
					return nil
				})
				y.Stop(t)
				y.Args = usualArgs
				y.Start(t)
			}

			changeACLs("delete", "demoted")
			y.Send(t, "PUT", "/v1/users/rotated", `{"password": "newer-secret"}`)
			awaitReads("rotated", "newer-secret", all)
			y.Send(t, "DELETE", "/v1/users/deleted", "")
			awaitReads("deleted", "deleted-secret", "")
			for _, node := range q.Nodes {
				node.Kill()
			}

			y.Launch()
			awaitReads("admin", "admin-secret", all)
			for _, c := range []struct{ user, password, want string }{
				{"reader", "reader-secret", all},
				{"rotated", "newer-secret", all},
				{"demoted", "demoted-secret", "login"},
				{"rotated", "rotated-secret", ""},
				{"deleted", "deleted-secret", ""},
			} {
				if got := readsOf(t, y, c.user, c.password); got != c.want {
					t.Errorf("%s with %s gets %q, want %q", c.user, c.password, got, c.want)
				}
			}

			if out, err := run("backup", filepath.Join(t.TempDir(), "backup"), "--timeout", "3s"); err != nil {
				t.Errorf("the administrator gets no backup: %v: %s", err, out)
			}
		})
	}
}
