package brokerclient

// This file finds out who answers at a broker's address. It may be another broker: two of them advertise the same
// address, a load balancer stands before several, or the address of a dead one has been given away. Taken for the
// expected broker's, its answers would let a replica lead without the records, or keep a dead broker unfenced.
//
// The proof holds for one connection only, because a load balancer may send the next one elsewhere. These checks find
// mistakes in the network; only TLS keeps out an impostor.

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
	"yakt/cmd/internal/connect/peers"
	"yakt/controller/image"
	"yakt/records"
)

// identity says whether the other end of a connection is the expected broker.
type identity int

const (
	// unproven means that the other end cannot show who it is, or that this user is not permitted to ask.
	unproven identity = iota
	// expectedBroker means that the other end has confirmed the ids of the cluster and the broker.
	expectedBroker
	// anotherServer means that the other end is a controller, another broker, or part of another cluster.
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
func (bc *Client) identify(ctx context.Context, c *connection, broker int32) (identity, error) {
	if c.offers(kmsg.ApiVersions, apiVersionsWithIDs) {
		return identifyByAPIVersions(ctx, c, bc.Cluster.ClusterID(), broker)
	}
	if c.offers(kmsg.DescribeCluster, anyVersion) {
		return bc.identifyOlderBroker(ctx, c, broker)
	}
	return unproven, nil
}

// identifyOlderBroker identifies a server before Kafka 4.4 in two steps. DescribeCluster tells anybody the cluster id.
// DescribeConfigs then shows the broker id, but needs a permission.
func (bc *Client) identifyOlderBroker(ctx context.Context, c *connection, broker int32) (identity, error) {
	// The response can also list this user's permissions, which avoids a DescribeConfigs that would be denied.
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = !bc.denials.recent(broker)
	resp, err := c.request(ctx, req)
	if err != nil {
		return unproven, err
	}
	cluster := resp.(*kmsg.DescribeClusterResponse)

	switch {
	case cluster.ErrorCode == kerr.MismatchedEndpointType.Code:
		return anotherServer, nil // Only a controller refuses to list brokers in this way.
	case cluster.ErrorCode != 0:
		return unproven, nil
	case cluster.ClusterID != bc.Cluster.ClusterID():
		return anotherServer, nil
	}

	// The permissions are a set with one bit for each operation. A broker that refuses to list them sends none.
	permitted := cluster.ClusterAuthorizedOperations
	if req.IncludeClusterAuthorizedOperations && permitted == 0 {
		bc.denials.observe(broker)
	}
	mayDescribeConfigs := permitted&(1<<kmsg.ACLOperationDescribeConfigs) != 0
	if !mayDescribeConfigs || !c.offers(kmsg.DescribeConfigs, anyVersion) {
		return unproven, nil
	}
	return identifyByConfigs(ctx, c, broker)
}

// identifyByAPIVersions sends ApiVersions with the ids of the expected broker. Any other node refuses that request
// with REBOOTSTRAP_REQUIRED.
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

// identifyByConfigs asks for a config of the expected broker. A broker describes only its own configs, so
// any other one answers INVALID_REQUEST.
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
	mu sync.Mutex
	// latest has the time of the last refusal, by broker id. It is nil until the first one.
	latest map[int32]time.Time
}

// observe records that a broker has refused just now.
func (d *denials) observe(broker int32) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.latest == nil {
		d.latest = map[int32]time.Time{}
	}
	d.latest[broker] = time.Now()
}

// recent reports whether a broker has refused within denialBackoff.
func (d *denials) recent(broker int32) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	at, denied := d.latest[broker]
	return denied && time.Since(at) < denialBackoff
}

// wrongBrokerError is the reason why an answer at one of a broker's addresses does not count.
type wrongBrokerError struct{ text string }

func (e wrongBrokerError) Error() string { return e.text }

// checkIdentity returns a wrongBrokerError if an answer at an address must not count as that of the expected broker.
// An answer without proof counts as long as no other broker has registered the address. Demanding proof would shut
// out brokers before Kafka 4.4, which may be unable to give it.
func checkIdentity(who identity, at address) error {
	const remedy = "give each broker its own address in advertised.listeners, or name another listener in " +
		config.BrokerClientListenerKey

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

// shared reports whether another broker may answer at the address.
func (a address) shared() bool { return len(a.sharedWith) > 0 }

// addressesOf returns the addresses of those listeners of a broker that wanted accepts, at most maxListeners. The ones
// that it shares with no other broker come first, because an answer there counts even without proof.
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

// OwnListeners returns the listeners of a broker at whose address no other broker may answer.
func OwnListeners(img *image.Image, b *image.Broker) []records.Endpoint {
	var own []records.Endpoint
	for _, at := range addressesOf(img, b, anyListener) {
		if !at.shared() {
			own = append(own, at.Endpoint)
		}
	}
	return own
}

func anyListener(records.Endpoint) bool { return true }

// advertises reports whether a broker has a listener with the host and port of e.
func advertises(b *image.Broker, e records.Endpoint) bool {
	return slices.ContainsFunc(b.EndPoints, func(own records.Endpoint) bool {
		return own.Port == e.Port && strings.EqualFold(own.Host, e.Host)
	})
}

// hasReplaced reports whether b runs and has taken over all addresses of the fenced broker old, as a new machine does
// under a new id. Those addresses do not count as shared. Otherwise the repair of old's replicas could not ask b, since
// the old registration stays until that repair is done.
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
