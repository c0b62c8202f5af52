package apache

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// tokenKey is the key of delegation tokens, for controllers and brokers.
const tokenKey = "delegation.token.secret.key=a shared secret"

// TestDelegationTokensWorkAsWithApache creates, renews and expires a token with Kafka's tool, and
// logs in to a broker with it. The outputs with YAKt and with Apache's controller must be the same.
func TestDelegationTokensWorkAsWithApache(t *testing.T) {
	tier.Soak(t, "tools")
	tools := OpenToolbox(t)
	var outputs [2]string
	t.Run("Apache", func(t *testing.T) {
		id := "AAAAAAAAQACAAAAAAAAAAA"
		outputs[0] = useToken(t, tools, id, startController(t, tools, id, tokenKey))
	})
	t.Run("YAKt", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "controller.properties")
		if err := os.WriteFile(file, []byte(tokenKey), 0o600); err != nil {
			t.Fatal(err)
		}
		y := harness.StartYakt(t, "--config", file)
		outputs[1] = useToken(t, tools, y.ClusterID, y.Addr)
		if strings.Contains(y.Process().Output().String(), "a shared secret") {
			t.Error("the log contains the key")
		}
	})
	if outputs[0] != outputs[1] {
		t.Error(difference(outputs[0], outputs[1]))
	}
}

// useToken starts a broker on which clients must log in. It returns the outputs of all tools.
func useToken(t *testing.T, tools *Toolbox, clusterID, controller string) string {
	addr := harness.FreeAddr(t)
	const jaas = "org.apache.kafka.common.security."
	b := newBroker(t, Current, 101, "controller.quorum.bootstrap.servers="+controller, tokenKey,
		"listeners=PLAINTEXT://"+harness.FreeAddr(t)+",CLIENTS://"+addr,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
		"listener.name.clients.scram-sha-256.sasl.jaas.config="+jaas+"scram.ScramLoginModule required;",
		"listener.name.clients.plain.sasl.jaas.config="+jaas+"plain.PlainLoginModule required "+
			`user_alice="alice" user_bob="bob" user_carol="carol";`)
	tools.MustRun(t, storageTool, "format", "-t", clusterID, "-c", b.file)
	b.Start(t)
	waitStarted(t, b.process)

	var outputs strings.Builder
	// run runs a tool until its output contains a text. login is the client's properties.
	run := func(login, until, tool, args string) string {
		t.Helper()
		file := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(file, []byte("security.protocol=SASL_PLAINTEXT\n"+login), 0o600); err != nil {
			t.Fatal(err)
		}
		var out string
		harness.Eventually(t, propagationTimeout, tool+" "+args, func() error {
			r := tools.Run(t, tool, strings.Fields("--bootstrap-server "+addr+" --command-config "+file+" "+args)...)
			out = fmt.Sprintf("%s\nstatus %d\n", r.Out, r.Status)
			if !strings.Contains(out, until) {
				return fmt.Errorf("the output does not contain %q:\n%s", until, out)
			}
			return nil
		})
		outputs.WriteString(out)
		return out
	}
	as := func(user string) string {
		return fmt.Sprintf("sasl.mechanism=PLAIN\nsasl.jaas.config=%splain.PlainLoginModule required "+
			"username=\"%s\" password=\"%s\";\n", jaas, user, user)
	}
	const tokenTool = "org.apache.kafka.tools.DelegationTokenCommand"
	created := run(as("alice"), "status 0", tokenTool,
		"--create --max-life-time-period -1 --renewer-principal User:bob")
	token := regexp.MustCompile(`(?m)^(\S{22}) +(\S{88}) `).FindStringSubmatch(created)
	if token == nil {
		t.Fatalf("there is no token in:\n%s", created)
	}
	id, hmac := token[1], token[2]
	withToken := fmt.Sprintf("sasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=%sscram.ScramLoginModule required "+
		"username=\"%s\" password=\"%s\" tokenauth=\"true\";\n", jaas, id, hmac)

	run(as("alice"), "tokens : 1", tokenTool, "--describe --owner-principal User:alice")
	run(as("bob"), "status 0", tokenTool, "--renew --renew-time-period 60000 --hmac "+hmac)
	run(as("carol"), "status 1", tokenTool, "--renew --renew-time-period 60000 --hmac "+hmac)
	run(withToken, "status 0", topicsTool, "--create --topic orders --partitions 1")
	run(withToken, "status 1", tokenTool, "--create --max-life-time-period -1")
	run(as("carol"), "status 1", tokenTool, "--expire --expiry-time-period -1 --hmac "+hmac)
	run(as("alice"), "status 0", tokenTool, "--expire --expiry-time-period -1 --hmac "+hmac)
	run(as("alice"), "tokens : 0", tokenTool, "--describe --owner-principal User:alice")
	run(withToken, "Authentication failed", topicsTool, "--list")
	run(as("alice"), "status 0", tokenTool, "--create --max-life-time-period 1 --owner-principal User:dave")

	// Secrets, ids, times and ports differ from run to run. Secrets come first, because the start
	// of one can look like an id.
	varying := regexp.MustCompile(`[\w+/]{86}==|\b[\w-]{22}\b|\d{4}-\d\d-\d\dT\d\d:\d\d|` + addr)
	return varying.ReplaceAllString(outputs.String(), "…")
}
