package remedy

import (
	"context"
	"fmt"
	"io"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
	"yakt/records/text/printed"
)

// Unregister is `yakt unregister`, which removes the registration of a broker that will not return. The command only
// sends the request. The active controller makes the checks that Help describes.
type Unregister struct {
	client.Flags
	cli.Format
	Broker uint32 `arg:"" name:"BROKER" help:"The id of a stopped broker."`
}

// Help implements kong.HelpProvider.
func (*Unregister) Help() string {
	return "The command refuses to unregister a running broker, or a broker that is the only in-sync replica of a partition."
}

// Run implements cli.Command.
func (c *Unregister) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	path := fmt.Sprint("/v1/brokers/", c.Broker)
	var result unregistered
	if err := sendChange(ctx, c.Flags, "DELETE", path, nil, &result); err != nil {
		return nil, err
	}
	return result, nil
}

// unregistered is the controller's response, and the result of Unregister.
type unregistered struct {
	api.RetiredBroker
}

func (u unregistered) Text(w io.Writer) {
	fmt.Fprintf(w, "Broker %d is unregistered.\n", u.BrokerID)
	if u.NumReplicas > 0 {
		fmt.Fprintf(w, "It is still a replica of %s. To fix the under-replication, move the replicas with `yakt drain %d --yes`, "+
			"or start a new broker with this id.\n"+
			"Before you reuse or wipe its disks, check that `yakt status` does not call them the last copy of any records.\n", printed.Amount(u.NumReplicas, "partition"), u.BrokerID)
	}
}
