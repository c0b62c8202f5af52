package yakttest_test

import (
	"testing"

	"yakt/integration/yakttest"
)

// The exported names count as released. These declarations stop compiling if one of them changes.
var (
	_ func(testing.TB, yakttest.Options) *yakttest.Cluster = yakttest.Start

	_ = yakttest.Options{Controllers: int(1), Brokers: int(1), Args: []string{}, Binary: string("")}
	_ = yakttest.Options{Users: map[string]string{}, SuperUsers: []string{}, ACLs: []yakttest.ACL{
		{Principal: "", Operation: "", ResourceType: "", ResourceName: "", PatternType: "", PermissionType: "", Host: ""},
	}}

	_ interface {
		Addrs() []string
		Leader() int32
		Kill(id int32)
		Restart(id int32)
	} = (*yakttest.Cluster)(nil)
)
