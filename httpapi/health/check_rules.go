package health

// This file finds stored ACLs, quotas and broker configs that never apply. It reads them from the metadata, so it does
// not matter which tool or controller has created them.

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/httpapi/internal/lint"
	"yakt/records"
)

// The kinds of objects that checkIneffectiveRules finds, besides kindSetting.
const (
	kindACL   = "acl"
	kindQuota = "quota"
)

var rulesWithoutEffectCheck = definition{
	code: "RULES_WITHOUT_EFFECT", severity: Note,
	meaning: `Some stored ACLs, quotas or dynamic broker configs never apply, whichever tool created them. Kafka accepts them
		silently, so a DENY may protect nothing. Quotas and configs are listed only for callers with DescribeConfigs on the cluster.

		The check explains how to correct each mistake. Examples are a false wildcard ({orders-*}), a misspelled principal ({user:alice}),
		an operation that the resource does not have, a quota for {User:alice} instead of {alice}, and a topic config that is set on a broker.
		An ACL's host must be {*}, a CIDR range, or an IP address in Java's format: {0:0:0:0:0:0:0:1}, not {::1}.

		Unknown configs and principal types pass, because a plug-in may use them. The check does not verify that a user, topic
		or listener exists.`,
	action: `Create the corrected rule first, with Kafka's tools or the [HTTP API](reference/http.md#acls), and then delete the old
		one. With {allow.everyone.if.no.acl.found=true}, deleting a resource's last ACL opens it to everyone. The corrected rule applies
		immediately; for example, a shorter retention deletes records. If a group or user really has such a name, ignore the note.`,
}

// checkIneffectiveRules reports the rules that are stored, but have no effect. ACLs come last, because they could fill the list.
func (c *cluster) checkIneffectiveRules(checks *checkList) {
	var found finding

	// add names a rule only if the list has room, because all of 100,000 ACLs may have the same slip.
	add := func(kind string, visible bool, reasons []string, name func() string) {
		switch {
		case len(reasons) == 0:
		case len(found.objects) == MaxListed || !visible:
			found.total++
		default:
			found.add(kind, name(), strings.Join(reasons, " "))
		}
	}

	for broker := range c.img.ConfigResources(image.ConfigBroker) {
		if broker == image.OwnResource {
			continue
		}
		for key := range c.img.Configs(image.ConfigBroker, broker) {
			if reason := configs.CheckBrokerKey(key, broker == ""); reason != "" {
				add(kindSetting, c.sight.ClusterConfigs, []string{reason}, func() string { return brokerConfigName(broker, key) })
			}
		}
	}
	for quota := range c.img.Quotas() {
		add(kindQuota, c.sight.ClusterConfigs, lint.Quota(quota.Entity), func() string { return entityName(quota.Entity) })
	}
	// The permission to ask for the status also allows listing all ACLs.
	for acl := range c.img.ACLs() {
		add(kindACL, true, lint.ACL(acl), func() string { return aclName(acl) })
	}

	summary := fmt.Sprintf("%d %s no effect.", found.total,
		english.PluralWord(found.total, "ACL, quota or broker config has", "ACLs, quotas or broker configs have"))
	checks.add(rulesWithoutEffectCheck, found, summary, newRemedy(ReplaceRules, noNode))
}

// brokerConfigName names a dynamic config of one broker, or of all if the id is empty.
func brokerConfigName(broker, key string) string {
	if broker == "" {
		return fmt.Sprintf("%.200q of all brokers", key)
	}
	return fmt.Sprintf("%.200q of broker %.20s", key, broker)
}

// entityName names the entity of a quota, as in `client-id=<default> user="alice"`.
func entityName(entity []records.QuotaEntity) string {
	var parts []string
	for _, part := range entity {
		name := "<default>"
		if part.Name != nil {
			name = fmt.Sprintf("%.200q", *part.Name)
		}
		parts = append(parts, fmt.Sprintf("%.20s=%s", part.Type, name))
	}
	return strings.Join(parts, " ")
}

// aclName names an ACL, as in `DENY READ on TOPIC LITERAL "orders-*" for "User:alice" from "*"`.
func aclName(acl *records.AccessControlEntry) string {
	return fmt.Sprintf("%v %v on %v %v %.200q for %.200q from %.200q",
		kmsg.ACLPermissionType(acl.PermissionType), kmsg.ACLOperation(acl.Operation),
		kmsg.ACLResourceType(acl.ResourceType), kmsg.ACLResourcePatternType(acl.PatternType),
		acl.ResourceName, acl.Principal, acl.Host)
}
