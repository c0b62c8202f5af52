package node_test

import (
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
)

func TestAnyTextIsAClusterID(t *testing.T) {
	t.Parallel()
	const given, ofBrokers = ` shöp: a\b `, ` shÃ¶p: a\b `
	s := cmdtest.Settings(t, "", "--cluster-id", given, "-d", t.TempDir())
	first, _ := cmdtest.RunNode(t, s)
	cmdtest.StopNode(t, first)
	again, addr := cmdtest.RunNode(t, s)
	if banner := again.Banner(); !strings.Contains(banner, "format -t '"+given+"' ") {
		t.Error(banner)
	}
	joined, _ := cmdtest.RunNode(t, cmdtest.Settings(t, "", "-i", "2", "-e", "1/"+addr, "-d", t.TempDir()))
	if got := joined.Log().ClusterID(); got != ofBrokers {
		t.Errorf("the second node is in cluster %q", got)
	}
}
