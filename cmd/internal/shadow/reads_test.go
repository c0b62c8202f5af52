package shadow

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/httpapi"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
)

func TestShadowSendsOnlyReadsUnderItsOwnID(t *testing.T) {
	tier.Gate(t)
	// A voter and the broker have the ids that a shadow would like best.
	q := startFakeQuorum(t, math.MaxInt32-1, 1, 2, math.MaxInt32)
	disks := []records.UUID{{1}}
	addOfflineTopic := func(name string) {
		id, replicas := records.UUID{2, name[0]}, []int32{q.broker}
		q.commit(&records.Topic{Name: name, TopicID: id},
			&records.Partition{TopicID: id, Replicas: replicas, ISR: replicas, Leader: records.NoLeader, Directories: disks})
	}
	q.locked(func() {
		endpoints := []records.Endpoint{{Name: "PLAINTEXT", Host: loopback, Port: q.ports[q.broker]}}
		q.commit(bootstrap, &records.RegisterBroker{BrokerID: q.broker, IncarnationID: disks[0], LogDirs: disks, EndPoints: endpoints})
		addOfflineTopic("0") // This name fits each parameter of a route.
	})

	url, stop := runShadow(t, peers.Addr(loopback, q.ports[2]))
	expect := func(path, want string) { harness.WaitForAnswer(t, http.DefaultClient, "GET", url+path, want) }
	expect("/v1/health", "PARTITIONS_OFFLINE")
	expect("/v1/why/0", "200 OK")
	expect("/v1/can-stop?ids=2", `"answer"`)
	parameter := regexp.MustCompile(`\{.*?\}`)
	for _, route := range httpapi.New(httpapi.Config{}).Routes() {
		method, path, _ := strings.Cut(route, " ")
		if !strings.HasPrefix(path, "/debug/pprof/") { // A profile takes half a minute.
			harness.WaitForAnswer(t, http.DefaultClient, method, url+parameter.ReplaceAllString(path, "0"), "")
		}
	}

	q.locked(func() {
		q.leader = 2
		q.epoch++
		addOfflineTopic("failover")
		q.compact()
	})
	expect("/v1/topics", "failover")

	q.locked(func() { q.refusal = kerr.ClusterAuthorizationFailed.Code })
	expect("/readyz", "CLUSTER_AUTHORIZATION_FAILED")
	expect("/v1/health", "CLUSTER_AUTHORIZATION_FAILED")
	q.locked(func() { q.refusal = 0 })
	expect("/readyz", "200 OK")

	stop()
	q.locked(q.checkRequests)
}

func (q *fakeQuorum) checkRequests() {
	sent, ids := map[string]bool{}, map[int32]bool{}
	for _, request := range q.requests {
		sent[kmsg.NameForKey(request.Key())] = true
		switch req := request.(type) {
		case *kmsg.FetchRequest:
			ids[req.ReplicaID] = true
			ids[req.ReplicaState.ID] = true
		case *kmsg.FetchSnapshotRequest:
			ids[req.ReplicaID] = true
		}
	}

	// docs/migrate/shadow.md promises this list.
	reads := []string{"ApiVersions", "DescribeCluster", "DescribeConfigs", "DescribeQuorum", "Fetch", "FetchSnapshot"}
	if got := slices.Sorted(maps.Keys(sent)); !slices.Equal(got, reads) {
		q.t.Errorf("the shadow has sent %v, want %v", got, reads)
	}
	for node := range q.ports {
		if ids[node] {
			q.t.Errorf("the shadow has fetched as node %d", node)
		}
	}
}

// runShadow runs a whole shadow until stop is called or the test ends.
func runShadow(t *testing.T, server string) (url string, stop func()) {
	return runShadowWith(t, server, Config{DataDir: t.TempDir()})
}

// runShadowWith is runShadow with the data directory and the cluster id of a config.
func runShadowWith(t *testing.T, server string, config Config) (url string, stop func()) {
	listener, err := net.Listen("tcp", loopback+":0")
	must(t, err)
	config.Cluster = &client.Client{Servers: []string{server}, Timeout: time.Minute}
	config.Listener = listener
	config.Logger = slog.New(slog.DiscardHandler)
	config.OnReady = func(string) {}

	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		defer listener.Close()
		done <- Run(ctx, config)
	}()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return "http://" + listener.Addr().String(), stop
}
