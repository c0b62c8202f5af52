package testcluster

// This file tests the external listener of `yakt dev`, and its files for clients.

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestDevNamesEachMistakeAboutListenersAndUsers(t *testing.T) {
	tier.Gate(t)
	env := fakeKafka(t, "exit 1")
	for args, want := range map[string]string{
		"--listen 127.0.0.1":                          "is not IP:PORT",
		"--listen 0.0.0.0:0":                          "add --advertise",
		"--advertise kafka":                           "add that flag",
		"--listen 127.0.0.1:0 --advertise kafka:9092": "give --listen a port",
		"--listen 127.0.0.1:0 --advertise 0.0.0.0":    "a client cannot connect",
		"--listen 127.0.0.1:9094 --port 9092":         "overlap; change --port or the port of --listen",
		"--listen 127.0.0.1:65535":                    "choose 1 to 65533",
		"--tls on":                                    "mutual",
		"--user hush":                                 "write NAME=PASSWORD",
		"--user alice=hush --user alice=hush":         "alice twice",
		"--user alice=hush --super-user bob=hush":     "--super-user bob",
	} {
		if output := expectRefusal(t, harness.TempDir(t), env, want, strings.Fields(args)...); strings.Contains(output, "hush") {
			t.Errorf("%s prints the password:\n%s", args, output)
		}
	}
}

// TestClientOnAnotherHostNeedsTLSAndItsLogin runs the cluster and its clients in two network namespaces.
func TestClientOnAnotherHostNeedsTLSAndItsLogin(t *testing.T) {
	tier.Soak(t, "dev")
	const clusterHost, clientHost = 0, 1
	network, err := harness.StartNetwork(t, 2)
	if err != nil {
		tier.Lacks(t, tier.Namespaces, "cannot put the client on another host: %v", err)
	}
	if _, err := exec.LookPath("kcat"); err != nil {
		tier.Lacks(t, tier.Program, "install kcat: %v", err)
	}
	dir := harness.TempDir(t)
	host, _ := network.Node(clusterHost)
	start := func(args ...string) (*harness.Process, string) {
		common := []string{harness.Binary(t), "dev", "-d", dir, "--kafka", apache.LibsFor(t, apache.Current),
			"--user", `alice=a "b" \c#=é`, "--super-user", "alice", "--user", "bob@example.com=secret"}
		dev := harness.StartProcess(t, "yakt dev", network.Command(clusterHost, append(common, args...)...))
		return dev, awaitOutput(t, dev, "try next")
	}
	try := func(on int, input string, command ...string) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), jvmTimeout)
		defer cancel()
		var output strings.Builder
		cmd := network.Command(on, command...)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &output, &output
		err := harness.RunProcess(ctx, cmd)
		return output.String(), err
	}
	expect := func(want string, on int, input string, command ...string) {
		t.Helper()
		if output, err := try(on, input, command...); err != nil || !strings.Contains(output, want) {
			t.Fatalf("%.300s: got %v, want %q:\n%s", strings.Join(command, " "), err, want, output)
		}
	}

	dev, banner := start("--brokers", "3", "--tls", "mutual", "--listen", "0.0.0.0:19092", "--advertise", host)
	external, controller := harness.BannerField(banner, "external"), harness.BannerField(banner, "controller")
	javaFile, kcatFile := harness.BannerField(banner, "for Java"), harness.BannerField(banner, "for kcat")
	if reach := harness.BannerField(banner, "open to"); !strings.HasPrefix(reach, "every host that can reach 0.0.0.0:19092") {
		t.Errorf("the start says that the cluster is open to %q", reach)
	}
	if open := slices.DeleteFunc(listenersIn(t, dir), func(addr string) bool { return !leavesLoopback(addr) }); len(open) != 3 {
		t.Errorf("%q are open to other hosts, want one port of each broker", open)
	}

	kcat := []string{"kcat", "-F", kcatFile, "-b", external}
	tool := func(class string, args ...string) []string {
		return apache.ToolCommand(t, "org.apache.kafka.tools."+class, append(args, "--bootstrap-server", external, "--topic", "orders",
			"--command-config", javaFile)...).Args
	}
	expect("", clientHost, "from kcat\n", append(kcat, "-P", "-t", "orders")...)
	expect("", clientHost, "from Java\n", tool("ConsoleProducer")...)
	expect("from kcat\nfrom Java\n", clientHost, "", append(kcat, "-q", "-G", "billing", "-o", "beginning", "-c", "2", "orders")...)
	expect("from kcat\nfrom Java\n", clientHost, "", tool("consumer.ConsoleConsumer", "--from-beginning", "--max-messages", "2")...)

	listWith := func(settings string) []string {
		file := filepath.Join(t.TempDir(), "kcat.properties")
		if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
		return []string{"kcat", "-F", file, "-b", external, "-L"}
	}
	settings := read(t, kcatFile)
	nodePassword := strings.Split(read(t, dir, "node-client.properties"), `"`)[3]
	for name, text := range map[string]string{
		"a wrong password":   settings + "sasl.password=wrong\n",
		"no login":           settings + "security.protocol=SSL\n",
		"no TLS":             settings + "security.protocol=SASL_PLAINTEXT\n",
		"no certificate":     strings.NewReplacer("ssl.key.", "#", "ssl.certificate.", "#").Replace(settings),
		"the nodes' account": settings + "sasl.username=yakt-dev\nsasl.password=" + nodePassword + "\n",
	} {
		if output, err := try(clientHost, "", append(listWith(text), "-m", "3")...); err == nil {
			t.Errorf("a client with %s gets in:\n%s", name, output)
		}
	}
	expect(`topic "orders"`, clientHost, "", append(listWith(settings), "-m", "60")...)
	withoutACL := settings + "sasl.username=bob@example.com\nsasl.password=secret\n"
	expect(" 0 topics", clientHost, "", append(listWith(withoutACL), "-m", "60")...)

	yakt := func(args ...string) []string {
		return slices.Concat([]string{harness.Binary(t)}, args, []string{"--server", controller, "--command-config", javaFile})
	}
	expect("", clusterHost, "", yakt("status", "--wait", "--timeout", "3m")...)
	for _, topic := range []string{"orders", "__consumer_offsets", "__transaction_state"} {
		harness.Eventually(t, jvmTimeout, topic+" is covered", func() error {
			output, _ := try(clusterHost, "", yakt("topics", "describe", topic, "--json")...)
			return checkCovered([]byte(output))
		})
	}
	if err := dev.Stop(jvmTimeout); err != nil {
		t.Fatal(err)
	}

	// The next start has the same brokers, and neither the listener nor TLS.
	_, banner = start("--insecure")
	if got := listenersIn(t, dir); len(got) != 4 || slices.ContainsFunc(got, leavesLoopback) {
		t.Errorf("without --listen, the nodes listen on %q:\n%s", got, banner)
	}
	expect("from kcat\nfrom Java\n", clusterHost, "", "kcat", "-F", kcatFile, "-C", "-q", "-e", "-t", "orders")
}

func TestDevKeepsItsNumberOfBrokers(t *testing.T) {
	tier.Soak(t, "dev")
	dir, env := harness.TempDir(t), []string{"KAFKA_HOME=" + apache.LibsFor(t, apache.Current)}
	startsOne := func(args ...string) {
		t.Helper()
		dev := startDev(t, dir, env, args...)
		if bootstrap := harness.BannerField(awaitOutput(t, dev, "try next"), "bootstrap"); strings.Contains(bootstrap, ",") {
			t.Errorf("the brokers are %s, want one", bootstrap)
		}
		if err := dev.Stop(jvmTimeout); err != nil {
			t.Fatal(err)
		}
	}
	startsOne("--brokers", "1")

	mistaken := startDev(t, dir, fakeKafka(t, hangs), "--brokers", "3")
	awaitBrokersIn(t, dir)
	if err := mistaken.Stop(jvmTimeout); err != nil {
		t.Fatal(err)
	}
	startsOne()
}
