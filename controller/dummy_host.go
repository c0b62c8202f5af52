package controller

// This file hosts the brokers of --dummy-brokers. They are registered without a process, at the addresses of the running
// controllers, which answer clients in their place (dummy_clients.go). It also lets dummies catch up, with --dummy-catch-up.
// Package dummies says how they are recognized.

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/membership"
	"yakt/controller/internal/rules/dummies"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records"
	"yakt/records/sleep"
)

const (
	// firstDummyID is the lowest id that a hosted dummy gets.
	firstDummyID = 101
	// dummyPollInterval is how often AwaitDummyBrokers looks at the image. A test waits for it at each start.
	dummyPollInterval = time.Millisecond
	// dummyFetchDelay delays the error for a Fetch. Some consumers and followers send the next one at once, for ever.
	dummyFetchDelay = 200 * time.Millisecond
)

// DummyHostFeature is the name of a feature for the registration of a node that sets Config.CallController. Only such a
// standby is given dummies.
const DummyHostFeature = dummies.HostFeature

// dummyHost registers the dummies while this node is the active controller.
type dummyHost struct {
	// count is Config.DummyBrokers, and catchUp is Config.DummyCatchUp.
	count   int
	catchUp *time.Duration
	// self is this node's registration, or nil.
	self   *kmsg.ControllerRegistrationRequest
	quorum *membership.Quorum
	// placedIn is the latest term whose first registration of the dummies has ended.
	placedIn atomic.Int32
	// explained has the API keys whose refusal by a dummy is in the log.
	explained sync.Map
}

// hostDummies is the name of the operation that registers dummies.
const hostDummies = "HostDummies"

// register queues the registration of the dummies that are missing, or at a wrong address. A new active controller
// calls it before it takes requests, so that none of those sees the cluster without them.
func (h *dummyHost) register(w *writer.Writer) {
	term := w.Term()
	if len(h.registrations(w.Head(), 0)) == 0 {
		h.placedIn.Store(term)
		return
	}

	w.Schedule(&writer.Operation{
		Name: hostDummies,
		Plan: func(v *plan.View) plan.Result { return plan.Result{Records: h.registrations(v.Image, v.NextOffset)} },
		Done: func(writer.Outcome) { h.placedIn.Store(max(term, h.placedIn.Load())) },
	})
}

// moveTask returns the periodic task that moves dummies when standbys come and go.
func (h *dummyHost) moveTask(w *writer.Writer) *periodicTask {
	return &periodicTask{
		name:     hostDummies,
		interval: tickInterval,
		ready:    func(time.Time) bool { return len(h.moves(w.Head())) > 0 },
		plan:     func(v *plan.View) plan.Result { return plan.Result{Records: h.moves(v.Image)} },
	}
}

// registrations returns the records after which an image has enough hosted dummies, all at running controllers. epoch is
// the broker epoch for the new ones, which begin at this node.
func (h *dummyHost) registrations(img *image.Image, epoch int64) []records.Record {
	if h.self == nil {
		return nil // This node knows no address of its own.
	}
	recs := h.moves(img)
	if _, hasReal := dummies.FirstReal(img); hasReal {
		return recs // Its clients would be sent to brokers that cannot serve them.
	}

	missing := h.count
	for b := range img.Brokers() {
		if dummies.IsHosted(b) {
			missing--
		}
	}
	here := dummyEndpoints(h.ownAddress())
	features := append(records.SupportedFeatures(), records.FeatureRange{Name: dummies.HostedFeature, Max: 1})
	for id := int32(firstDummyID); missing > 0; id++ {
		// An id with replicas belongs to a broker that was unregistered. A dummy must not lead in its place.
		_, registered := img.Broker(id)
		replicas, _ := img.NumReplicas(id)
		if registered || replicas > 0 || h.quorum.IsController(id) {
			continue
		}
		recs = append(recs, &records.RegisterBroker{BrokerID: id, BrokerEpoch: epoch, EndPoints: here, Features: features})
		missing--
	}
	return recs
}

// moves returns the records that spread the hosted dummies over the running controllers.
func (h *dummyHost) moves(img *image.Image) (recs []records.Record) {
	if h.self == nil {
		return nil
	}

	// Clients see only the unfenced dummies, so those are spread by themselves.
	for _, fenced := range []bool{false, true} {
		var brokers []*image.Broker
		var present []dummies.Address
		for b := range img.Brokers() {
			if dummies.IsHosted(b) && b.Fenced == fenced && len(b.EndPoints) > 0 {
				brokers = append(brokers, b)
				e := b.EndPoints[0]
				present = append(present, dummies.Address{Host: e.Host, Port: e.Port, SecurityProtocol: e.SecurityProtocol})
			}
		}
		if len(brokers) == 0 {
			continue
		}

		// A dummy that moves keeps its epoch and its state, so its partitions stay as they were.
		next := dummies.Spread(present, h.ownAddress(), h.standbyAddresses(img))
		for i, b := range brokers {
			if next[i] != present[i] {
				recs = append(recs, &records.RegisterBroker{
					BrokerID: b.ID, BrokerEpoch: b.Epoch, EndPoints: dummyEndpoints(next[i]), Features: b.Features,
					Fenced: b.Fenced, InControlledShutdown: b.InControlledShutdown, LogDirs: b.LogDirs,
				})
			}
		}
	}
	return recs
}

// dummyEndpoints returns the endpoints of a dummy at an address.
func dummyEndpoints(at dummies.Address) []records.Endpoint {
	name := plan.SecurityProtocols[at.SecurityProtocol]
	return []records.Endpoint{{Name: name, Host: at.Host, Port: at.Port, SecurityProtocol: at.SecurityProtocol}}
}

func (h *dummyHost) ownAddress() dummies.Address {
	own := h.self.Listeners[0]
	return dummies.Address{Host: own.Host, Port: own.Port, SecurityProtocol: own.SecurityProtocol}
}

// standbyAddresses returns the running standbys that would forward their clients' changes to this node. At any other, a
// client would get NOT_CONTROLLER.
func (h *dummyHost) standbyAddresses(img *image.Image) (addresses []dummies.Address) {
	if !dummies.IsTestCluster(img) || !dummies.CanHost(img, h.self.ControllerID) {
		return nil
	}
	protocol := h.ownAddress().SecurityProtocol // The first listeners of all controllers belong together.
	for _, voter := range h.quorum.RespondingStandbys() {
		if dummies.CanHost(img, voter.ID) && len(voter.Endpoints) > 0 {
			first := voter.Endpoints[0]
			addresses = append(addresses, dummies.Address{Host: first.Host, Port: first.Port, SecurityProtocol: protocol})
		}
	}
	return addresses
}

// catchUpTask returns the periodic task in which dummies join the ISRs, through the same plan as real followers.
func (h *dummyHost) catchUpTask(published func() *image.Image) *periodicTask {
	catchUp := dummies.CatchUp{Delay: *h.catchUp}
	var requests []*kmsg.AlterPartitionRequest
	return &periodicTask{
		name:     "CatchUpDummies",
		interval: tickInterval,
		ready: func(now time.Time) bool {
			requests = catchUp.Due(published(), now)
			return len(requests) > 0
		},
		plan: func(v *plan.View) plan.Result { return planCatchUp(v, requests) },
	}
}

// planCatchUp plans the AlterPartition requests of dummy leaders. No two of them may name the same partition.
func planCatchUp(v *plan.View, requests []*kmsg.AlterPartitionRequest) (result plan.Result) {
	// A dummy in the ISR ends a reassignment, and the broker that it replaces then deletes the only real copy. A fenced
	// broker has such copies too. The check is part of the plan, so no registration can come between it and the records.
	if _, hasReal := dummies.FirstReal(v.Image); hasReal {
		return plan.Result{}
	}

	for _, req := range requests {
		result.Records = append(result.Records, plan.AlterPartition(v, req).Records...)
	}
	return result
}

// AwaitDummyBrokers returns once this node has replayed the log and, if it leads, clients can see the brokers of
// Config.DummyBrokers. It fails for a cluster that has a real broker, and if ctx ends.
func (c *Controller) AwaitDummyBrokers(ctx context.Context) error {
	poll := time.NewTicker(dummyPollInterval)
	defer poll.Stop()

	for {
		// The image is loaded second, so that it has all that was replayed.
		replayed := c.log.Replayed()
		img := c.Image()

		if b, hasReal := dummies.FirstReal(img); hasReal && replayed {
			return fmt.Errorf("this cluster has the real broker %d, and dummy (simulated) brokers are only for tests; "+
				"remove --dummy-brokers", b.ID)
		}
		leader, _ := c.Leader()
		anotherLeads := leader >= 0 && leader != c.nodeID
		if replayed && (anotherLeads || c.Active() && len(c.dummyHost.registrations(img, 0)) == 0) {
			return nil
		}

		select {
		case <-poll.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// HostsDummyBrokers reports whether the cluster has brokers that Config.DummyBrokers has registered, at any time.
func (c *Controller) HostsDummyBrokers() bool {
	return slices.ContainsFunc(slices.Collect(c.Image().Brokers()), dummies.IsHosted)
}

// beginFetchFromDummy returns the function that answers a Fetch for partitions which a dummy at this address leads. For any
// other request it returns nil.
func (c *Controller) beginFetchFromDummy(ctx context.Context, from access.Caller, req kmsg.Request) finishFunc {
	fetch, isFetch := req.(*kmsg.FetchRequest)
	if !isFetch || len(fetch.Topics) == 0 || fetch.Topics[0].TopicID == records.MetadataTopicID {
		return nil
	}
	resp, forDummy := c.askerOf(from).AnswerFetch(fetch)
	if !forDummy {
		return nil
	}

	return func() (answer, error) {
		sleep.For(ctx, dummyFetchDelay)
		return answer{response: resp}, nil
	}
}

// explainRefusalByDummy logs the first refusal of each kind of request that needs a real broker. Most clients drop the text of
// the response, and show only "Policy violation". Package yakttest recognizes the line by its beginning.
func (c *Controller) explainRefusalByDummy(from access.Caller, key int16) {
	if _, logged := c.dummyHost.explained.LoadOrStore(key, true); logged {
		return
	}
	c.logger.Warn("a dummy broker has refused a request with POLICY_VIOLATION, because it stores no messages and runs no groups or transactions",
		"request", kmsg.NameForKey(key), "host", from.Host, "advice", "use real brokers to produce or consume, with `yakt dev` or the option RealBrokers of yakttest")
}

// placeFor returns this node as a caller sees it.
func (c *Controller) placeFor(from access.Caller) dummies.Place {
	return dummies.Place{Endpoints: c.ownEndpoints, Client: from.Host}
}
