package status

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/httpapi"
)

// CanStop says whether brokers and controllers can stop together.
type CanStop struct {
	client.Flags
	cli.Format
	IDs []string `arg:"" name:"ID" help:"Brokers and controllers that would be down at the same time."`
}

// Help implements kong.HelpProvider.
func (*CanStop) Help() string {
	return "The exit code is 0 if the stop is safe, 1 if that is unknown, 2 if it is not safe, and 3 without an answer."
}

// Run implements cli.Command.
func (c *CanStop) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	ids := cli.Entries(c.IDs...) // if kong read them, a wrong one would have another exit code
	for i, text := range ids {
		id, err := cli.Decimal(text, 32)
		if err != nil || id < 0 {
			return nil, noAnswer(fmt.Errorf("%q is not a node id; `yakt quorum status` lists them", text))
		}
		ids[i] = strconv.FormatInt(id, 10)
	}
	cluster, err := c.HTTPClient()
	if err != nil {
		return nil, noAnswer(err)
	}
	stop, err := ask(ctx, cluster, "/v1/can-stop?ids="+strings.Join(ids, ","),
		func(s *httpapi.CanStop) (bool, int64) { return s.Stale, s.Offset })
	if err != nil {
		return nil, noAnswer(err)
	}
	return prediction{stop}, exitFor(stop.Answer)
}

// prediction is the result of CanStop.
type prediction struct{ *httpapi.CanStop }

func (p prediction) Text(w io.Writer) {
	cli.Line(w, "%s: %s", strings.ToUpper(string(p.Answer)), p.Summary)
	printChecks(w, p.Checks)
}
