package brokerinfo

// This file finds the brokers that authorize their clients, and those that do not. A broker does not check the requests that it
// forwards (KIP-590), so a controller without an authorizer undermines it.

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
)

const authorizerKey = "authorizer.class.name"

// Authorizers returns the brokers that have an authorizer, or probably have one, each with the evidence.
func (c *ConfigCache) Authorizers(img *image.Image) map[int32]string {
	c.mu.Lock()
	defer c.mu.Unlock()

	evidence := map[int32]string{}
	for b := range img.Brokers() {
		e := c.entries[process{b.ID, b.Epoch}]
		switch {
		case e == nil || b.Fenced:
		case e.configs != nil:
			if e.configs.HasAuthorizer {
				evidence[b.ID] = "its config sets " + authorizerKey
			}
		case errors.Is(e.err, kerr.ClusterAuthorizationFailed):
			evidence[b.ID] = "its authorizer has denied a request of the controller"
		case e.keepsFailing() && img.HasACLs():
			evidence[b.ID] = "the cluster has ACLs, and the controller cannot read this broker's configs to rule out an authorizer"
		}
	}
	return evidence
}

// WithoutAuthorizer returns the sorted ids of the unfenced brokers whose present processes have reported that they have no authorizer.
func (c *ConfigCache) WithoutAuthorizer(img *image.Image) (ids []int32) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for b := range img.Brokers() {
		e := c.entries[process{b.ID, b.Epoch}]
		if !b.Fenced && e != nil && e.configs != nil && e.configs.LacksAuthorizer {
			ids = append(ids, b.ID)
		}
	}
	slices.Sort(ids)
	return ids
}
