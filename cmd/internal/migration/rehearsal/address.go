package rehearsal

// This file checks that the brokers will reach the address that YAKt advertises. With static voters, each broker takes the
// controllers' addresses from its own file, so a wrong one in a controller's file does no harm for years. YAKt writes its
// address into the log (KIP-853). From then on the brokers send their heartbeats there, and are fenced if it leads nowhere.

import (
	"cmp"
	"context"
	"net"
	"slices"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/controller/image"
	"yakt/controller/query"
)

// addressAdvice ends a problem with the advertised address of a dedicated controller. A running broker keeps the address
// that its leader has named, and tries it once that connection ends. So a corrected file alone is not enough.
const addressAdvice = "put the address that the brokers use into controller.quorum.voters and advertised.listeners of the controller's " +
	"properties file, restart Apache's controller, and then restart each broker"

// checkLoopback refuses an address that only the controller's own machine can reach, if a broker may run on another one.
func (r *Report) checkLoopback() {
	addresses := r.unprovenAddresses()
	local := slices.IndexFunc(addresses, config.OnLoopback)
	if local < 0 {
		return
	}

	// A combined node that votes is left out: it may advertise anything to clients, and its address as a voter is checked.
	var brokers []*image.Broker
	for b := range r.image.Brokers() {
		votes := slices.ContainsFunc(r.quorum.Voters(), func(voter client.Member) bool { return voter.ID == b.ID })
		if !votes && !b.Manual() {
			brokers = append(brokers, b)
		}
	}
	if len(brokers) == 0 {
		return
	}
	remote := slices.Index(peers.All(brokers, r.countsAsRemote), true)
	if remote < 0 {
		r.addNote("The brokers will look for the controller at %s. That fails for any broker on another machine, or in a "+
			"container with a network of its own.", addresses[local])
		return
	}

	advice := addressAdvice + ". If all brokers do reach the controller over loopback, just put localhost into listeners of that file, " +
		"and pass the file with --config"
	if r.combined {
		advice = "correct -a or --advertise"
	}
	r.addProblem("the brokers would look for the controller at %s, a loopback address, but broker %d advertises another machine, "+
		"and would be cut off; %s", addresses[local], brokers[remote].ID, advice)
}

// countsAsRemote reports whether a broker's listeners lead to another machine. One on loopback proves nothing beside
// others, because a container advertises such a listener for the clients on its host.
func (r *Report) countsAsRemote(b *image.Broker) bool {
	var hosts []string
	for _, endpoint := range b.EndPoints {
		if !query.IsLoopback(endpoint.Host) {
			hosts = append(hosts, endpoint.Host)
		}
	}
	if len(hosts) == 0 || slices.ContainsFunc(hosts, config.IsThisMachine) {
		return false
	}

	// A check beforehand refuses in doubt. But while a node refuses, the cluster may have no controller, so that must
	// not rest on a broker that may be long gone, or on a failure of DNS.
	isTakingOver := r.hasUsableSettings() && r.settings.applied.TakeOver
	if !isTakingOver {
		return true
	}
	return !b.Fenced && slices.ContainsFunc(hosts, resolves)
}

// resolves reports whether a host is an IP address, or DNS has one for it.
func resolves(host string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), config.LookupTimeout)
	defer cancel()
	_, err := net.DefaultResolver.LookupHost(ctx, host)
	return err == nil
}

// checkOnlyVoter connects to the address of a single controller. No other voter uses that, so it may have been wrong all along.
func (r *Report) checkOnlyVoter(ctx context.Context) {
	voters := r.quorum.Voters()
	if len(voters) != 1 || r.combined {
		return
	}

	// The timeout is its own, since the trial migration may have used up that of ctx.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), peers.Timeout)
	defer cancel()

	for _, addr := range r.unprovenAddresses() {
		var err error
		if config.SameAddr(addr, voters[0].Address()) {
			err = tryToConnect(ctx, addr)
		} else { // The file names a new address, at which nothing needs to listen yet.
			host, _, _ := net.SplitHostPort(addr)
			_, err = net.DefaultResolver.LookupHost(ctx, host)
		}
		if err != nil {
			r.addProblem("the brokers would look for the controller at %s, which this machine cannot reach: %v; %s",
				addr, err, addressAdvice)
			return
		}
	}
}

func tryToConnect(ctx context.Context, addr string) error {
	conn, err := security.Connect(ctx, addr, nil)
	if err != nil {
		return err
	}
	return conn.Close()
}

// unprovenAddresses returns the address that Apache's controller advertises and the one that YAKt would, unless the brokers
// are known to reach them.
func (r *Report) unprovenAddresses() (addresses []string) {
	voters := r.quorum.Voters()
	if r.image == nil || r.image.NumBrokers() == 0 || r.migrated || len(voters) == 0 {
		return nil
	}
	if len(voters[0].Endpoints) > 0 && !r.combined {
		addresses = append(addresses, voters[0].Address())
	}

	if r.hasUsableSettings() {
		s := &r.settings.applied

		// With this file, Apache's controller too is only reached over loopback.
		if !r.combined && config.OnLoopback(s.Addr) {
			return nil
		}
		// A node beside combined nodes gets its address from its flags, which `yakt migrate check` does not have.
		if !r.combined || s.TakeOver {
			addresses = append(addresses, cmp.Or(s.Advertise, s.Addr))
		}
	}

	// The brokers of a dynamic quorum already take the addresses from the log.
	if stored := r.image.Voters(); stored != nil && r.image.KRaftVersion() > 0 {
		for _, voter := range stored.Voters {
			addresses = slices.DeleteFunc(addresses, func(addr string) bool { return config.SameAddr(addr, peers.AddrOf(voter)) })
		}
	}
	return slices.Compact(addresses)
}
