package rig

// This file lets the test process itself talk to containers and pods.

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"yakt/integration/harness"
)

// clusterDNS is the address of the DNS server of Kubernetes; see kubernetes.sh.
var clusterDNS = netip.MustParseAddrPort("10.77.0.1:53")

// Dial connects from inside the rig. It fits http.Transport and kgo.Dialer. The host is an address, localhost for a port
// that Docker publishes, or the full name of a Service or a pod, such as NAME.NAMESPACE.svc.cluster.local.
func (r *Rig) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	ip, err := r.resolve(ctx, host)
	if err != nil {
		return nil, err
	}
	target, err := netip.ParseAddrPort(net.JoinHostPort(ip.String(), port))
	if err != nil {
		return nil, err
	}
	return r.dialAddress(ctx, network, target)
}

// resolve looks up a host without the machine's DNS server.
func (r *Rig) resolve(ctx context.Context, host string) (netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip, nil
	}
	if host == "localhost" {
		return netip.MustParseAddr("127.0.0.1"), nil
	}

	// Pods leave out this domain, which their resolv.conf adds.
	if strings.HasSuffix(host, ".svc") {
		host += ".cluster.local"
	}
	resolver := net.Resolver{
		PreferGo: true,
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return r.dialAddress(ctx, network, clusterDNS)
		},
	}
	found, err := resolver.LookupNetIP(ctx, "ip4", strings.TrimSuffix(host, ".")+".")
	if err != nil {
		return netip.Addr{}, err
	}
	return found[0].Unmap(), nil
}

func (r *Rig) dialAddress(ctx context.Context, network string, target netip.AddrPort) (net.Conn, error) {
	pid, err := os.ReadFile(filepath.Join(r.state, "hub.pid"))
	if err != nil {
		return nil, fmt.Errorf("the rig does not run: %w", err)
	}

	var conn net.Conn
	err = harness.InNetworkNamespace(filepath.Join("/proc", strings.TrimSpace(string(pid)), "ns/net"), func() error {
		var err error
		conn, err = new(net.Dialer).DialContext(ctx, network, target.String())
		return err
	})
	return conn, err
}
