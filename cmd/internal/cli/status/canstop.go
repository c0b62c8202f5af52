package status

import (
	"context"
	"fmt"
	"io"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/health"
)

// CanStop is `yakt can-stop`, which says whether some brokers and controllers can be down together without harm to a
// partition or to the quorum. A node computes the answer, and says "unknown" if it lacks the evidence for a yes.
// ask.go chooses that node, and has the exit codes.
type CanStop struct {
	client.Flags
	cli.Format
	IDs []string `arg:"" name:"ID" help:"Brokers and controllers that would be down at the same time."`

	CredentialsFixed bool `help:"Skip STOP_NEEDS_LOGIN for these brokers: you have corrected their controller login."`
}

// Help implements kong.HelpProvider.
func (*CanStop) Help() string {
	return "The exit code is 0 if the stop is safe, 1 if that is unknown, 2 if it is not safe, and 3 if the check itself fails."
}

// Run implements cli.Command.
func (c *CanStop) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	ids, err := parseNodeIDs(c.IDs)
	if err != nil {
		return nil, noAnswer(err)
	}
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, noAnswer(err)
	}

	var decimals []string
	for _, id := range ids {
		decimals = append(decimals, fmt.Sprint(id))
	}
	path := "/v1/can-stop?ids=" + strings.Join(decimals, ",")
	freshness := func(s *health.Stop) (bool, int64) { return s.Stale, s.Offset }
	stop, err := ask(ctx, cluster, path, freshness)
	if err != nil {
		return nil, noAnswer(err)
	}
	result := prediction{Stop: stop}
	if c.CredentialsFixed {
		result.trustCredentials()
	}
	return result, exitFor(result.Answer)
}

// parseNodeIDs reads a list of ids. They are strings to kong, because a wrong number would otherwise end the command with
// another exit code than exitNoAnswer.
func parseNodeIDs(args []string) ([]int32, error) {
	var ids []int32
	for _, text := range cli.Entries(args...) {
		id, err := cli.Decimal(text, 32)
		if err != nil || id < 0 {
			return nil, fmt.Errorf("%q is not a node id; `yakt quorum status` lists them", text)
		}
		ids = append(ids, int32(id))
	}
	return ids, nil
}

// prediction is the result of CanStop.
type prediction struct {
	*health.Stop
	// Ignored has the codes of the checks that do not count, because of --credentials-fixed.
	Ignored []string `json:"ignored,omitempty"`
}

func (p prediction) Text(w io.Writer) {
	cli.Line(w, "%s: %s", strings.ToUpper(string(p.Answer)), p.Summary)
	printChecks(w, p.Checks)
}
