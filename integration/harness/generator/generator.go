// Package generator makes random requests that get past the first checks of their plans, and so
// write records.
//
// A request starts with random fields (fields.go). Mostly it is then turned into one that fits the
// cluster (plausible.go, configs.go). At last it may get repeated entries and odd values (oddities.go).
// routine.go has requests that are valid from the start.
package generator

import (
	"math/rand/v2"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

const (
	// TokenKey is the delegation.token.secret.key that the cluster should have.
	TokenKey = "key"
	// ControllerID is the node.id that the cluster's controller should have.
	ControllerID = 9
	// numBrokers is the number of brokers. Their ids start at 1.
	numBrokers = 5
)

// API is a kind of request, with the versions that the cluster serves.
type API struct{ Key, MinVersion, MaxVersion int16 }

// Cluster is the cluster that gets the requests.
type Cluster struct {
	ID   string
	APIs []API
	// Image returns the metadata after all requests so far.
	Image func() *image.Image
}

// Generator makes the requests for one cluster.
type Generator struct {
	random  *rand.Rand
	cluster Cluster

	// favorites get half of the requests. Some states need several requests of one API in a row.
	favorites []API
	// severalDisks gives each broker two log directories, so that new replicas have none at first.
	severalDisks bool
	// image is the metadata that the current request refers to.
	image *image.Image
	// broker is the sender of the current request, if that is one of a broker.
	broker int32
}

// New returns a generator. The same seed and the same metadata give the same requests.
func New(seed uint64, cluster Cluster) *Generator {
	g := &Generator{random: rand.New(rand.NewPCG(seed, 1)), cluster: cluster}
	g.severalDisks = g.oneIn(2)
	for range 3 {
		g.favorites = append(g.favorites, pick(g, cluster.APIs...))
	}
	return g
}

// Populate sends the requests that give an empty cluster its brokers and topics.
func (g *Generator) Populate(send func(kmsg.Request)) {
	for id := range int32(numBrokers) {
		g.broker = id + 1
		g.image = g.cluster.Image()
		registration := kmsg.NewPtrBrokerRegistrationRequest()
		g.register(registration)
		registration.Version = 3
		send(registration)

		heartbeat := kmsg.NewPtrBrokerHeartbeatRequest()
		heartbeat.BrokerID = g.broker
		g.image = g.cluster.Image()
		heartbeat.BrokerEpoch = g.epochOf(g.broker)
		heartbeat.CurrentMetadataOffset = g.image.EndOffset() - 1
		send(heartbeat)
	}

	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version = 7
	for _, name := range []string{"orders", "stock"} {
		create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 2, ReplicationFactor: 3})
	}
	send(create)
}

// Request returns the next request.
func (g *Generator) Request() kmsg.Request {
	api := pick(g, g.cluster.APIs...)
	if g.oneIn(2) {
		api = pick(g, g.favorites...)
	}
	g.image = g.cluster.Image()
	g.broker = g.brokerID()

	req := kmsg.RequestForKey(api.Key)
	fields := reflect.ValueOf(req).Elem()
	g.fill(fields, "")
	if !g.oneIn(5) {
		g.makePlausible(req)
	}
	for g.oneIn(3) {
		g.addOddity(fields)
	}
	req.SetVersion(int16(g.between(int(api.MinVersion), int(api.MaxVersion))))
	return req
}

// oneIn returns true with a probability of 1/n.
func (g *Generator) oneIn(n int) bool { return g.random.IntN(n) == 0 }

// between returns a number from least to most.
func (g *Generator) between(least, most int) int { return least + g.random.IntN(most-least+1) }

// pick returns one of the choices.
func pick[T any](g *Generator, choices ...T) T { return choices[g.random.IntN(len(choices))] }

// several returns one to three results of a function.
func several[T any](g *Generator, next func() T) []T {
	var all []T
	for range pick(g, 1, 1, 2, 3) {
		all = append(all, next())
	}
	return all
}
