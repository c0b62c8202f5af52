package controller

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/integration/harness/generator"
	"yakt/integration/harness/replay"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
	"yakt/records"
)

var (
	generateFlag = flag.Duration("generate", time.Second, "how long tests send generated requests")
	seedFlag     = flag.Uint64("seed", 0, "seed of the first cluster that gets generated requests; 0: YAKT_SEED or the checked-in one")
)

// requestsPerCluster limits the requests before a worker starts again with a new cluster.
const requestsPerCluster = 2000

// TestGeneratedRequests sends random requests of all APIs and versions from several callers through
// decoder, authorizer, plan and query. Nothing may panic, no plan may contradict the metadata, and no
// caller may write a record without a right to it. The seed is in the message of a failure.
func TestGeneratedRequests(t *testing.T) {
	generate(t, func(*generated) {})
}

// TestKafkaReplaysGeneratedLogs also passes the log of each cluster to Kafka's own code.
//
// A third of the requests have repeated entries or odd values, and a third of the clusters start at an older
// metadata.version. Kafka's code replays each batch, and applies the configs, quotas, ACLs, credentials and tokens. It then
// writes a snapshot and starts again from it. The test fails on any exception or logged error, and on any partition whose
// state differs from the controller's.
//
// The broker code runs with default properties and without sockets, logs or thread pools, so the test does not show that
// those components accept a new config. It generates no HTTP requests and no balancer changes.
func TestKafkaReplaysGeneratedLogs(t *testing.T) {
	tier.Soak(t, "requests")
	jvm := replay.Start(t)
	generate(t, func(g *generated) {
		for _, finding := range jvm.Replay(t, replay.Log{Batches: g.log.batches}, replay.Broker{ID: 1}) {
			t.Errorf("seed %d: %s", g.seed, finding)
		}
	})
}

// generate sends requests to one cluster after another, and then passes each of them to check. The
// clusters have consecutive seeds.
func generate(t *testing.T, check func(*generated)) {
	first := cmp.Or(*seedFlag, testenv.Seed())
	stop := time.Now().Add(*generateFlag)
	var clusters atomic.Uint64
	var wrote sync.Map // has the keys of the APIs that wrote records
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for more := true; more; more = time.Now().Before(stop) && !t.Failed() {
				g := newGenerated(t, first+clusters.Add(1)-1, &wrote)
				g.run()
				check(g)
			}
		})
	}
	workers.Wait()
	t.Logf("%d clusters from seed %d, with %d requests each", clusters.Load(), first, requestsPerCluster)

	const enoughClusters = 20 // with fewer, an API can be missed by chance
	if clusters.Load() < enoughClusters {
		return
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
	seed     uint64
	c        *Controller
	log      *instantLog
	random   *rand.Rand
	requests *generator.Generator
	wrote    *sync.Map
}

// instantLog commits each batch at the next step of its writer.
type instantLog struct {
	w       *writer.Writer
	batches []byte
}

func (l *instantLog) Append(b records.Batch, _ []byte, done func(error)) {
	l.batches = append(l.batches, b...)
	l.w.Post(func() {
		l.w.Apply([]records.Batch{b})
		done(nil)
	})
}

func (l *instantLog) Barrier(done func(error)) { l.w.Post(func() { done(nil) }) }
func (l *instantLog) Verify(done func(error))  { l.Barrier(done) }
func (l *instantLog) Full() bool               { return false }
func (l *instantLog) Leading() (int32, bool)   { return 1, true }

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

// generatedConfig returns the configuration of a cluster that gets random requests.
func generatedConfig(t testing.TB, random *rand.Rand) Config {
	authorizer, err := access.New("User:admin", "")
	if err != nil {
		t.Fatal(err)
	}
	cfg := testConfig()
	cfg.Rand = random
	cfg.Clock = func() time.Time { return time.UnixMilli(1_700_000_000_000) }
	cfg.Settings.Authorizer = authorizer
	cfg.Settings.ControllerIDs = func(id int32) bool { return id == generator.ControllerID }
	cfg.Settings.TokenKey = image.Secret(generator.TokenKey)
	cfg.Settings.TokenMaxLifetime = time.Hour
	cfg.Settings.TokenExpiry = time.Minute

	cfg.Settings.MetadataVersion = records.LatestMetadataVersion // it has the most APIs
	if random.IntN(3) == 0 {
		const older = int(records.LatestMetadataVersion - records.MinMetadataVersion)
		cfg.Settings.MetadataVersion = records.MinMetadataVersion + records.MetadataVersion(random.IntN(older))
	}
	return cfg
}

func newGenerated(t testing.TB, seed uint64, wrote *sync.Map) *generated {
	random := rand.New(rand.NewPCG(seed, 0))
	c := New(generatedConfig(t, random))
	g := &generated{TB: t, seed: seed, c: c, log: &instantLog{w: c.writer}, random: random, wrote: wrote}
	c.writer.Attach(g.log)
	opening := func() []records.ControlRecord { return []records.ControlRecord{&records.LeaderChange{LeaderID: 1}} }
	c.writer.Activate(1, opening, func(error) {})
	for c.Step() {
	}
	g.do(&writer.Operation{Name: "ACLs", Plan: func(*plan.View) plan.Result { return plan.Result{Records: generatedACLs()} }})

	cluster := generator.Cluster{Image: c.Image}
	for _, v := range Versions() {
		if row := apis[v.Key]; row.plan != nil || row.query != nil {
			cluster.APIs = append(cluster.APIs, generator.API{Key: v.Key, MinVersion: v.Min, MaxVersion: v.Max})
		}
	}
	g.requests = generator.New(seed, cluster)
	g.requests.Populate(func(req kmsg.Request) { g.send(callers[0], req) })
	return g
}

// run sends requestsPerCluster random requests. Some of them have damaged bytes.
func (g *generated) run() {
	var req kmsg.Request
	var body []byte
	defer func() {
		if p := recover(); p != nil {
			g.Errorf("seed %d: %T %x: %v", g.seed, req, body, p)
			panic(p)
		}
	}()
	for range requestsPerCluster {
		original := g.requests.Request()
		body = original.AppendTo(nil)
		if len(body) > 0 && g.random.IntN(8) == 0 {
			for range 1 + g.random.IntN(3) {
				body[g.random.IntN(len(body))] = byte(g.random.Uint32())
			}
		}

		req = kmsg.RequestForKey(original.Key())
		req.SetVersion(original.GetVersion())
		if req.ReadFrom(body) == nil {
			g.send(g.caller(), req)
		}
	}
}

// caller returns the sender of a request. Mostly it is the one who may do everything.
func (g *generated) caller() access.Caller {
	if g.random.IntN(2) == 0 {
		return callers[0]
	}
	return callers[g.random.IntN(len(callers))]
}

// send handles a request as Controller.begin and the writer do, but on one goroutine.
func (g *generated) send(from access.Caller, req kmsg.Request) {
	row, img, authorizer := apis[req.Key()], g.c.Image(), g.c.settings.Authorizer
	if row.permission != 0 && !authorizer.Allowed(img, from, row.permission, access.Cluster) {
		row.refuse(req, errNotController).AppendTo(nil)
		return
	}
	if row.query != nil {
		q := &query.Context{Caller: from, Authorizer: authorizer, Image: img, NodeID: 1, TokenKey: g.c.settings.TokenKey}
		row.query(q, req).AppendTo(nil)
		return
	}
	g.c.writer.IndexToken(from, req)
	op := &writer.Operation{Caller: from, Request: req}
	op.Plan = g.checked(op, func(v *plan.View) plan.Result { return row.plan(v, req) })
	outcome := g.do(op)
	if refused := outcome.Refusal(); refused != nil && refused.Err == kerr.UnknownServerError {
		g.Errorf("seed %d: the writer has refused the plan of %T %+v: %v", g.seed, req, req, refused)
		return
	}
	outcome.Response.AppendTo(nil)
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
		if len(result.Records) > 0 {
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

// onlyRestoresClaims reports whether a record gives a partition the ELR and the last known leader that it had before
// its operation, and does nothing else.
func onlyRestoresClaims(i *image.Image, r *records.PartitionChange) bool {
	_, p := image.PartitionKey{Topic: r.TopicID, ID: r.PartitionID}.Lookup(i)
	same := records.NewPartitionChange(r.TopicID, r.PartitionID)
	same.EligibleLeaderReplicas = append([]int32{}, p.ELR...)
	same.LastKnownELR = append([]int32{}, p.LastKnownELR...)
	return reflect.DeepEqual(r, same)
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
		if r.ResourceName == stored.Resource && strings.HasPrefix(r.Name, stored.DeferredPages.Prefix) {
			return cluster(access.ClusterAction)
		}
		on := access.ConfigsOf(r.ResourceType, r.ResourceName)
		return append(cluster(access.Create, access.Alter), access.Denial{Operation: access.AlterConfigs, Resource: on},
			access.Denial{Operation: access.Create, Resource: on})
	case *records.ClearELR:
		// A new topic can have configs, and UpdateFeatures clears all ELRs.
		return append(cluster(access.Create, access.AlterConfigs, access.Alter),
			topic(r.TopicName, access.Create, access.AlterConfigs)...)
	case *records.PartitionChange:
		if onlyRestoresClaims(i, r) {
			return append(cluster(access.AlterConfigs), topic(name(r.TopicID), access.AlterConfigs)...)
		}
		return cluster(access.ClusterAction, access.Alter)
	case *records.FenceBroker, *records.BrokerRegistrationChange:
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
