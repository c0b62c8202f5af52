package testcluster

import (
	"context"
	"testing"

	"yakt/integration/yakttest"
)

// The exported names count as released. These declarations stop compiling if one of them changes.
var (
	_ func(testing.TB, yakttest.Options) *yakttest.Cluster = yakttest.Start

	_ func(yakttest.Options) (*yakttest.SharedCluster, error) = yakttest.StartShared

	_ = yakttest.Options{Controllers: int(1), Brokers: int(1), Args: []string{}, Binary: string("")}
	_ = yakttest.Options{Users: map[string]string{}, SuperUsers: []string{}, ACLs: []yakttest.ACL{
		{Principal: "", Operation: "", ResourceType: "", ResourceName: "", PatternType: "", PermissionType: "", Host: ""},
	}}

	_ interface {
		Addrs() []string
		Leader() int32
		Kill(id int32)
		Restart(id int32)
		Refresh(func(context.Context) error)
	} = (*yakttest.Cluster)(nil)

	_ interface {
		Addrs() []string
		Use(testing.TB) *yakttest.Cluster
		Stop()
	} = (*yakttest.SharedCluster)(nil)
)
