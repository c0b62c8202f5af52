package report

// This file says which topics' logs a controller may read at a broker. Only the broker knows its own super.users and
// allow.everyone.if.no.acl.found, but the ACLs are in the metadata. So the controller tests one topic of each TopicClass, and
// the result applies to all topics of that class, also after a change of the ACLs.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// ClientTag is YAKt's own tagged field of DescribeQuorum. If a broker forwards a request with it, the response has only that
// field, with the BrokerClient that has sent the request, as JSON.
const ClientTag = 0x59414f

// BrokerClient is the identity by which a broker authorizes a connection. The client cannot know it by itself, because it
// depends on the broker's mapping rules, and on any translation of addresses. The zero value means that it is unknown.
type BrokerClient struct {
	Principal string `json:"principal,omitempty"`
	Host      string `json:"host,omitempty"`
}

// Permission says whether a broker lets a controller read the logs of some topics. Any other value means that this is unconfirmed.
type Permission string

// A broker has to confirm that it allows something, but a denial may be an assumption.
const (
	Allowed Permission = "allowed"
	Denied  Permission = "denied"
)

// LogAccess is the result of one controller's check of one broker. Controllers exchange it as JSON.
type LogAccess struct {
	// Error says why the controller can read no log there, for example because its login fails. The other fields then do not count.
	Error  string       `json:"error,omitempty"`
	Client BrokerClient `json:"client,omitzero"`
	// Open and Restricted apply to the topics of those classes.
	Open       Permission `json:"open,omitempty"`
	Restricted Permission `json:"restricted,omitempty"`
	// DeniedTopics has topics that the broker denies although their class is allowed, as a custom authorizer may.
	DeniedTopics []records.UUID `json:"deniedTopics,omitempty"`
}

// Permission returns the permission for the topics of a class.
func (a LogAccess) Permission(class TopicClass) Permission {
	switch class {
	case OpenTopic:
		return a.Open
	case RestrictedTopic:
		return a.Restricted
	}
	return Allowed
}

// Denies reports whether the broker denies the logs of a topic.
func (a LogAccess) Denies(img *image.Image, t *image.Topic) bool {
	return a.Permission(a.Client.ClassOf(img, t.Name)) == Denied || slices.Contains(a.DeniedTopics, t.ID)
}

// TopicClass says what the ACLs mean for a client that wants to read the logs of a topic.
type TopicClass int8

const (
	// OpenTopic has no ACL, so the broker's default decides.
	OpenTopic TopicClass = iota
	// GrantedTopic has ACLs that allow the client Read and Describe.
	GrantedTopic
	// RestrictedTopic has other ACLs. Only a super user may read it, unless the broker has no authorizer.
	RestrictedTopic
)

// UnnamedTopic is a valid name that stands for the topics which only a wildcard ACL matches.
const UnnamedTopic = "__yakt_access_check"

// aclsOnly has no super users, and no default that allows anything.
var aclsOnly = new(access.Authorizer)

// Decision returns what the ACLs alone say on the client's access to the logs of a topic. ListOffsets needs Describe, and
// Fetch needs Read.
func (c BrokerClient) Decision(img *image.Image, topic string) access.Decision {
	caller := access.Caller{Principal: c.Principal, Host: c.Host}
	read := aclsOnly.Decide(img, caller, access.Read, access.Topic(topic))
	if !read.Allowed {
		return read
	}
	return aclsOnly.Decide(img, caller, access.Describe, access.Topic(topic))
}

// ClassOf returns the class of a topic, which need not exist. Nothing is granted to an unknown client, since any denial may be for it.
func (c BrokerClient) ClassOf(img *image.Image, topic string) TopicClass {
	switch decision := c.Decision(img, topic); {
	case decision.Basis == access.ByDefault:
		return OpenTopic
	case decision.Allowed && c.Principal != "":
		return GrantedTopic
	}
	return RestrictedTopic
}

// IsGrantedAllTopics reports whether each possible topic is a GrantedTopic. It reads only the ACLs that concern the client.
func (c BrokerClient) IsGrantedAllTopics(img *image.Image) bool {
	const noName = "" // Only a wildcard matches it.
	isDenial := func(acl *records.AccessControlEntry) bool {
		return acl.PermissionType == int8(kmsg.ACLPermissionTypeDeny)
	}
	return c.ClassOf(img, noName) == GrantedTopic && !c.hasTopicACL(img, isDenial)
}

// HostMatters reports whether the class of any topic may depend on the client's host.
func (c BrokerClient) HostMatters(img *image.Image) bool {
	return c.hasTopicACL(img, func(acl *records.AccessControlEntry) bool { return acl.Host != "*" })
}

// hasTopicACL reports whether an ACL on topics for the client's principal, or for all principals, meets a condition.
func (c BrokerClient) hasTopicACL(img *image.Image, condition func(*records.AccessControlEntry) bool) bool {
	for _, principal := range []string{c.Principal, "User:*"} {
		for acl := range img.ACLsOfPrincipal(principal) {
			if access.ResourceType(acl.ResourceType) == access.TopicType && condition(acl) {
				return true
			}
		}
	}
	return false
}
