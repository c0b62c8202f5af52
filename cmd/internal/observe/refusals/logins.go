package refusals

// This file has the logins that keep failing, and those with which brokers are connected. A failed login does not say
// which broker it comes from. The health checks find that out from both lists, of all controllers together.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"yakt/controller/access"
	"yakt/httpapi/health"
	"yakt/wire"
	"yakt/wire/sasl"
)

const (
	// noBroker stands for a broker's id where there is none.
	noBroker = -1
	// fetcherPrefix begins the client id with which Apache's nodes fetch the metadata log. Their node id follows.
	fetcherPrefix = "raft-client-"
)

// loginKey has what tells the sources of failed logins apart.
type loginKey struct {
	host      string
	principal string
	// broker is the registered broker that the client id names, or noBroker.
	broker    int32
	kafkaNode bool
	tls       bool
}

// brokerLogin is the connection on which a broker sends its heartbeats.
type brokerLogin struct {
	caller wire.Caller
	// epoch is the broker epoch of those heartbeats.
	epoch int64
	// since is the time of the first heartbeat that was accepted on the connection.
	since time.Time
}

// LoginFailed counts a failed login. It is for wire.MuxConfig.OnFailedLogin.
func (r *Recorder) LoginFailed(failed wire.FailedLogin) {
	nodeID, fetches := strings.CutPrefix(failed.ClientID, fetcherPrefix)
	key := loginKey{
		host:      failed.Host,
		principal: failed.Principal,
		broker:    r.registeredBroker(nodeID),
		kafkaNode: failed.KafkaNode || fetches,
		tls:       failed.TLS,
	}
	reason := fmt.Sprintf("%.300s", failed.Err)

	r.mu.Lock()
	shouldLog := r.failedLogins.add(key, refusal{reason: reason})
	r.mu.Unlock()

	// Package wire logs each failure. This line stands out among those of clients.
	if shouldLog && key.kafkaNode {
		r.logger.Warn("broker cannot log in", "host", key.host, "principal", key.principal, "err", reason)
	}
}

// registeredBroker returns the id in a client id if a broker is registered with it, and otherwise noBroker.
func (r *Recorder) registeredBroker(clientID string) int32 {
	id, err := strconv.ParseInt(clientID, 10, 32)
	if err != nil {
		return noBroker
	}
	if _, registered := r.image().Broker(int32(id)); !registered {
		return noBroker
	}
	return int32(id)
}

// FailedLogins returns the logins that keep failing.
func (r *Recorder) FailedLogins() []health.FailedLogin {
	r.mu.Lock()
	defer r.mu.Unlock()

	var all []health.FailedLogin
	for _, s := range r.failedLogins.current() {
		facts := health.FailedLogin{
			Host:      s.key.host,
			Principal: s.key.principal,
			KafkaNode: s.key.kafkaNode,
			TLS:       s.key.tls,
			Reason:    s.latest.reason,
			Time:      s.lastAt,
		}
		if s.key.broker != noBroker {
			facts.Broker = new(s.key.broker)
		}
		all = append(all, facts)
	}
	return all
}

// recordHeartbeat remembers the connection of a heartbeat that was accepted.
func (r *Recorder) recordHeartbeat(from wire.Caller, id int32, epoch int64) {
	r.mu.Lock()
	defer r.mu.Unlock()

	login, known := r.brokerLogins[id]
	if !known {
		r.forgetUnregisteredBrokers()
	}
	sameConnection := known && login.caller.Host == from.Host && login.caller.Port == from.Port
	if !sameConnection {
		login.since = time.Now()
	}

	// Even on the same connection, the broker may have logged in again.
	login.caller = from
	login.epoch = epoch
	r.brokerLogins[id] = login
}

// forgetUnregisteredBrokers keeps brokerLogins from growing beyond the cluster. The caller holds mu.
func (r *Recorder) forgetUnregisteredBrokers() {
	img := r.image()
	maps.DeleteFunc(r.brokerLogins, func(id int32, _ brokerLogin) bool {
		_, registered := img.Broker(id)
		return !registered
	})
}

// BrokerLogins returns how each registered broker has last logged in at this node, and whether that would work again.
func (r *Recorder) BrokerLogins(ctx context.Context) map[int32]health.BrokerLogin {
	// The check of a certificate takes a while, and must not hold up heartbeats.
	r.mu.Lock()
	logins := maps.Clone(r.brokerLogins)
	r.mu.Unlock()

	all := map[int32]health.BrokerLogin{}
	for b := range r.image().Brokers() {
		login, known := logins[b.ID]
		if !known {
			continue
		}
		facts := health.BrokerLogin{Host: login.caller.Host, Principal: login.caller.Principal, Since: login.since}

		// The login of an earlier process says nothing about the credentials of the registered one.
		if login.epoch == b.Epoch {
			if err := login.caller.RecheckLogin(ctx); err != nil {
				facts.Outdated = fmt.Sprintf("%.300s", err)
				facts.UserDeleted = errors.Is(err, sasl.ErrUserDeleted)
			}
		}
		all[b.ID] = facts
	}
	return all
}

// BrokersWithoutACL returns the principals of the brokers that are only admitted because the cluster resource has no ACL.
func (r *Recorder) BrokersWithoutACL(authorizer *access.Authorizer) map[int32]string {
	img := r.image()
	for range img.MatchingACLs(int8(access.Cluster.Type), access.Cluster.Name) {
		return nil
	}

	principals := map[int32]string{}
	for id, caller := range r.BrokerCallers() {
		if !authorizer.Trusts(caller) && authorizer.Allowed(img, caller, access.ClusterAction, access.Cluster) {
			principals[id] = caller.Principal
		}
	}
	return principals
}

// BrokerCallers returns the latest login of each registered broker, as the authorizer sees it.
func (r *Recorder) BrokerCallers() map[int32]access.Caller {
	img := r.image()
	r.mu.Lock()
	defer r.mu.Unlock()

	callers := map[int32]access.Caller{}
	for id, login := range r.brokerLogins {
		if _, registered := img.Broker(id); registered {
			callers[id] = access.Caller{Principal: login.caller.Principal, Host: login.caller.Host, Internal: login.caller.Controller}
		}
	}
	return callers
}
