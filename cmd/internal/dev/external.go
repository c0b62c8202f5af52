package dev

// This file has the brokers' external listener, for clients in a container, on another machine or behind a proxy. No node
// connects to it, so a fault on the way to it affects only those clients.

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"yakt/cmd/internal/config"
)

const externalListener = "EXTERNAL"

// hostName matches the names that both Kafka and a certificate accept.
var hostName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w-]{1,63}(\.[\w-]{1,63})*$`) })

// checkAdvertisedHost refuses a host to which no client could connect.
func checkAdvertisedHost(host string) error {
	ip, err := netip.ParseAddr(host)
	switch {
	case err == nil && ip.IsUnspecified():
		return fmt.Errorf("a client cannot connect to %s", host)
	case err == nil && ip.Zone() == "", len(host) < 256 && hostName().MatchString(host):
		return nil
	}
	return fmt.Errorf("%.60q is neither a host name nor an IP address", host)
}

// ExternalAddrs returns the addresses on which the external listeners listen, in the order of the brokers' ids.
func (bs *Brokers) ExternalAddrs() []string { return bs.external.bound }

// externalAddrs has two addresses of the external listener for each broker, in the order of their ids. It is empty without one.
type externalAddrs struct {
	bound, advertised []string
	// hosts are those in advertised, each once.
	hosts []string
}

// Advertise sets the addresses that the clients of the external listeners get, in the order of the brokers' ids. With an
// external listener, it must be called before Start.
func (bs *Brokers) Advertise(addrs []string) error {
	if len(addrs) != len(bs.external.bound) {
		return fmt.Errorf("%d addresses cannot be advertised for %d external listeners", len(addrs), len(bs.external.bound))
	}
	hosts := map[string]bool{}
	for i, addr := range addrs {
		host, _, err := config.SplitAddr(addr)
		if err == nil {
			err = checkAdvertisedHost(host)
		}
		if err == nil && slices.Contains(addrs[:i], addr) {
			err = errors.New("another broker has that address; give each its own")
		}
		if err != nil {
			return fmt.Errorf("broker %d cannot advertise %.80q: %w", bs.brokers[i].id, addr, err)
		}
		hosts[host] = true
	}
	bs.external.advertised, bs.external.hosts = addrs, slices.Sorted(maps.Keys(hosts))
	return nil
}

// listenerProperties returns the properties that define a broker's listeners, and secure them.
func (bs *Brokers) listenerProperties(b *broker) map[string]string {
	security := bs.options.Security
	protocol := security.protocol()
	properties := security.brokerProperties(bs.options.plainUsers())
	maps.Copy(properties, bs.stores)

	names := []string{protocol, controllerListener}
	bound := protocol + "://" + b.addr
	if bs.options.Listen.IsValid() {
		index := b.id - firstBrokerID
		names = append(names, externalListener)
		properties["advertised.listeners"] = bound + "," + externalListener + "://" + bs.external.advertised[index]
		bound += "," + externalListener + "://" + bs.external.bound[index]
		// The nodes' account is of no use from outside.
		maps.Copy(properties, security.listenerProperties(externalListener, User{}, bs.options.plainUsers()))
	}

	properties["listeners"] = bound
	properties["inter.broker.listener.name"] = protocol
	properties["listener.security.protocol.map"] = strings.Join(names, ":"+protocol+",") + ":" + protocol
	return properties
}

// Advertised is the value of --advertise. The zero value stands for the addresses on which the brokers listen.
type Advertised struct {
	host string
	// firstPort is that of the first broker, and the others follow. With 0, each advertises the port on which it listens.
	firstPort int
}

// ParseAdvertised reads HOST or HOST:PORT.
func ParseAdvertised(text string) (Advertised, error) {
	if _, _, err := net.SplitHostPort(text); err != nil {
		host := strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")
		return Advertised{host: host}, checkAdvertisedHost(host)
	}
	host, port, err := config.SplitAddr(text)
	if err != nil {
		return Advertised{}, err
	}
	return Advertised{host: host, firstPort: int(port)}, checkAdvertisedHost(host)
}

// HasPort reports whether the value names the ports too.
func (a Advertised) HasPort() bool { return a.firstPort != 0 }

// addrsFor returns the advertised form of each address on which a broker listens.
func (a Advertised) addrsFor(bound []string) (addrs []string) {
	for i, addr := range bound {
		host, port, _ := net.SplitHostPort(addr)
		if a.host != "" {
			host = a.host
		}
		if a.HasPort() {
			port = strconv.Itoa(a.firstPort + i)
		}
		addrs = append(addrs, net.JoinHostPort(host, port))
	}
	return addrs
}
