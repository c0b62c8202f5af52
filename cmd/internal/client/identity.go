package client

// This file finds out who answers at a broker's address. It may be another broker: two of them advertise the same
// address, a load balancer stands before several, or the address of a dead one has been given away. Taken for the
// expected broker's, its answers would let a replica lead without the records, or keep a dead broker unfenced.
//
// The proof holds for one connection only, because a load balancer may send the next one elsewhere.

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/peers"
	"yakt/controller/image"
	"yakt/records"
)

// identity says whether the other end of a connection is the expected broker.
type identity int

const (
	// unproven means that the other end cannot show who it is, or may not.
	unproven identity = iota
	// expectedBroker means that it has confirmed the ids of the cluster and the broker.
	expectedBroker
	// anotherServer means that it has shown another id.
	anotherServer
)

const (
	// apiVersionsWithIDs is the first version of ApiVersions that names the expected node (KIP-1242, Kafka 4.4).
	apiVersionsWithIDs = 5
	// denialBackoff is how long a broker that has refused to list this user's permissions is not asked for them
	// again. Each refusal is a line in the log of its authorizer.
	denialBackoff = 10 * time.Minute
)

// identify asks the other end of a connection who it is. Under SASL that works only after the login. It sends only
// requests that the other end offers, and needs no permission. An error means that the connection has failed.
func (l *BrokerClient) identify(ctx context.Context, c *connection, broker int32) (identity, error) {
	if c.offers(kmsg.ApiVersions, apiVersionsWithIDs) {
		return identifyByAPIVersions(ctx, c, l.Cluster.ClusterID(), broker)
	}
	if !c.offers(kmsg.DescribeCluster, 0) {
		return unproven, nil
	}

	// Older brokers tell anybody their cluster. They also list the caller's permissions, which avoids a request
	// that would be denied.
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = !l.denials.recent(broker)
	resp, err := c.request(ctx, req)
	if err != nil {
		return unproven, err
	}
	cluster := resp.(*kmsg.DescribeClusterResponse)

	switch {
	case cluster.ErrorCode == kerr.MismatchedEndpointType.Code: // a controller
		return anotherServer, nil
	case cluster.ErrorCode != 0:
		return unproven, nil
	case cluster.ClusterID != l.Cluster.ClusterID():
		return anotherServer, nil
	}

	permitted := cluster.ClusterAuthorizedOperations
	if req.IncludeClusterAuthorizedOperations && permitted == 0 {
		l.denials.note(broker)
	}
	mayDescribeConfigs := permitted&(1<<kmsg.ACLOperationDescribeConfigs) != 0
	if !mayDescribeConfigs || !c.offers(kmsg.DescribeConfigs, 0) {
		return unproven, nil
	}
	return identifyByConfigs(ctx, c, broker)
}

// identifyByAPIVersions names the expected node, so that any other one refuses the request.
func identifyByAPIVersions(ctx context.Context, c *connection, cluster string, broker int32) (identity, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName = peers.ClientID
	req.ClientSoftwareVersion = "1"
	req.ClusterID = &cluster
	req.NodeID = broker
	resp, err := c.request(ctx, req)
	if err != nil {
		return unproven, err
	}

	switch resp.(*kmsg.ApiVersionsResponse).ErrorCode {
	case 0:
		return expectedBroker, nil
	case kerr.RebootstrapRequired.Code:
		return anotherServer, nil
	}
	return unproven, nil
}

// identifyByConfigs asks for a config of the expected broker. A broker describes only its own configs.
func identifyByConfigs(ctx context.Context, c *connection, broker int32) (identity, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		ResourceName: strconv.Itoa(int(broker)),
		ConfigNames:  []string{"node.id"},
	}}
	resp, err := c.request(ctx, req)
	if err != nil {
		return unproven, err
	}

	for _, resource := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		switch resource.ErrorCode {
		case 0:
			return expectedBroker, nil
		case kerr.InvalidRequest.Code:
			return anotherServer, nil
		}
	}
	return unproven, nil
}

// denials remembers when each broker has last refused to list this user's permissions. Any goroutine may use it.
type denials struct {
	mu     sync.Mutex
	latest map[int32]time.Time
}

func (d *denials) note(broker int32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.latest == nil {
		d.latest = map[int32]time.Time{}
	}
	d.latest[broker] = time.Now()
}

func (d *denials) recent(broker int32) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	at, denied := d.latest[broker]
	return denied && time.Since(at) < denialBackoff
}

// wrongBrokerError is the reason why an answer at one of a broker's addresses does not count.
type wrongBrokerError struct{ text string }

func (e wrongBrokerError) Error() string { return e.text }

// checkIdentity returns a wrongBrokerError unless an answer at an address counts as that of its broker. Without proof
// either way it does, as long as no other broker has registered the address: brokers before Kafka 4.4 may be unable
// to give that proof.
func checkIdentity(who identity, at address) error {
	const remedy = "give each broker its own address in advertised.listeners, or name another listener in " +
		config.SizesListenerKey

	switch {
	case who == anotherServer:
		return wrongBrokerError{fmt.Sprintf("another broker answers at %s, the address of its listener %s; %s",
			at.hostPort(), at.Name, remedy)}
	case who == unproven && at.shared():
		return wrongBrokerError{fmt.Sprintf("another broker may answer at %s, since broker %d advertises that address too; %s",
			at.hostPort(), at.sharedWith[0], remedy)}
	}
	return nil
}

// address is where a broker says that one of its listeners is.
type address struct {
	records.Endpoint
	// sharedWith lists the other brokers that may answer there, because they have registered the same host and port.
	sharedWith []int32
}

func (a address) hostPort() string { return peers.Addr(a.Host, a.Port) }

func (a address) shared() bool { return len(a.sharedWith) > 0 }

// addressesOf returns up to maxListeners of a broker's wanted listeners. Those that it has to itself come first.
func addressesOf(img *image.Image, b *image.Broker, wanted func(records.Endpoint) bool) []address {
	var own, shared []address
	for _, e := range b.EndPoints {
		if !wanted(e) || len(own)+len(shared) == maxListeners {
			continue
		}

		at := address{Endpoint: e}
		for other := range img.Brokers() {
			if other.ID != b.ID && advertises(other, e) && !hasReplaced(b, other) {
				at.sharedWith = append(at.sharedWith, other.ID)
			}
		}

		if at.shared() {
			shared = append(shared, at)
		} else {
			own = append(own, at)
		}
	}
	return slices.Concat(own, shared)
}

// advertises reports whether a broker has a listener with the host and port of e.
func advertises(b *image.Broker, e records.Endpoint) bool {
	return slices.ContainsFunc(b.EndPoints, func(own records.Endpoint) bool {
		return own.Port == e.Port && strings.EqualFold(own.Host, e.Host)
	})
}

// hasReplaced reports whether a running broker has taken over all addresses of a fenced one, as a new machine does
// under a new id. The old registration stays until its replicas are repaired, and the repair must ask the new broker.
func hasReplaced(b, old *image.Broker) bool {
	if b.Fenced || !old.Fenced {
		return false
	}
	for _, e := range old.EndPoints {
		if !advertises(b, e) {
			return false
		}
	}
	return true
}
