package manifest

// This file reads the ACLs of a KafkaUser or a KafkaClient, and has the format's words for Kafka's constants.

import (
	"cmp"
	"slices"

	"go.yaml.in/yaml/v4"

	"yakt/controller/access"
	"yakt/httpapi/api"
)

// A vocabulary has the words of the format for some of Kafka's names.
type vocabulary struct {
	// words and inKafka have the same order.
	words, inKafka []string
	// inStrimzi says how many of the first words Strimzi has. The others need a KafkaClient.
	inStrimzi int
}

// of returns the words that an object of a kind may use.
func (v vocabulary) of(kind string) []string {
	if kind == kindClient {
		return v.words
	}
	return v.words[:v.inStrimzi]
}

// toKafka returns Kafka's name for a word, or "" for an unknown one.
func (v vocabulary) toKafka(word string) string {
	if i := slices.Index(v.words, word); i >= 0 {
		return v.inKafka[i]
	}
	return ""
}

// toWord returns the word for one of Kafka's names. One that a later Kafka has added stays as it is.
func (v vocabulary) toWord(name string) string {
	if i := slices.Index(v.inKafka, name); i >= 0 {
		return v.words[i]
	}
	return name
}

// isInStrimzi reports whether a KafkaUser has a word for one of Kafka's names.
func (v vocabulary) isInStrimzi(name string) bool {
	return slices.Contains(v.inKafka[:v.inStrimzi], name)
}

// These are the defaults of an ACL's fields, and the type of the resource that needs no name.
const (
	anyHost         = "*"
	allow           = "ALLOW"
	literal         = "LITERAL"
	clusterResource = "CLUSTER"
)

var (
	permissionTypes = vocabulary{words: []string{"allow", "deny"}, inKafka: []string{allow, "DENY"}, inStrimzi: 2}
	patternTypes    = vocabulary{words: []string{"literal", "prefix"}, inKafka: []string{literal, "PREFIXED"}, inStrimzi: 2}
	resourceTypes   = vocabulary{
		words:     []string{"topic", "group", "cluster", "transactionalId", "delegationToken", "user"},
		inKafka:   []string{"TOPIC", "GROUP", clusterResource, "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"},
		inStrimzi: 4,
	}
	operations = vocabulary{
		words: []string{
			"All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction", "DescribeConfigs", "AlterConfigs",
			"IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit",
		},
		inKafka: []string{
			"ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION", "DESCRIBE_CONFIGS", "ALTER_CONFIGS",
			"IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT",
		},
		inStrimzi: 11,
	}
)

// word reads one of a vocabulary's words, and returns Kafka's name. It returns "" if that is absent or refused.
func (d *decoder) word(n *yaml.Node, what string, v vocabulary, kind string) string {
	return v.toKafka(d.choice(n, what, v.of(kind)...))
}

// readACLs reads a list of rules, each of which has an ACL for each of its operations. Rules may overlap.
func (d *decoder) readACLs(o *object, principal string, n *yaml.Node) {
	o.principal = &api.PrincipalSpec{Principal: principal, Unmanaged: o.unmanaged}
	seen := map[api.ACLSpec]bool{}
	for _, item := range d.list(n, "acls") {
		rule := d.record(item, "an ACL", "resource", "operations", "operation", "type", "host")
		resource := d.required(item, rule, "an ACL", "resource")
		if resource == nil {
			continue
		}
		acl := d.readResource(resource, o.kind)
		acl.Host = cmp.Or(d.name(rule.get("host"), "host"), anyHost)
		acl.PermissionType = cmp.Or(d.word(rule.get("type"), "the type of an ACL", permissionTypes, o.kind), allow)

		for _, operation := range d.operationsOf(item, rule) {
			acl.Operation = d.word(operation, "operations", operations, o.kind)
			if !seen[acl] {
				seen[acl] = true
				o.principal.ACLs = append(o.principal.ACLs, acl)
			}
		}
	}
}

// operationsOf returns the operations of a rule. Older files have a single one.
func (d *decoder) operationsOf(n *yaml.Node, rule fields) []*yaml.Node {
	single, several := rule.get("operation"), rule.get("operations")
	switch {
	case single != nil && several != nil:
		d.refuse(single, "an ACL has both operation and operations; keep the list")
	case single != nil:
		return []*yaml.Node{single}
	case isNull(several), several.Kind == yaml.SequenceNode && len(several.Content) == 0:
		d.refuse(n, "an ACL lists no operations; add some, such as operations: [Read]")
	}
	return d.list(several, "operations")
}

// readResource returns an ACL that has only its resource.
func (d *decoder) readResource(n *yaml.Node, kind string) api.ACLSpec {
	resource := d.record(n, "resource", "type", "name", "patternType")
	acl := api.ACLSpec{
		ResourceType: d.word(d.required(n, resource, "resource", "type"), "the type of a resource", resourceTypes, kind),
		ResourceName: d.name(resource.get("name"), "the name of a resource"),
		PatternType:  cmp.Or(d.word(resource.get("patternType"), "patternType", patternTypes, kind), literal),
	}

	switch {
	case acl.ResourceType == clusterResource && kind == kindUser: // Strimzi ignores both fields here.
		acl.ResourceName, acl.PatternType = access.Cluster.Name, literal
	case acl.ResourceType == clusterResource:
		acl.ResourceName = cmp.Or(acl.ResourceName, access.Cluster.Name)
	case acl.ResourceType != "":
		d.required(n, resource, "resource", "name")
	}
	return acl
}
