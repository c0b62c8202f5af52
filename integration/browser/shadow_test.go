package browser

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestShadowShowsKafkasQuickStartAsHealthy(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})

	dir, broker, controller := harness.TempDir(t), harness.FreeAddr(t), harness.FreeAddr(t)
	file, data := filepath.Join(dir, "server.properties"), filepath.Join(dir, "data")
	check(t, os.WriteFile(file, []byte(strings.Join([]string{
		"process.roles=broker,controller",
		"node.id=1",
		"controller.quorum.voters=1@" + controller,
		"controller.listener.names=CONTROLLER",
		"listeners=PLAINTEXT://" + broker + ",CONTROLLER://" + controller,
		"log.dirs=" + data,
	}, "\n")), 0o600))
	apache.Format(t, "MkU3OEVBNTcwNTJENDM2Qk", file)
	kafka := harness.StartProcess(t, "Kafka", apache.ServerCommand(t, file))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	check(t, kafka.Output().WaitFor(ctx, func(log string) bool { return strings.Contains(log, "Kafka Server started") }))

	shadow := harness.StartShadow(t, harness.TempDir(t), "--server", controller)
	ask(t, &harness.Yakt{Addr: controller}, "test", topics(1, "orders"))
	c.open(t, "http://"+shadow.Addr+"/")
	c.waitVerdict(t, "Healthy")
	c.waitText(t, "#topics", "orders")
	c.waitText(t, "#events", "orders")
	c.waitText(t, "#shadow", "YAKt plans the same result", "Topic creation", "Unfencing")
	c.waitFor(t, `String(document.querySelector("[name=principal]").checkVisibility())`, "false")
	c.waitText(t, "#access", "There are no ACLs.")
	c.click(t, "#access", "Users")
	c.waitText(t, "#access", "There are no SCRAM users.")
	c.click(t, "#topics", "Show sizes")
	c.waitText(t, "#topics", "orders", "unknown", "A shadow does not query the brokers")
	c.click(t, "#topics", "orders")
	c.waitText(t, `#topic [data-key="retention.ms"]`, "unknown")
	c.checkLayout(t, "shadow", "#topic-detail")
	c.press(t, "Escape")

	out, err := harness.RunYakt(t, "shadow", "report", data)
	if err != nil || !strings.Contains(out, "\ntopic-creation") || strings.Contains(out, "without a known reason") {
		t.Errorf("the report on the directory: %v\n%s", err, out)
	}
	out, _ = harness.RunYakt(t, "shadow", "--server", broker, "--addr", "127.0.0.1:0", "--data-dir", harness.TempDir(t))
	if !strings.Contains(out, "is a broker's listener") {
		t.Errorf("a broker's address gives: %s", out)
	}

	kafka.Kill()
	c.waitVerdict(t, "Unknown")
}

func TestLinkOpensTheShadowOfASecuredCluster(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})

	ca := harness.NewCA(t)
	controller := ca.Yakt(t, "controller")
	controller.Start(t)
	file := filepath.Join(harness.TempDir(t), "shadow.properties")
	check(t, os.WriteFile(file, []byte(strings.Join(append(ca.Stores(t, "shadow"), "security.protocol=SSL"), "\n")), 0o600))
	shadow := harness.StartShadow(t, harness.TempDir(t), "--server", controller.Addr, "--command-config", file)
	page := "http://" + shadow.Addr + "/"

	c.open(t, page)
	c.waitText(t, "#verdict", "Open the link that this shadow has printed")

	c.open(t, page+"?from=link#token="+shadow.Token)
	c.waitText(t, "#source", "shadow")
	c.waitFor(t, "location.hash", "")

	c.open(t, page)
	c.waitText(t, "#source", "shadow")
}
