package browser

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

var screenshot = flag.String("screenshot", "", "write a PNG of the page during the outage of a rack to this file")

// TestOutageOfARackIsNamedFirst has 30 brokers in three racks. The rack east and broker 103 are down.
func TestOutageOfARackIsNamedFirst(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t)
	racks := []string{"north", "east", "west"}
	for i := range 30 {
		register(t, y, 100+i, racks[i%3])
	}
	y.Send(t, "POST", "/v1/topics", `{"name":"orders","numPartitions":90,"replicationFactor":3,"configs":{"min.insync.replicas":2}}`)
	y.Send(t, "POST", "/v1/topics", `{"name":"logs","numPartitions":120,"replicationFactor":3,"configs":{"min.insync.replicas":1}}`)
	ask(t, y, "test", topics(100, "audit"))
	for _, id := range []int{101, 104, 107, 110, 113, 116, 119, 122, 125, 128, 103} {
		y.Send(t, "PUT", "/broker_registration_change", fmt.Sprintf(`{"brokerId":%d,"fenced":true}`, id))
	}

	const cause = "Rack east (10 brokers) and broker 103 (rack north) are down."
	const cure = "Bring back broker 103 (rack north) to restore writes."
	out, _ := harness.RunYakt(t, "status", "--server", y.Addr, "--timeout", "2m") // The exit code is that of a failure.
	t.Log(out)
	if !strings.HasPrefix(out, "FAILURE: "+cause+"\n"+cure) || strings.Count(out, "Start broker") != 1 {
		t.Error("want the cause first, and its remedy once")
	}

	c.do(t, "Emulation.setTimezoneOverride", object{"timezoneId": "Asia/Tokyo"})
	c.open(t, "http://"+y.Addr+"/")
	c.waitText(t, "#verdict", cause, cure)
	c.waitFor(t, "document.body.innerText.match(/Start broker/g).length", "1")
	c.waitText(t, "#history .heading", "GMT+9")
	c.waitText(t, `#brokers [data-key="rack east"]`, "0 of 10 healthy")
	c.waitText(t, `#brokers [data-key="rack north"]`, "9 of 10 healthy")

	const listedTopics = "[...document.querySelectorAll('#topics tbody tr')].map(e => e.dataset.key).join()"
	for _, step := range []struct{ column, want string }{
		{"Partitions", "logs,orders,audit"}, {"Partitions", "audit,orders,logs"}, {"State", "orders,logs,audit"},
		{"Topic", "audit,logs,orders"},
	} {
		c.waitText(t, "#topics thead", step.column)
		c.run(t, fmt.Sprintf("[...document.querySelectorAll('#topics th a')].find(a => a.innerText === %q).click()", step.column))
		c.waitFor(t, listedTopics, step.want)
	}
	if *screenshot != "" {
		var png struct{ Data []byte }
		c.resize(t, 1360, 1200)
		check(t, c.call("Page.captureScreenshot", nil, &png))
		check(t, os.WriteFile(*screenshot, png.Data, 0o644))
	}

	c.run(t, "document.getElementById('brokers-filter').focus()")
	c.press(t, strings.Split("north fenced", "")...)
	c.waitFor(t, "[...document.querySelectorAll('#brokers tbody tr')].map(e => e.dataset.key).join()", "rack north,103")
	c.resize(t, 360, 740)
	c.waitFor(t, "[document.documentElement, ...document.querySelectorAll('main .table')]"+
		".every(e => e.scrollWidth <= e.clientWidth)", "true")
}

func TestPossibleLossIsNamedFirst(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t, harness.WithKafkasDefaults()...)
	register(t, y, 101, "north")
	register(t, y, 102, "east")
	y.Send(t, "POST", "/v1/topics", `{"name":"orders","replicationFactor":2}`)
	fence := func(id int, fenced bool) {
		y.Send(t, "PUT", "/broker_registration_change", fmt.Sprintf(`{"brokerId":%d,"fenced":%t}`, id, fenced))
	}
	fence(102, true)
	fence(101, true)
	fence(102, false)
	y.Send(t, "POST", "/v1/elections", `{"unclean":true,"acceptLoss":true}`)

	c.open(t, "http://"+y.Addr+"/")
	c.waitFor(t, `String(document.querySelector("#verdict-words p")?.innerText.includes("only on broker 101. Copy"))`, "true")

	// Without that broker and its replica, the cluster is healthy.
	y.Send(t, "DELETE", "/v1/topics/orders", "")
	fence(101, false)
	c.waitVerdict(t, "Possible loss")
}
