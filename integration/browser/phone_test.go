package browser

// This file tests the page in an outage, at the width of a phone.

import (
	"fmt"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestPhoneShowsAnOutageAndClosesScrolledViews(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t)
	for id := 101; id <= 104; id++ {
		register(t, y, id, "left")
	}
	for i := range 5 {
		y.Send(t, "POST", "/v1/topics", fmt.Sprintf(`{"name":"t%d","numPartitions":4,"replicationFactor":4}`, i))
	}
	ask(t, y, "test", topics(101, "single"))
	y.Send(t, "PUT", "/broker_registration_change", `{"brokerId":104,"fenced":true}`)

	c.open(t, "http://"+y.Addr+"/")
	c.waitText(t, "#trouble .more", "8 more partitions")
	c.waitText(t, `#checks [data-key="NEXT_BROKER_FAILURE"] code.command`, "yakt replicas single 3 --yes --server")
	c.checkLayout(t, "remedies", "#checks")

	// No width breaks a word of a command.
	const brokenWords = "[...document.querySelectorAll('#checks code span')].filter(e => e.offsetHeight > 20).map(e => e.innerText)"
	for width := 360; width <= 420; width += 6 {
		c.resize(t, width, 700)
		c.waitFor(t, brokenWords, "")
	}

	c.resize(t, 390, 500)
	for view, query := range map[string]string{"#topic": "show=t0", "#broker": "node=104"} {
		c.open(t, "http://"+y.Addr+"/?"+query)
		c.waitText(t, view, "min.insync.replicas") // The configs load last.
		c.waitText(t, view+" .finding", "104")
		c.run(t, fmt.Sprintf("(e => e.scrollTop += e.querySelector('.finding').getBoundingClientRect().top)(document.querySelector(%q))", view))
		c.waitFor(t, fmt.Sprintf("document.querySelector('%s .finding').getBoundingClientRect().top < 10", view), "true")
		c.tap(t, view+" .heading button")
		c.waitFor(t, fmt.Sprintf("document.querySelector(%q).open", view), "false")
	}
}
