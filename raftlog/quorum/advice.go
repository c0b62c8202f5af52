package quorum

// This file has the commands that the log lines of raftlog tell an operator to run.

import (
	"fmt"
	"strings"
)

// AddCommand returns the command that makes a node a voter.
func AddCommand(id int32, address string) string {
	node := fmt.Sprintf("%d/%s", id, address)
	if strings.Contains(address, "[") { // A shell would take the brackets of an IPv6 address for a pattern.
		node = "'" + node + "'"
	}
	return fmt.Sprintf("yakt quorum add %s", node)
}
