package testcluster

import (
	"context"
	"crypto/tls"
	"testing"

	"yakt/integration/yakttest"
)

// The exported names count as released. These declarations stop compiling if one of them changes.
var (
	_ func(testing.TB, yakttest.Options) *yakttest.Cluster = yakttest.Start

	_ func(yakttest.Options) (*yakttest.SharedCluster, error) = yakttest.StartShared

	_ = yakttest.Options{Controllers: int(1), Brokers: int(1), Args: []string{}, Binary: string(""), LogDir: string("")}
	_ = yakttest.Options{RealBrokers: true, Kafka: string(""), BrokerProperties: map[string]string{}}
	_ = yakttest.Options{Users: map[string]string{}, SuperUsers: []string{}, ACLs: []yakttest.ACL{
		{Principal: "", Operation: "", ResourceType: "", ResourceName: "", PatternType: "", PermissionType: "", Host: ""},
	}}
	_ = []yakttest.Options{{TLS: yakttest.ServerTLS}, {TLS: yakttest.MutualTLS}, {TLS: yakttest.TLSMode("")}}
	_ = yakttest.Options{Advertise: func(int32, string) (string, error) { return "", nil }}

	_ interface {
		Addrs() []string
		Leader() int32
		Kill(id int32)
		Restart(id int32)
		Refresh(func(context.Context) error)
		ControllerAddrs() []string
		PartitionLeader(topic string, partition int32) int32
		GroupCoordinator(group string) int32
		TLSConfig() *tls.Config
		AwaitISRs()
		Stop(id int32)
		Freeze(id int32)
		Thaw(id int32)
		Wipe(id int32)
		SetProperties(id int32, properties map[string]string)
	} = (*yakttest.Cluster)(nil)

	_ interface {
		Addrs() []string
		ControllerAddrs() []string
		TLSConfig() *tls.Config
		Use(testing.TB) *yakttest.Cluster
		Stop()
	} = (*yakttest.SharedCluster)(nil)
)
