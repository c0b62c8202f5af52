package resources

// This file turns the flags of `yakt acls` into ACLs, or into filters. The flags are those of rpk and kafka-acls.sh, and
// stand for each combination of their principals, hosts, resources and operations.

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/controller/access"
	"yakt/httpapi/api"
)

// ACLFlags are the flags that all commands for ACLs share. No flag lets kong split its value, because kong would drop an
// empty one, and a filter without it would match more than was meant.
type ACLFlags struct {
	AllowPrincipal []string `sep:"none" placeholder:"PRINCIPAL" help:"A principal to allow, such as User:alice, alice or '*'. Repeat a flag for several values."`
	AllowHost      []string `sep:"none" placeholder:"IP" help:"An IP address or a CIDR range to allow (default: any)."`
	DenyPrincipal  []string `sep:"none" placeholder:"PRINCIPAL" help:"A principal to deny."`
	DenyHost       []string `sep:"none" placeholder:"IP" help:"An IP address or a CIDR range to deny (default: any)."`

	Topic           []string `sep:"none" placeholder:"TOPIC" help:"A topic, or '*' for all topics."`
	Group           []string `sep:"none" placeholder:"GROUP" help:"A consumer group."`
	Cluster         bool     `help:"The cluster."`
	TransactionalID []string `sep:"none" placeholder:"ID" help:"A transactional id."`
	DelegationToken []string `sep:"none" placeholder:"ID" help:"A delegation token."`
	UserPrincipal   []string `sep:"none" placeholder:"PRINCIPAL" help:"A user, as the owner of delegation tokens."`

	Operation  []string `sep:"none" placeholder:"NAME,…" help:"Operations, such as read, write, describe-configs or all."`
	Producer   bool     `help:"Short for write, describe and create on the topics, and write and describe on the transactional ids."`
	Consumer   bool     `help:"Short for read and describe on the topics, and read on the groups."`
	Idempotent bool     `help:"With --producer, also idempotent-write on the cluster. Since Kafka 2.8, write on a topic is enough."`
}

// These are values of the fields of an ACL, as the HTTP API writes them.
const (
	allow    = "ALLOW"
	deny     = "DENY"
	literal  = "LITERAL"
	prefixed = "PREFIXED"
	wildcard = "*"
)

// producerOperations and consumerOperations are what --producer and --consumer stand for, as in kafka-acls.sh.
var (
	producerOperations = map[string][]string{"TOPIC": {"WRITE", "DESCRIBE", "CREATE"}, "TRANSACTIONAL_ID": {"WRITE", "DESCRIBE"}}
	consumerOperations = map[string][]string{"TOPIC": {"READ", "DESCRIBE"}, "GROUP": {"READ"}}
)

// combinations returns each combination of the flags, and of some principals without a permission type. A field is empty
// if no flag gives it.
func (f ACLFlags) combinations(patternType string, principals []string) ([]api.ACLBinding, error) {
	if err := f.checkNoneEmpty(principals); err != nil {
		return nil, err
	}
	selected, err := f.selectedSubjects(principals)
	if err != nil {
		return nil, err
	}

	var all []api.ACLBinding
	for _, resource := range orAny(f.resources(strings.ToUpper(patternType))) {
		operations, err := f.operationsOn(resource.ResourceType)
		if err != nil {
			return nil, err
		}
		for _, entry := range orAny(selected) {
			entry.ResourceType, entry.ResourceName, entry.PatternType = resource.ResourceType, resource.ResourceName, resource.PatternType
			if resource.ResourceType == "" {
				entry.PatternType = strings.ToUpper(patternType)
			}
			for _, entry.Operation = range orAny(operations) {
				all = append(all, entry)
			}
		}
	}
	return distinct(all), nil
}

// checkNoneEmpty refuses a value without a name, such as that of an unset shell variable.
func (f ACLFlags) checkNoneEmpty(principals []string) error {
	lists := slices.Concat(f.AllowHost, f.DenyHost, f.Topic, f.Operation)
	names := slices.Concat(principals, f.AllowPrincipal, f.DenyPrincipal, f.Group, f.TransactionalID, f.DelegationToken, f.UserPrincipal)
	hasNoEntries := func(list string) bool { return len(cli.Entries(list)) == 0 }
	if slices.Contains(names, "") || slices.ContainsFunc(lists, hasNoEntries) {
		return errors.New("a flag has an empty value; give it a name, or leave the flag out")
	}
	return nil
}

// selectedSubjects returns the principals of the flags, each with its hosts and its permission type.
//
// A host only ever narrows the principals. As an alternative to them, it would make a deletion hit other users' ACLs.
func (f ACLFlags) selectedSubjects(ofEitherType []string) ([]api.ACLBinding, error) {
	namesPrincipal := len(f.AllowPrincipal)+len(f.DenyPrincipal)+len(ofEitherType) > 0
	ofType := func(permissionType string, principals, hosts []string) ([]api.ACLBinding, error) {
		if len(hosts) == 0 {
			return subjects(permissionType, principals, nil)
		}
		principals = slices.Concat(principals, ofEitherType)
		if namesPrincipal && len(principals) == 0 {
			return nil, fmt.Errorf("--%s-host needs --%[1]s-principal", strings.ToLower(permissionType))
		}
		return subjects(permissionType, principals, hosts)
	}
	allowed, allowErr := ofType(allow, f.AllowPrincipal, f.AllowHost)
	denied, denyErr := ofType(deny, f.DenyPrincipal, f.DenyHost)
	if len(f.AllowHost)+len(f.DenyHost) > 0 {
		return slices.Concat(allowed, denied), errors.Join(allowErr, denyErr)
	}

	either, eitherErr := subjects("", ofEitherType, nil)
	return slices.Concat(allowed, denied, either), errors.Join(allowErr, denyErr, eitherErr)
}

// subjects returns each combination of some principals and hosts, or nil if there are neither.
func subjects(permissionType string, principals, hosts []string) ([]api.ACLBinding, error) {
	if len(principals)+len(hosts) == 0 {
		return nil, nil
	}

	var all []api.ACLBinding
	for _, name := range orAny(principals) {
		principal, err := parsePrincipal(name)
		if err != nil {
			return nil, err
		}
		for _, host := range orAny(cli.Entries(hosts...)) {
			all = append(all, api.ACLBinding{Principal: principal, Host: host, PermissionType: permissionType})
		}
	}
	return all, nil
}

// parsePrincipal adds the type User to a name without a type. It refuses a list, which cannot be split at its commas
// because the subject of a certificate has commas too.
func parsePrincipal(name string) (string, error) {
	hasType := strings.Contains(name, ":")
	isListOfNames := !hasType && strings.Contains(name, ",") && !strings.Contains(name, "=")
	if isListOfNames || strings.Contains(name, ",User:") {
		return "", fmt.Errorf("%.200q is a list of principals; repeat the flag for each of them", name)
	}
	if hasType || name == "" {
		return name, nil
	}
	return "User:" + name, nil
}

// resources returns an ACL with only its resource for each that the flags name. The cluster comes last, because a change of
// its ACLs can take away the caller's permission for further changes.
func (f ACLFlags) resources(patternType string) []api.ACLBinding {
	var all []api.ACLBinding
	add := func(t access.ResourceType, names []string) {
		for _, name := range names {
			all = append(all, api.ACLBinding{ResourceType: t.String(), ResourceName: name, PatternType: patternType})
		}
	}
	add(access.TopicType, cli.Entries(f.Topic...)) // Only a topic cannot have a comma in its name.
	add(access.GroupType, f.Group)
	add(access.TransactionalIDType, f.TransactionalID)
	add(access.DelegationTokenType, f.DelegationToken)
	add(access.UserType, f.UserPrincipal)

	if f.Cluster || f.Idempotent {
		if patternType == prefixed {
			patternType = literal // There is only one cluster, so the prefix is meant for the other resources.
		}
		add(access.ClusterType, []string{access.Cluster.Name})
	}
	return all
}

// operationsOn returns the operations that the flags give for a type of resources, which may be empty.
func (f ACLFlags) operationsOn(resourceType string) ([]string, error) {
	if f.Idempotent && !f.Producer {
		return nil, errors.New("--idempotent needs --producer")
	}
	if !f.Producer && !f.Consumer {
		return parseOperations(f.Operation)
	}

	switch {
	case len(f.Operation) > 0:
		return nil, errors.New("--producer and --consumer choose the operations; remove --operation, or run a second command")
	case len(f.Topic) == 0:
		return nil, errors.New("--producer and --consumer need --topic")
	case f.Consumer && len(f.Group) == 0:
		return nil, errors.New("--consumer needs --group")
	}

	var operations []string
	if f.Producer {
		operations = append(operations, producerOperations[resourceType]...)
	}
	if f.Consumer {
		operations = append(operations, consumerOperations[resourceType]...)
	}
	if f.Idempotent && resourceType == access.ClusterType.String() {
		operations = append(operations, access.IdempotentWrite.String())
	}
	if len(operations) == 0 {
		return nil, fmt.Errorf("this role has no operation on the resource type %s; remove that resource, or use --operation", resourceType)
	}
	return operations, nil
}

// parseOperations returns the API's names of some operations. It accepts DescribeConfigs, describe-configs and the like.
func parseOperations(args []string) ([]string, error) {
	var known []string
	for operation := access.All; operation.Valid(); operation++ {
		known = append(known, operation.String())
	}
	withoutSeparators := strings.NewReplacer("_", "", "-", "").Replace

	var operations []string
	for _, name := range cli.Entries(args...) {
		index := slices.IndexFunc(known, func(k string) bool { return strings.EqualFold(withoutSeparators(k), withoutSeparators(name)) })
		if index < 0 {
			return nil, fmt.Errorf("--operation: %.60q is unknown; use one of %s", name, strings.ToLower(cli.List(known)))
		}
		operations = append(operations, known[index])
	}
	return operations, nil
}

// orAny returns some values, or else one empty value, which in a filter matches everything.
func orAny[T any](values []T) []T {
	if len(values) == 0 {
		return make([]T, 1)
	}
	return values
}

// distinct returns the first occurrence of each value.
func distinct[T comparable](values []T) []T {
	seen := map[T]bool{}
	var first []T
	for _, value := range values {
		if !seen[value] {
			seen[value] = true
			first = append(first, value)
		}
	}
	return first
}
