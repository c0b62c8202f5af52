package client

// This file keeps a change from reaching the default server while the client's file names another cluster. The command is
// refused instead of redirected: the file's address could turn a script for a local test node against production.

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/peers"
)

const (
	// bootstrapControllersKey is the property with which Kafka's clients find the controllers (KIP-919).
	bootstrapControllersKey = "bootstrap.controllers"
	// identifyTimeout limits each step of the comparison: resolving the names, and asking either side for its identity.
	identifyTimeout = 10 * time.Second
)

// checkNamedCluster returns an error if the client's file names controllers, and nothing shows that they are of its servers' cluster.
func (c *Client) checkNamedCluster() error {
	var named []string
	for _, entry := range c.namedControllers {
		if _, addr, hasListener := strings.Cut(entry, "://"); hasListener {
			entry = strings.TrimSuffix(addr, "/")
		}
		named = append(named, config.Reachable(voterID.ReplaceAllString(entry, "")))
	}

	if len(named) == 0 || sharesAddr(named, c.Servers) || sharesAddr(resolve(named), c.Servers) || c.isSameCluster(named) {
		return nil
	}
	return fmt.Errorf("%s has other %s than the default server %s, so nothing has changed; choose the cluster with --server or %s",
		c.configFile, bootstrapControllersKey, c.Servers[0], serverVariable)
}

// isSameCluster reports whether some other addresses belong to the cluster of the client's servers.
func (c *Client) isSameCluster(named []string) bool {
	ours, answered := c.identify(c.Servers)
	if !answered {
		return false
	}
	theirs, answered := c.identify(named)
	if !answered { // Behind a forwarded port, the controllers' own addresses cannot be reached.
		return sharesAddr(named, ours.controllers)
	}

	// A restored backup has the id of its original, and so have clusters from one template. Their controllers differ.
	areBothListed := len(ours.controllers) > 0 && len(theirs.controllers) > 0
	if areBothListed && !sharesAddr(ours.controllers, theirs.controllers) {
		return false
	}
	return ours.id == theirs.id
}

// clusterIdentity is what a controller says about its cluster.
type clusterIdentity struct {
	id string
	// controllers has their advertised addresses. It is empty unless the caller may alter the cluster.
	controllers []string
}

// identify returns the first answer from one of some addresses.
func (c *Client) identify(addrs []string) (_ clusterIdentity, answered bool) {
	ctx, cancel := context.WithTimeout(context.Background(), identifyTimeout)
	defer cancel()

	for identity := range peers.Staggered(ctx, &addrs, directHeadStart, c.identityAt) {
		if identity.id != "" {
			return identity, true
		}
	}
	return clusterIdentity{}, false
}

// identityAt returns the zero value if the controller does not answer.
func (c *Client) identityAt(ctx context.Context, addr string) clusterIdentity {
	if quorum, controllers, err := c.describeCluster(ctx, addr); err == nil {
		return clusterIdentity{id: quorum.Cluster, controllers: slices.Collect(maps.Values(controllers))}
	}

	// The request for the brokers needs no permission, and its response has the id too.
	resp, err := c.Request(ctx, addr, kmsg.NewPtrDescribeClusterRequest())
	if err != nil {
		return clusterIdentity{}
	}
	return clusterIdentity{id: resp.(*kmsg.DescribeClusterResponse).ClusterID}
}

// resolve returns each IP:PORT of some addresses. It leaves out those that are invalid or unknown.
func resolve(addrs []string) []string {
	ctx, cancel := context.WithTimeout(context.Background(), identifyTimeout)
	defer cancel()

	lookUp := func(addr string) (resolved []string) {
		host, port, _ := net.SplitHostPort(addr)
		ips, _ := net.DefaultResolver.LookupHost(ctx, host)
		for _, ip := range ips {
			resolved = append(resolved, net.JoinHostPort(ip, port))
		}
		return resolved
	}
	return slices.Concat(peers.All(addrs, lookUp)...)
}

func sharesAddr(some, others []string) bool {
	return slices.ContainsFunc(some, func(addr string) bool {
		return slices.ContainsFunc(others, func(other string) bool { return strings.EqualFold(addr, other) })
	})
}
