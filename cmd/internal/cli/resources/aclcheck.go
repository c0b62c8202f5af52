package resources

// This file has `yakt acls check`.

import (
	"context"
	"errors"
	"io"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
)

// CheckAccess asks the controller's authorizer about one request. Its flags are lists, so that a repetition is refused:
// an answer about the last value could pass for one about all.
type CheckAccess struct {
	client.Flags
	cli.Format
	Principal []string `required:"" sep:"none" placeholder:"PRINCIPAL" help:"The client's principal, such as User:alice or alice."`
	Host      []string `sep:"none" placeholder:"IP" help:"The client's IP address (default: only the ACLs for all hosts count)."`
	Operation []string `required:"" sep:"none" placeholder:"NAME" help:"The operation, such as read, write or describe-configs."`

	Topic           []string `sep:"none" placeholder:"TOPIC" help:"A topic."`
	Group           []string `sep:"none" placeholder:"GROUP" help:"A consumer group."`
	Cluster         bool     `help:"The cluster."`
	TransactionalID []string `sep:"none" placeholder:"ID" help:"A transactional id."`
	DelegationToken []string `sep:"none" placeholder:"ID" help:"A delegation token."`
	UserPrincipal   []string `sep:"none" placeholder:"PRINCIPAL" help:"A user, as the owner of delegation tokens."`
}

// Help implements kong.HelpProvider.
func (*CheckAccess) Help() string {
	return `The exit code is 0 for either answer; with --json, read the field allowed. For example:

    yakt acls check --principal alice --host 192.0.2.7 --operation read --topic orders`
}

// Run implements cli.Command.
func (c *CheckAccess) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	flags := ACLFlags{
		AllowPrincipal: c.Principal, AllowHost: c.Host, Operation: c.Operation, Topic: c.Topic, Group: c.Group, Cluster: c.Cluster,
		TransactionalID: c.TransactionalID, DelegationToken: c.DelegationToken, UserPrincipal: c.UserPrincipal,
	}
	requests, err := flags.combinations("", nil)
	if err != nil {
		return nil, err
	}
	if len(requests) > 1 {
		return nil, errors.New("a check takes one principal, host, operation and resource; run the command once for each")
	}
	request := requests[0]
	if request.ResourceType == "" {
		return nil, errNoResource
	}
	request.PermissionType = ""

	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}
	var decision accessDecision
	if err := read(ctx, cluster, withQuery(aclsPath+"/check", filterQuery(request)), &decision); err != nil {
		return nil, err
	}
	return decision, nil
}

// accessDecision is the result of CheckAccess.
type accessDecision struct{ object[api.AccessCheck] }

func (d accessDecision) Text(w io.Writer) {
	verdict := "Denied"
	if d.fields.Allowed {
		verdict = "Allowed"
	}
	cli.Line(w, "%s. %s", verdict, d.fields.Explanation)
	for _, note := range d.fields.Notes {
		cli.Line(w, "Note: %s", note)
	}
}
