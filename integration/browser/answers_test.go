package browser

// This file tests that the page shows the guarantee, and never a stale or partial answer as the whole.

import (
	"fmt"
	"strings"
	"testing"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// choose sets a field as its user would.
func (c *chromium) choose(t testing.TB, selector, value string) {
	t.Helper()
	c.run(t, fmt.Sprintf("(e => { e.value = %q; e.dispatchEvent(new Event('change')); })(document.querySelector(%q))", value, selector))
}

// followGuarantee runs the commands in a topic's view as they are, until the view calls the topic covered.
func (c *chromium) followGuarantee(t testing.TB, topic string) {
	t.Helper()
	const section = `#topic [data-key="Guarantee"]`
	c.click(t, "#topics-list", topic)
	c.waitText(t, section, "Outside", "yakt ")
	c.checkLayout(t, "guarantee-of-"+topic[:min(len(topic), 10)], "#topic")

	done := map[string]bool{}
	harness.Eventually(t, waitTimeout, "the topic is covered", func() error {
		shown, err := c.evaluate(fmt.Sprintf("[...document.querySelectorAll('%s :is(.badge, code)')].map(e => e.innerText).join('\\n')", section))
		if err != nil || shown == "Covered" {
			return err
		}
		for _, command := range strings.Split(shown, "\n")[1:] {
			if !done[command] {
				done[command] = true
				if out, err := harness.RunYakt(t, strings.Fields(command)[1:]...); err != nil {
					t.Fatalf("%s: %v: %s", command, err, out)
				}
			}
		}
		return fmt.Errorf("the view has %q", shown)
	})
	c.press(t, "Escape")
}

// findAndCoverTopics needs three brokers.
func findAndCoverTopics(t *testing.T, c *chromium, y *harness.Yakt) {
	long := "long" + strings.Repeat("x", 200)
	y.Send(t, "POST", "/v1/topics", `{"name":"safe","replicationFactor":3}`)
	y.Send(t, "POST", "/v1/topics", `{"name":"single","replicationFactor":1}`)
	y.Send(t, "POST", "/v1/topics", `{"name":"unclean","replicationFactor":3,"configs":{"unclean.leader.election.enable":true}}`)
	y.Send(t, "POST", "/v1/topics", `{"name":"`+long+`","replicationFactor":3,"configs":{"min.insync.replicas":1,"retention.ms":123456789012}}`)

	c.open(t, "http://"+y.Addr+"/")
	c.waitText(t, "#topics", "3 topics are outside the durability guarantee")
	c.waitText(t, `#topics [data-key="safe"]`, "Covered")
	c.waitText(t, `#topics [data-key="single"]`, "In sync", "Outside")
	c.checkLayout(t, "guarantees", "#topics")
	c.checkLayout(t, "long-names", "#history")
	c.click(t, "#topics-guarantees", "3 topics")
	c.waitRows(t, "#topics", long+",single,unclean")

	for _, topic := range []string{long, "single", "unclean"} {
		c.followGuarantee(t, topic)
	}
	c.waitText(t, "#topics", "covers all topics", "No topic matches")
	c.choose(t, "#topics-guarantee", "covered")
	c.waitText(t, "#topics", "4 found")
}

func TestPageLeadsTheTopicsOfDummiesIntoTheGuarantee(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	findAndCoverTopics(t, c, harness.StartYakt(t, "--dummy-brokers", "3", "--dummy-catch-up", "1s"))
}

func TestPageLeadsTheTopicsOfRealBrokersIntoTheGuarantee(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t, "--override", "broker.session.timeout.ms=3600000")
	var brokers []*apache.Broker
	for id := range int32(3) {
		brokers = append(brokers, apache.StartBroker(t, apache.Current, 101+id, y, apache.ByBootstrapServers(y)))
	}
	for _, b := range brokers {
		b.WaitUnfenced(t)
	}
	findAndCoverTopics(t, c, y)
}

func TestSearchOfAccessShowsWhatApplies(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := startWithAuthorizer(t)
	createACL(t, y, "ALLOW", "User:alice", "READ", "TOPIC", "PREFIXED", "shop.")
	createACL(t, y, "DENY", "User:*", "READ", "TOPIC", "LITERAL", "shop.cards")

	c.open(t, "http://"+y.Addr+"/?find=alice")
	c.waitText(t, "#access", "2 found", "Topics with the prefix shop.", "Topic shop.cards", "DENY READ")
	c.checkLayout(t, "access-search", "#access")
	c.choose(t, "#access-search", "shop.orders")
	c.waitText(t, "#access", "1 found", "Topics with the prefix shop.", "User:alice")
	c.choose(t, "#access-search", "ANONYMOUS")
	c.waitText(t, "#access", "super.users, so it may do everything")

	createACL(t, y, "ALLOW", "User:bob", "READ", "TOPIC", "LITERAL", "*")
	c.choose(t, "#access-search", "carol")
	c.waitText(t, "#access", "1 found", "User:*", `applies to "User:carol"`)
	y.Send(t, "PATCH", "/v1/quotas?user=alice", `{"quotas":{"producer_byte_rate":2048}}`)
	y.Send(t, "PATCH", "/v1/quotas?defaultUser=true", `{"quotas":{"consumer_byte_rate":1024}}`)
	c.click(t, "#access", "Quotas")
	c.waitText(t, "#access", "1 found", "Default user")
	c.choose(t, "#access-search", "User:alice")
	c.waitText(t, "#access", "2 found", "User alice", "Default user")
	c.checkLayout(t, "quota-search", "#access")
}

func TestSearchWithoutANodeShowsNoOldList(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := startWithAuthorizer(t)
	register(t, y, 101, "left")
	ask(t, y, "test", topics(101, "orders"))
	createACL(t, y, "ALLOW", "User:alice", "READ", "TOPIC", "LITERAL", "orders")
	c.open(t, "http://"+y.Addr+"/")
	c.waitRows(t, "#topics", "orders")
	c.waitText(t, "#access", "User:alice")

	y.Kill()
	c.waitVerdict(t, "No answer")
	c.waitRows(t, "#topics", "orders") // It still answers the same question.
	c.choose(t, "#topics-state", "offline")
	c.choose(t, "#access-search", "bob")
	c.choose(t, "#filters [name=topic]", "orders")
	for _, list := range []string{"#topics", "#access"} {
		c.waitText(t, list, "The search cannot run.")
		c.waitRows(t, list, "")
		c.waitFor(t, fmt.Sprintf("document.querySelector('%s-total').innerText", list), "")
	}
	c.waitText(t, "#history-notice", "does not answer")
	c.checkLayout(t, "search-without-node", "#topics")

	y.Start(t)
	c.waitText(t, "#topics", "No topic matches.")
}

func TestLinksToTheHistoryDropItsFilters(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t)
	register(t, y, 101, "left")
	ask(t, y, "test", topics(101, "orders"))
	y.Send(t, "PATCH", "/v1/topics/orders", `{"configs":{"retention.ms":7200000}}`)

	c.open(t, "http://"+y.Addr+"/?kind=security&principal=User:nobody&broker=7&show=orders")
	c.click(t, "#topic", "History")
	c.waitText(t, "#events", "Topic orders was created", "retention.ms = 7200000 (2 hours)")
	c.click(t, "#brokers-list tbody", "101")
	c.click(t, "#broker", "History")
	c.waitText(t, "#events", "Broker 101 registered")

	y.Send(t, "DELETE", "/v1/topics/orders", "")
	c.open(t, "http://"+y.Addr+"/?kind=deletions&show=orders")
	c.waitText(t, "#topic", "If it was deleted")
	c.waitText(t, "#events", "Topic orders was deleted")
	c.waitFor(t, `document.querySelectorAll('#events a[href^="?show"]').length`, "0")
}

func TestPageKeepsItsPlaceWhileListsGrowAndShrink(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t)
	c.open(t, "http://"+y.Addr+"/")
	c.waitText(t, "#topics", "There are no topics yet.")

	for i := range 30 {
		register(t, y, 101+i, "left")
	}
	for i := range 16 {
		ask(t, y, "test", topics(101, fmt.Sprintf("t%02d", i)))
	}
	c.resize(t, 1280, 600)
	c.open(t, "http://"+y.Addr+"/?search=t#topics")
	c.waitText(t, "#brokers", "130")
	c.waitText(t, "#topics", "Page 1 of 2")
	c.waitFor(t, "Math.abs(document.getElementById('topics').getBoundingClientRect().top) < 100", "true")

	c.click(t, "#topics", "Next")
	c.waitRows(t, "#topics", "t15")
	y.Send(t, "DELETE", "/v1/topics/t15", "")
	c.waitText(t, "#topics", "15 found", "t00", "t14")
}

func TestProgressContinuesAfterAPause(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t)
	yakt := func(args ...string) {
		t.Helper()
		if out, err := harness.RunYakt(t, append(args, "--server", y.Addr, "--timeout", "2m")...); err != nil {
			t.Fatal(args, err, out)
		}
	}
	register(t, y, 101, "left")
	register(t, y, 102, "left")
	ask(t, y, "test", topics(101, "orders", "payments", "visits"))
	yakt("drain", "101", "--yes")
	y.Send(t, "DELETE", "/v1/topics/visits", "") // These brokers copy nothing, so only a deletion leaves less work.

	c.open(t, "http://"+y.Addr+"/")
	c.waitText(t, "#balance", "1 of 3 replicas")
	yakt("goals", "--pause")
	c.waitText(t, "#balance", "Paused", "1 of 3 replicas")
	yakt("goals", "--resume")
	c.waitText(t, "#balance-state", "Moving")
	c.waitText(t, "#balance", "1 of 3 replicas")
}
