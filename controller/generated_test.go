package controller

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/records"
)

var generateFlag = flag.Duration("generate", time.Second, "length of TestGeneratedRequests")

// requestsPerCluster limits the requests before a worker starts again with a new cluster.
const requestsPerCluster = 2000

// TestGeneratedRequests sends random requests of all APIs and versions from several callers through
// decoder, authorizer, plan and query. Nothing may panic, and no caller may write a record without
// a right to it. The seed is in the message of a failure.
func TestGeneratedRequests(t *testing.T) {
	var done atomic.Int64
	stop := time.Now().Add(*generateFlag)
	var workers sync.WaitGroup
	var wrote sync.Map // names of the APIs that wrote records
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for time.Now().Before(stop) && !t.Failed() {
				g := newGenerated(t, rand.Uint64())
				g.wrote = &wrote
				g.run()
				done.Add(requestsPerCluster)
			}
		})
	}
	workers.Wait()
	t.Logf("%d requests", done.Load())
	if *generateFlag < 10*time.Second {
		return // too few requests for the rest
	}
	for _, row := range apis {
		if _, ok := wrote.Load(row.key); !ok && row.plan != nil {
			t.Errorf("no %s request wrote a record; improve the generator", kmsg.NameForKey(row.key))
		}
	}
}

// generated is a cluster that gets random requests.
type generated struct {
	testing.TB
	seed   uint64
	c      *Controller
	random generator
	rows   []*api
	wrote  *sync.Map
}

// instantLog commits each batch at the next step of its writer.
type instantLog struct{ w *writer.Writer }

func (l instantLog) Append(b records.Batch, _ []byte, done func(error)) {
	l.w.Post(func() {
		l.w.Apply([]records.Batch{b})
		done(nil)
	})
}

func (l instantLog) Barrier(done func(error)) { l.w.Post(func() { done(nil) }) }
func (l instantLog) Verify(done func(error))  { l.Barrier(done) }
func (l instantLog) Leading() (int32, bool)   { return 1, true }

// callers have the rights of generatedACLs.
var callers = []access.Caller{
	{Principal: "User:admin", Host: "192.0.2.1"},
	{Principal: "User:alice", Host: "192.0.2.1"},
	{Principal: "User:alice", Host: "192.0.2.2"},
	{Principal: "User:bob", Host: "2001:db8::1"},
}

// generatedACLs returns some ACLs: alice creates and alters topics, but only from one host, and bob
// is a broker.
func generatedACLs() (all []records.Record) {
	const literal, prefixed, denied, allowed = 3, 4, 2, 3
	add := func(on access.Resource, pattern int8, principal, host string, op access.Operation, permission int8) {
		all = append(all, &records.AccessControlEntry{
			ID:           records.UUID{1, byte(len(all))},
			ResourceType: int8(on.Type), ResourceName: on.Name, PatternType: pattern,
			Principal: principal, Host: host, Operation: int8(op), PermissionType: permission,
		})
	}
	add(access.Topic("new"), prefixed, "User:alice", "192.0.2.1", access.Create, allowed)
	add(access.Topic("*"), literal, "User:alice", "*", access.Alter, allowed)
	add(access.Topic("stock"), literal, "User:alice", "*", access.All, denied)
	add(access.Topic("new"), prefixed, "User:alice", "*", access.Delete, allowed)
	add(access.Topic("orders"), literal, "User:*", "*", access.AlterConfigs, allowed)
	add(access.Cluster, literal, "User:bob", "*", access.ClusterAction, allowed)
	return all
}

func newGenerated(t testing.TB, seed uint64) *generated {
	cfg := testConfig()
	random := rand.New(rand.NewPCG(seed, 0))
	cfg.Rand = random
	var err error
	cfg.Settings.Authorizer, err = access.New("User:admin", "")
	if err != nil {
		t.Fatal(err)
	}
	cfg.Settings.MetadataVersion = records.LatestMetadataVersion // it has the most APIs
	cfg.Settings.ControllerIDs = func(id int32) bool { return id == generatedController }
	cfg.Settings.TokenKey, cfg.Settings.TokenMaxLifetime, cfg.Settings.TokenExpiry = tokenKey, time.Hour, time.Minute
	cfg.Clock = func() time.Time { return time.UnixMilli(1_700_000_000_000) }
	c := New(cfg)
	g := &generated{TB: t, seed: seed, c: c, random: generator{Rand: random}}
	c.writer.Attach(instantLog{c.writer})
	opening := func() []records.ControlRecord { return []records.ControlRecord{&records.LeaderChange{LeaderID: 1}} }
	c.writer.Activate(1, opening, func(error) {})
	for c.Step() {
	}
	for _, row := range apis {
		if row.plan != nil || row.query != nil {
			g.rows = append(g.rows, row)
		}
	}
	g.do(&writer.Operation{Name: "ACLs", Plan: func(*plan.View) plan.Result { return plan.Result{Records: generatedACLs()} }})
	for g.random.broker = 1; g.random.broker <= 3; g.random.broker++ {
		g.random.image = g.c.Image()
		registration := kmsg.NewPtrBrokerRegistrationRequest()
		g.random.register(registration)
		g.send(callers[0], registration)
		heartbeat := kmsg.NewPtrBrokerHeartbeatRequest()
		heartbeat.BrokerID, heartbeat.BrokerEpoch = g.random.broker, g.random.image.EndOffset()
		heartbeat.CurrentMetadataOffset = heartbeat.BrokerEpoch
		g.send(callers[0], heartbeat)
	}
	topics := createTopics("orders", "stock")
	for i := range topics.Topics {
		topics.Topics[i].ReplicationFactor = 3
	}
	g.send(callers[0], topics)
	return g
}

// run sends requestsPerCluster random requests.
func (g *generated) run() {
	var last string
	defer func() {
		if p := recover(); p != nil {
			g.Errorf("seed %d: %s: %v", g.seed, last, p)
			panic(p)
		}
	}()
	for range requestsPerCluster {
		g.random.image = g.c.Image()
		row := g.rows[g.random.IntN(len(g.rows))]
		version, body := g.random.request(row)
		req := kmsg.RequestForKey(row.key)
		req.SetVersion(version)
		last = fmt.Sprintf("%s v%d %x", kmsg.NameForKey(row.key), version, body)
		if req.ReadFrom(body) == nil {
			g.send(callers[g.random.IntN(len(callers))], req)
		}
	}
}

// send handles a request as Controller.begin and the writer do, but on one goroutine.
func (g *generated) send(from access.Caller, req kmsg.Request) {
	row, img, authorizer := apis[req.Key()], g.c.Image(), g.c.settings.Authorizer
	if row.permission != 0 && !authorizer.Allowed(img, from, row.permission, access.Cluster) {
		row.refuse(req, errNotController).AppendTo(nil)
		return
	}
	if row.query != nil {
		q := &query.Context{Caller: from, Authorizer: authorizer, Image: img, NodeID: 1, TokenKey: tokenKey}
		row.query(q, req).AppendTo(nil)
		return
	}
	g.c.writer.IndexToken(from, req)
	op := &writer.Operation{Caller: from, Request: req}
	op.Plan = g.checked(op, func(v *plan.View) plan.Result { return row.plan(v, req) })
	g.do(op).Response.AppendTo(nil)
}

// do runs all steps of an operation.
func (g *generated) do(op *writer.Operation) (ended writer.Outcome) {
	op.Done = func(o writer.Outcome) { ended = o }
	g.c.writer.Submit(op)
	for g.c.Step() {
	}
	return ended
}

// checked returns a plan that also checks the records of each step.
func (g *generated) checked(op *writer.Operation, step func(*plan.View) plan.Result) func(*plan.View) plan.Result {
	return func(v *plan.View) plan.Result {
		result := step(v)
		for _, r := range result.Records {
			g.checkRight(v.Image, op, r)
		}
		if len(result.Records) > 0 && g.wrote != nil {
			g.wrote.Store(op.Request.Key(), true)
		}
		if result.Rest != nil {
			result.Rest = g.checked(op, result.Rest)
		}
		return result
	}
}

// checkRight fails the test if the caller had none of the rights that allow a record. It knows only
// the record, and not the checks of the plan.
func (g *generated) checkRight(i *image.Image, op *writer.Operation, r records.Record) {
	if p, ok := r.(*records.Partition); ok {
		if _, exists := i.Topic(p.TopicID); !exists {
			return // the Topic record before it needs the same right
		}
	}
	for _, right := range rightsFor(i, r) {
		if g.c.settings.Authorizer.Allowed(i, op.Caller, right.Operation, right.Resource) {
			return
		}
	}
	if token := tokenOf(i, r); token != nil &&
		(token.Owner == op.Caller.Principal || slices.Contains(token.Renewers, op.Caller.Principal)) {
		return
	}
	g.Errorf("seed %d: %s by %s wrote %T %+v without a right", g.seed, kmsg.NameForKey(op.Request.Key()), op.Caller.Principal, r, r)
}

// tokenOf returns the delegation token that a record creates or changes, and nil for other records.
func tokenOf(i *image.Image, r records.Record) *records.DelegationToken {
	created, _ := r.(*records.DelegationToken)
	removed, _ := r.(*records.RemoveDelegationToken)
	for t := range i.DelegationTokens() {
		if created != nil && created.TokenID == t.TokenID || removed != nil && removed.TokenID == t.TokenID {
			return t
		}
	}
	return created
}

// rightsFor returns the rights that allow a record. One of them is enough.
func rightsFor(i *image.Image, r records.Record) []access.Denial {
	cluster := func(ops ...access.Operation) (all []access.Denial) {
		for _, op := range ops {
			all = append(all, access.Denial{Operation: op, Resource: access.Cluster})
		}
		return all
	}
	topic := func(name string, ops ...access.Operation) (all []access.Denial) {
		for _, op := range ops {
			all = append(all, access.Denial{Operation: op, Resource: access.Topic(name)})
		}
		return all
	}
	name := func(id records.UUID) string {
		t, _ := i.Topic(id)
		return t.Name
	}
	switch r := r.(type) {
	case *records.Topic:
		return append(cluster(access.Create), topic(r.Name, access.Create)...)
	case *records.Partition:
		return append(cluster(access.Create), topic(name(r.TopicID), access.Create, access.Alter)...)
	case *records.RemoveTopic:
		return append(cluster(access.Delete), topic(name(r.TopicID), access.Delete)...)
	case *records.Config:
		on := access.ConfigsOf(r.ResourceType, r.ResourceName)
		return append(cluster(access.Create, access.Alter), access.Denial{Operation: access.AlterConfigs, Resource: on},
			access.Denial{Operation: access.Create, Resource: on})
	case *records.ClearELR:
		// A new topic can have configs, and UpdateFeatures clears all ELRs.
		return append(cluster(access.Create, access.AlterConfigs, access.Alter),
			topic(r.TopicName, access.Create, access.AlterConfigs)...)
	case *records.PartitionChange, *records.FenceBroker, *records.BrokerRegistrationChange:
		return cluster(access.ClusterAction, access.Alter)
	case *records.RegisterBroker, *records.UnfenceBroker, *records.ProducerIDs, *records.RegisterController:
		return cluster(access.ClusterAction)
	case *records.ClientQuota:
		return cluster(access.AlterConfigs)
	case *records.FeatureLevel, *records.UnregisterBroker, *records.UnregisterController, *records.AccessControlEntry,
		*records.RemoveAccessControlEntry, *records.UserScramCredential, *records.RemoveUserScramCredential:
		return cluster(access.Alter)
	case *records.DelegationToken:
		return []access.Denial{{Operation: access.CreateTokens, Resource: access.User(r.Owner)}}
	case *records.RemoveDelegationToken:
		return nil // only its owner and its renewers
	}
	panic(fmt.Sprintf("add the rights for %T", r))
}
