package health

// This file reports the brokers that answer the controller late. Unlike hung ones, they still serve their clients.

import (
	"fmt"
	"time"
)

// checkSlowBrokers notes the brokers that are overloaded, and those that throttle the controller.
func (c *cluster) checkSlowBrokers(checks *checkList) {
	var slow, throttling finding
	for b := range c.img.Brokers() {
		account := c.active.Brokers[b.ID]
		switch {
		case account.Hangs():
			// Its last answers are old, and another check reports it.
		case account.ThrottleMillis > 0:
			throttling.addNode(kindBroker, b.ID, fmt.Sprintf("it delays each request by %v", roundMillis(account.ThrottleMillis)))
		case account.ResponseMillis > 0:
			slow.addNode(kindBroker, b.ID, fmt.Sprintf("it takes %v for a request", roundMillis(account.ResponseMillis)))
		}
	}

	const consequence = " Leader changes there take longer, and may rely on a steady ISR."
	summary := slow.subjectWith("answers", "answer") + " the controller slowly." + consequence
	fix := remedy{}.withHint("Check the broker's request queue, CPU and garbage collection, and the network from the controllers.")
	checks.add("BROKER_SLOW", Note, slow, summary, fix)

	summary = throttling.subjectWith("throttles", "throttle") + " the controller, whose user exceeds a request quota." + consequence
	fix = remedy{}.withHint("`yakt quotas` lists the quotas. Give the controller a user of its own in yakt.broker.client.config, " +
		"or raise request_percentage for the user that it shares with clients.")
	checks.add("BROKER_THROTTLES_CONTROLLER", Note, throttling, summary, fix)
}

// roundMillis returns a measured time with no more digits than matter, so that the check's text does not change all the time.
func roundMillis(millis int64) time.Duration {
	d := time.Duration(millis) * time.Millisecond
	if d < 100*time.Millisecond {
		return d
	}
	return d.Round(100 * time.Millisecond)
}
