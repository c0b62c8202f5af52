package resources

// This file has `yakt acls`. The HTTP API lists by one filter at a time, so a command may send several requests.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/access"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
	"yakt/records"
)

const aclsPath = "/v1/acls"

// ACLs has the subcommands of `yakt acls`.
type ACLs struct {
	List   ListACLs    `cmd:"" default:"withargs" help:"List the ACLs that match all flags. This is the default."`
	Create CreateACLs  `cmd:"" help:"Create an ACL for each combination of principal, host, resource and operation."`
	Delete DeleteACLs  `cmd:"" help:"Delete the ACLs that match all flags."`
	Check  CheckAccess `cmd:"" help:"Say whether a principal may do an operation on a resource, and which ACL or setting decides."`
}

// describeACL puts an ACL into words.
func describeACL(a api.ACLBinding) string {
	// A name that only a later Kafka has becomes UNKNOWN.
	patternType, _ := kmsg.ParseACLResourcePatternType(a.PatternType)
	permissionType, _ := kmsg.ParseACLPermissionType(a.PermissionType)
	return risks.DescribeACL(&records.AccessControlEntry{
		ResourceType:   enumNumber(access.TopicType, a.ResourceType),
		ResourceName:   a.ResourceName,
		PatternType:    int8(patternType),
		Principal:      a.Principal,
		Host:           a.Host,
		Operation:      enumNumber(access.All, a.Operation),
		PermissionType: int8(permissionType),
	})
}

// enumNumber returns the number of an operation or a type of resources, given the first value of its enumeration.
func enumNumber[E interface {
	~int8
	Valid() bool
	String() string
}](first E, name string) int8 {
	for value := first; value.Valid(); value++ {
		if value.String() == name {
			return int8(value)
		}
	}
	number, _ := strconv.ParseInt(name, 10, 8) // The API shows an unknown value as its number.
	return int8(number)
}

// filterQuery returns the parameters of a filter, which is an ACL whose empty fields match everything.
func filterQuery(a api.ACLBinding) url.Values {
	parameters := url.Values{
		"resourceType": {a.ResourceType}, "resourceName": {a.ResourceName}, "patternType": {a.PatternType},
		"principal": {a.Principal}, "host": {a.Host}, "operation": {a.Operation}, "permissionType": {a.PermissionType},
	}
	maps.DeleteFunc(parameters, func(_ string, values []string) bool { return values[0] == "" })
	return parameters
}

// readACLs returns the ACLs that match any of some filters, each once. There must be at least one filter.
func readACLs(ctx context.Context, cluster *client.Client, filters []api.ACLBinding) (list[api.ACLBinding], error) {
	all := list[api.ACLBinding]{name: "acls", entries: []object[api.ACLBinding]{}, servers: cluster.Servers}
	seen := map[api.ACLBinding]bool{}
	for _, filter := range filters {
		matches, err := readList[api.ACLBinding](ctx, cluster, aclsPath, all.name, filterQuery(filter))
		if err != nil {
			return list[api.ACLBinding]{}, err
		}
		for _, entry := range matches.entries {
			if !seen[entry.fields] {
				seen[entry.fields] = true
				all.entries = append(all.entries, entry)
			}
		}
	}
	return all, nil
}

// ACLFilter has the flags that select existing ACLs.
type ACLFilter struct {
	ACLFlags
	Principal           []string `sep:"none" placeholder:"PRINCIPAL" help:"A principal, whether it is allowed or denied."`
	ResourcePatternType string   `aliases:"pattern-type" default:"any" placeholder:"any|literal|prefixed|match" help:"Select ACLs with exactly this name (literal), prefix (prefixed) or either (any, the default), or all that apply to the resource (match)."`
}

func (f ACLFilter) filters() ([]api.ACLBinding, error) {
	if err := checkPatternType(f.ResourcePatternType, "any", "literal", "prefixed", "match"); err != nil {
		return nil, err
	}
	return f.combinations(f.ResourcePatternType, f.Principal)
}

// checkPatternType accepts the allowed values in any case, unlike an enum of kong.
func checkPatternType(value string, allowed ...string) error {
	if !slices.Contains(allowed, strings.ToLower(value)) {
		return fmt.Errorf("--resource-pattern-type cannot be %.60q; use one of %s", value, cli.List(allowed))
	}
	return nil
}

// ListACLs lists ACLs.
type ListACLs struct {
	client.Flags
	cli.Format
	ACLFilter
}

// Run implements cli.Command.
func (c *ListACLs) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	filters, err := c.filters()
	if err != nil {
		return nil, err
	}
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}
	matches, err := readACLs(ctx, cluster, filters)
	if err != nil {
		return nil, err
	}
	namesResource := slices.ContainsFunc(filters, func(f api.ACLBinding) bool { return f.ResourceName != "" })
	return aclList{list: matches, byExactName: namesResource && !strings.EqualFold(c.ResourcePatternType, "match")}, nil
}

// aclList is the result of ListACLs.
type aclList struct {
	list[api.ACLBinding]
	// byExactName says that the list lacks the ACLs that apply to its resources by a prefix or a wildcard.
	byExactName bool
}

func (l aclList) Text(w io.Writer) {
	l.printTable(w, "ACLs", "PRINCIPAL\tHOST\tRESOURCE-TYPE\tRESOURCE-NAME\tPATTERN-TYPE\tOPERATION\tPERMISSION", func(a api.ACLBinding) []any {
		return []any{a.Principal, a.Host, a.ResourceType, a.ResourceName, a.PatternType, a.Operation, a.PermissionType}
	})
	if len(l.entries) == 0 && l.byExactName {
		cli.Line(w, "To include the ACLs that apply by a prefix or a wildcard, use --pattern-type match.")
	}
}

// CreateACLs creates the ACLs that do not exist yet.
type CreateACLs struct {
	client.Flags
	cli.Format
	Consent
	ACLFlags
	ResourcePatternType string `aliases:"pattern-type" default:"literal" placeholder:"literal|prefixed" help:"Whether the resources are whole names (literal, the default) or prefixes."`
}

// Help implements kong.HelpProvider.
func (*CreateACLs) Help() string {
	return `A denial and the first ACL on a resource need --yes, because they can lock users out. For example:

    yakt acls create --allow-principal alice --producer --topic orders --yes`
}

// Run implements cli.Command.
func (c *CreateACLs) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	wanted, err := c.wanted()
	if err != nil {
		return nil, err
	}
	cluster, err := clientForChange(c.Flags)
	if err != nil {
		return nil, err
	}

	var applicable []api.ACLBinding
	for _, a := range wanted {
		applicable = append(applicable, api.ACLBinding{ResourceType: a.ResourceType, ResourceName: a.ResourceName, PatternType: "MATCH"})
	}
	stored, err := readACLs(ctx, cluster, distinct(applicable))
	if err != nil {
		return nil, err
	}
	existing := stored.fields()
	missing := slices.DeleteFunc(wanted, func(a api.ACLBinding) bool { return slices.Contains(existing, a) })

	if len(missing) == 0 {
		return c.unchanged(nil), nil
	}

	// After the first of several requests, the caller or the brokers could be locked out.
	ch := requestChange(ctx, cluster, "POST", aclsPath+"/batch", creationOf(missing))
	ch.actions = describeACLs("create", missing)
	return c.carryOut(ch)
}

// creationOf returns the body of the request that creates some ACLs.
func creationOf(acls []api.ACLBinding) (body api.CreateACLsRequest) {
	for _, a := range acls {
		body.ACLs = append(body.ACLs, api.CreateACLRequest{
			ResourceType: a.ResourceType, ResourceName: a.ResourceName, PatternType: &a.PatternType,
			Principal: a.Principal, Host: &a.Host, Operation: a.Operation, PermissionType: a.PermissionType,
		})
	}
	return body
}

var errNoResource = errors.New("no resource is given; add a flag such as --topic, --group or --cluster")

// wanted returns the ACLs that the flags stand for.
func (c *CreateACLs) wanted() ([]api.ACLBinding, error) {
	if err := checkPatternType(c.ResourcePatternType, "literal", "prefixed"); err != nil {
		return nil, err
	}
	all, err := c.combinations(c.ResourcePatternType, nil)
	if err != nil {
		return nil, err
	}

	for i, a := range all {
		switch {
		case a.Principal == "" && a.Host != "":
			return nil, fmt.Errorf("--%s-host needs --%[1]s-principal", strings.ToLower(a.PermissionType))
		case a.Principal == "":
			return nil, errors.New("no principal is given; add --allow-principal or --deny-principal")
		case a.ResourceType == "":
			return nil, errNoResource
		case a.Operation == "":
			return nil, errors.New("no operation is given; add --operation, --producer or --consumer")
		case a.Host == "":
			all[i].Host = wildcard
		}
	}
	return distinct(all), nil
}

func describeACLs(verb string, acls []api.ACLBinding) []string {
	var actions []string
	for _, a := range acls {
		actions = append(actions, fmt.Sprintf("%s the ACL %s", verb, describeACL(a)))
	}
	return actions
}

// DeleteACLs deletes the ACLs that match a filter.
type DeleteACLs struct {
	client.Flags
	cli.Format
	Consent
	ACLFilter
}

// Help implements kong.HelpProvider.
func (*DeleteACLs) Help() string {
	return "The flags must name a principal or a resource. Without --yes, the command only lists the matches."
}

// Run implements cli.Command.
func (c *DeleteACLs) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	filters, err := c.filters()
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(filters, func(f api.ACLBinding) bool { return f.Principal == "" && f.ResourceName == "" }) {
		return nil, errors.New("these flags could match all ACLs; name a principal or a resource")
	}
	cluster, err := clientForChange(c.Flags)
	if err != nil {
		return nil, err
	}
	matches, err := readACLs(ctx, cluster, filters)
	if err != nil {
		return nil, err
	}
	if len(matches.entries) == 0 {
		// An ACL that appears from now on has not been shown, and must stay.
		return c.unchanged(json.RawMessage(`{"deleted":[]}`)), nil
	}
	return c.carryOut(aclDeletion(ctx, cluster, filters, matches.fields()))
}

// These are the limits of one deletion: the controller's for the matches, and half of its limit for a body, which leaves
// room for JSON's escapes.
const (
	maxDeletedACLs    = 10_000
	maxACLFilterBytes = 512 << 10
)

// aclDeletion returns the change that deletes the matches of some filters. It is one request, unless it is too large for that.
// After the first of several, the caller could be locked out.
func aclDeletion(ctx context.Context, cluster *client.Client, filters, matches []api.ACLBinding) change {
	var queries []string
	for _, filter := range filters {
		queries = append(queries, filterQuery(filter).Encode())
	}
	ch := requestChange(ctx, cluster, "DELETE", aclsPath, api.DeleteACLsRequest{Filters: queries})
	ch.actions = describeACLs("delete", matches)

	isTooLarge := len(matches) > maxDeletedACLs || len(strings.Join(queries, "")) > maxACLFilterBytes
	if isTooLarge && len(filters) > 1 {
		ch.validate = func() (response, error) { return previewEachFilter(ctx, cluster, filters) }
		ch.apply = func() (response, error) { return deleteACLs(ctx, cluster, filters) }
	}
	return ch
}

// previewEachFilter returns the risks that the controller finds for each filter by itself.
func previewEachFilter(ctx context.Context, cluster *client.Client, filters []api.ACLBinding) (response, error) {
	found := []risks.Risk{risks.Unchecked("the joint effect of the filters", "the deletion needs several requests")}
	for _, filter := range filters {
		var judgement responseFields
		if err := validateOnly(ctx, cluster, "DELETE", withQuery(aclsPath, filterQuery(filter)), nil, &judgement); err != nil {
			return response{}, err
		}
		found = append(found, judgement.Risks...)
	}
	return previewWith(found), nil
}

// deleteACLs deletes the matches of one filter after the other, and stops at the first failure.
func deleteACLs(ctx context.Context, cluster *client.Client, filters []api.ACLBinding) (response, error) {
	deleted := []api.ACLBinding{}
	for _, filter := range filters {
		var r api.DeletedACLs
		if err := cluster.ChangeOnce(ctx, "DELETE", withQuery(aclsPath, filterQuery(filter)), nil, &r); err != nil {
			for _, a := range deleted {
				err = fmt.Errorf("%w\ndeleted before that failure: %s", err, describeACL(a))
			}
			return response{}, err
		}
		deleted = append(deleted, r.Deleted...)
	}

	original, err := json.Marshal(map[string]any{"deleted": deleted})
	return response{original: original}, err
}
