package controller

// This file shows operators what the policy max.shutdown.delay does. Package liveness has the policy itself.

import (
	"fmt"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
)

// tryShutdownDelay returns the note of a dry run that says whose shutdown the policy would delay now. There is none if the
// operator has asked for a run without the policy, or if it is off and would do nothing.
func (c *Controller) tryShutdownDelay(img *image.Image, assumed query.TrialAssumptions) (notes []string) {
	const policy = goals.MaxShutdownDelay
	isOn := policy.In(img) > 0
	if text, isNamed := assumed.Set[policy.String()]; isNamed {
		if _, value, _ := goals.ParsePolicy(policy.String(), text); value == 0 {
			return nil
		}
		isOn = true
	}

	var brokers []string
	for _, id := range c.brokers.WouldDelay(img, assumed.Dead, c.clock()) {
		brokers = append(brokers, strconv.Itoa(int(id)))
	}
	whose := "broker " + strings.Join(brokers, " or ")

	switch {
	case isOn && brokers == nil:
		return []string{fmt.Sprintf("The policy %s would delay no shutdown now; `yakt can-stop` says whether one is safe.", policy)}
	case isOn:
		return []string{fmt.Sprintf("The policy %s would delay a shutdown of %s, while other replicas catch up.", policy, whose)}
	case brokers != nil:
		return []string{fmt.Sprintf("The policy %s is off; if it were on, it would delay a shutdown of %s.", policy, whose)}
	}
	return nil
}

// brokersNotToRelyOn returns the brokers that a stop of other brokers cannot count on, although they are active in the
// metadata. They are silent, or only stay until the delay of their own shutdown ends.
func (c *Controller) brokersNotToRelyOn() map[int32]bool {
	gone := c.SilentBrokers()
	img := c.Image()
	for b := range img.Brokers() {
		if _, delayed := goals.ShutdownDelayOf(img, b); delayed {
			gone[b.ID] = true
		}
	}
	return gone
}
