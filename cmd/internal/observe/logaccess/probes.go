package logaccess

// This file finds a topic name for each class. It looks only at the ACLs, so its cost does not depend on the number of topics.

import (
	"sync"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
)

// probes has the name of an open topic and of a restricted one. Neither need exist. A name is empty if its class can have no topic.
type probes struct {
	open, restricted string
}

// probeCache has the probes of each client for one state of the ACLs. Any goroutine may use it.
type probeCache struct {
	mu       sync.Mutex
	acls     image.ACLState
	byClient map[report.BrokerClient]probes
}

func (c *probeCache) of(img *image.Image, client report.BrokerClient) probes {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.byClient == nil || c.acls != img.ACLState() {
		c.acls, c.byClient = img.ACLState(), map[report.BrokerClient]probes{}
	}
	found, isCached := c.byClient[client]
	if !isCached {
		found = probes{open: openProbe(img, client), restricted: restrictedProbe(img, client)}
		c.byClient[client] = found
	}
	return found
}

func openProbe(img *image.Image, client report.BrokerClient) string {
	// A prefixed ACL may match one name, as "_" does. Only a wildcard is likely to match them all.
	for _, prefix := range []string{"", "0", "z", "Z"} {
		if name := prefix + report.UnnamedTopic; client.ClassOf(img, name) == report.OpenTopic {
			return name
		}
	}
	return ""
}

func restrictedProbe(img *image.Image, client report.BrokerClient) string {
	if client.Principal == "" || client.IsGrantedAllTopics(img) {
		return ""
	}
	for acl := range img.ACLs() {
		if access.ResourceType(acl.ResourceType) != access.TopicType {
			continue
		}

		name := acl.ResourceName
		if acl.PatternType == image.ACLPrefixed {
			name += report.UnnamedTopic
		} else if name == "*" {
			name = report.UnnamedTopic
		}
		if client.ClassOf(img, name) == report.RestrictedTopic {
			return name
		}
	}
	return ""
}
