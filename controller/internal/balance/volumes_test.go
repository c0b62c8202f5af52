package balance

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
)

const gib = 1 << 30

// The levels of metadata.version that two releases of Kafka support.
const (
	kafka39 = 21
	kafka44 = 31
)

// volumeWorld is a world whose brokers have the disks /a, /b and perhaps /c, and move replicas between them as Apache's do.
type volumeWorld struct {
	*world
	level int16
	// volumes has the disks of each broker.
	volumes map[int32][]*volume
	// pathOf has the directory of each replica that is not in /a.
	pathOf  map[replica]string
	futures map[replica]*future
	// requests counts the AlterReplicaLogDirs requests of each broker.
	requests map[int32]int
	// longestListing is the most partitions that a DescribeLogDirs has named.
	longestListing int

	isDenied bool
	// refusal is the error for each partition in such a request, or nil.
	refusal *kerr.Error
	// stuck says that the copies do not advance, and holdsSwaps that they are reported to the controller but never take over.
	stuck, holdsSwaps bool
	// settings has the brokers' log.dirs and static cordon, if they differ from the usual ones.
	logDirs      []string
	staticCordon string
	// listsNoCordon says that DescribeLogDirs leaves the cordons to the heartbeats, and hidesConfigs that DescribeConfigs is denied.
	listsNoCordon, hidesConfigs bool
}

type volume struct {
	path              string
	id                records.UUID
	total, otherFiles int64
	failed            bool
}

type future struct {
	path   string
	copied int64
}

func newVolumeWorld(t testing.TB, level int16, numBrokers int, sizes ...int64) *volumeWorld {
	w := &volumeWorld{
		world: newWorld(t, brokers(numBrokers)...), level: level,
		volumes: map[int32][]*volume{}, pathOf: map[replica]string{}, futures: map[replica]*future{}, requests: map[int32]int{},
	}
	if level < int16(records.DefaultMetadataVersion) {
		w.write(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: level})
	}
	for id := int32(1); id <= int32(numBrokers); id++ {
		for i, size := range sizes {
			w.volumes[id] = append(w.volumes[id], &volume{path: "/" + string(rune('a'+i)), id: records.UUID{7, byte(id), byte(i)}, total: size})
		}
		w.register(id, 1)
	}
	w.failOver()
	return w
}

// register starts a process of a broker with its working disks.
func (w *volumeWorld) register(broker int32, epoch int64) {
	r := &records.RegisterBroker{BrokerID: broker, BrokerEpoch: epoch, IncarnationID: records.UUID{1, byte(epoch)}}
	r.Features = []records.FeatureRange{{Name: records.FeatureMetadataVersion, Min: 7, Max: w.level}}
	for _, v := range w.volumes[broker] {
		if !v.failed {
			r.LogDirs = append(r.LogDirs, v.id)
		}
	}
	w.write(r)
}

func (w *volumeWorld) failOver() {
	w.world.failOver(nil)
	w.client.Ask, w.client.AskDisks = w.describe, w.describe
	w.collector.Dirs = w
	w.collector.Configs = brokerinfo.NewConfigCache(w.configsOf, slog.New(slog.DiscardHandler))
}

func (w *volumeWorld) configsOf(_ context.Context, b *image.Broker) (brokerinfo.Configs, error) {
	if w.hidesConfigs {
		return brokerinfo.Configs{}, kerr.ClusterAuthorizationFailed
	}
	configs := brokerinfo.Configs{StaticMinISR: 1, Static: map[string]string{goals.CordonConfig: w.staticCordon}}
	logDirs := w.logDirs
	if w.logDirs == nil {
		for _, v := range w.volumes[b.ID] {
			logDirs = append(logDirs, v.path)
		}
	}
	configs.LogDirs = logDirs
	return configs, nil
}

func (w *volumeWorld) volume(broker int32, path string) *volume {
	i := slices.IndexFunc(w.volumes[broker], func(v *volume) bool { return v.path == path })
	return w.volumes[broker][i]
}

// topic creates a topic whose replicas are in /a.
func (w *volumeWorld) topic(name string, size int64, assignments ...[]int32) {
	w.world.topic(name, size, assignments...)
	w.reportDirectories()
}

func (w *volumeWorld) path(r replica) string { return cmp.Or(w.pathOf[r], "/a") }

func (w *volumeWorld) eachReplica(do func(t *image.Topic, p *image.Partition, r replica)) {
	w.img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		for _, broker := range p.Replicas {
			do(t, p, replica{image.PartitionKey{Topic: t.ID, ID: id}, broker})
		}
		return true
	})
}

// reportDirectories makes the metadata name the directory of each replica, or of its finished copy.
func (w *volumeWorld) reportDirectories() {
	w.eachReplica(func(t *image.Topic, _ *image.Partition, r replica) {
		path := w.path(r)
		if f := w.futures[r]; f != nil && f.copied >= w.size[t.Name] {
			path = f.path
		}
		p := w.partition(t.Name, r.ID)
		if named, _ := p.Directory(r.broker); w.conditions[r.broker] == "" && named != w.volume(r.broker, path).id {
			change := records.NewPartitionChange(t.ID, r.ID)
			change.Directories = slices.Clone(p.Directories)
			change.Directories[slices.Index(p.Replicas, r.broker)] = w.volume(r.broker, path).id
			w.write(change)
		}
	})
}

func (w *volumeWorld) cordons(broker int32) []string {
	paths, isSet := goals.Cordoned(w.img, broker)
	if !isSet {
		return goals.SplitPaths(w.staticCordon)
	}
	return paths
}

func (w *volumeWorld) describe(_ context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	resp := new(kmsg.DescribeLogDirsResponse)
	for _, v := range w.volumes[b.ID] {
		dir := kmsg.DescribeLogDirsResponseDir{Dir: v.path, TotalBytes: v.total, UsableBytes: v.total - v.otherFiles}
		dir.IsCordoned = slices.Contains(w.cordons(b.ID), v.path) && !w.listsNoCordon
		w.eachReplica(func(t *image.Topic, p *image.Partition, r replica) {
			if r.broker != b.ID {
				return
			}
			size := w.end(r.PartitionKey, p, b.ID)
			var logs []kmsg.DescribeLogDirsResponseDirTopicPartition
			if w.path(r) == v.path {
				logs = append(logs, kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: r.ID, Size: size})
			}
			if f := w.futures[r]; f != nil && f.path == v.path {
				logs = append(logs, kmsg.DescribeLogDirsResponseDirTopicPartition{
					Partition: r.ID, Size: f.copied, IsFuture: true, OffsetLag: (size - f.copied) / recordBytes,
				})
			}
			for i, log := range logs {
				dir.UsableBytes -= log.Size
				dir.Topics = append(dir.Topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: t.Name, Partitions: logs[i : i+1]})
			}
		})
		if v.failed {
			dir = kmsg.DescribeLogDirsResponseDir{Dir: v.path, ErrorCode: kerr.KafkaStorageError.Code}
		}
		resp.Dirs = append(resp.Dirs, dir)
	}
	return resp, nil
}

func (w *volumeWorld) DescribePartitions(
	ctx context.Context, b *image.Broker, topics []kmsg.DescribeLogDirsRequestTopic,
) (*kmsg.DescribeLogDirsResponse, error) {
	asked := map[image.Place]bool{}
	for _, t := range topics {
		for _, id := range t.Partitions {
			asked[image.Place{Topic: t.Topic, Partition: id}] = true
		}
	}
	w.mu.Lock()
	w.longestListing = max(w.longestListing, len(asked))
	w.mu.Unlock()

	resp, err := w.describe(ctx, b)
	for i := range resp.Dirs {
		resp.Dirs[i].Topics = slices.DeleteFunc(resp.Dirs[i].Topics, func(t kmsg.DescribeLogDirsResponseDirTopic) bool {
			return !asked[image.Place{Topic: t.Topic, Partition: t.Partitions[0].Partition}]
		})
	}
	return resp, err
}

func (w *volumeWorld) MayAlterCluster(context.Context, *image.Broker) (bool, error) {
	return !w.isDenied, nil
}

func (w *volumeWorld) AlterReplicaLogDirs(
	_ context.Context, b *image.Broker, req *kmsg.AlterReplicaLogDirsRequest,
) (*kmsg.AlterReplicaLogDirsResponse, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.requests[b.ID]++
	if w.localRate() == 0 {
		w.Errorf("broker %d gets a request without a throttle", b.ID)
	}

	resp := new(kmsg.AlterReplicaLogDirsResponse)
	for _, dir := range req.Dirs {
		for _, topic := range dir.Topics {
			t, _ := w.img.TopicByName(topic.Topic)
			out := kmsg.AlterReplicaLogDirsResponseTopic{Topic: topic.Topic}
			for _, id := range topic.Partitions {
				answer := kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: id}
				switch r := (replica{image.PartitionKey{Topic: t.ID, ID: id}, b.ID}); {
				case w.refusal != nil:
					answer.ErrorCode = w.refusal.Code
				case slices.Contains(w.cordons(b.ID), dir.Dir):
					answer.ErrorCode = kerr.InvalidReplicaAssignment.Code
				case w.path(r) == dir.Dir:
					delete(w.futures, r)
				case w.futures[r] == nil || w.futures[r].path != dir.Dir:
					w.futures[r] = &future{path: dir.Dir}
				}
				out.Partitions = append(out.Partitions, answer)
			}
			resp.Topics = append(resp.Topics, out)
		}
	}
	return resp, nil
}

func (w *volumeWorld) localRate() int64 {
	text, _ := w.img.Config(image.ConfigBroker, "", goals.LocalRateConfig)
	rate, _ := strconv.ParseInt(text, 10, 64)
	return rate
}

// step is that of the world, and lets the copies of each broker share the rate.
func (w *volumeWorld) step() {
	w.world.step()
	w.eachReplica(func(t *image.Topic, p *image.Partition, r replica) {
		if named, _ := p.Directory(r.broker); !p.InISR(r.broker) && w.pathOf[r] == "" {
			for _, v := range w.volumes[r.broker] {
				if v.id == named {
					w.pathOf[r] = v.path // A new replica goes where the metadata says.
				}
			}
		}

		switch f := w.futures[r]; {
		case f == nil || w.stuck || w.conditions[r.broker] != "":
		case f.path == w.path(r) || w.volume(r.broker, w.path(r)).failed: // The copy is abandoned.
		case f.copied < w.size[t.Name]:
			f.copied = min(f.copied+perTick(w.localRate())/int64(w.numCopies(r.broker)), w.size[t.Name])
		case !w.holdsSwaps:
			w.pathOf[r] = f.path
			delete(w.futures, r)
		}
	})
	maps.DeleteFunc(w.futures, func(r replica, _ *future) bool {
		_, p := r.Lookup(w.img)
		return p == nil || !p.HasReplica(r.broker)
	})
	w.reportDirectories()
	w.reportCordons()
}

// reportCordons is what the brokers' heartbeats do.
func (w *volumeWorld) reportCordons() {
	for b := range w.img.Brokers() {
		cordoned := []records.UUID{}
		for _, v := range w.volumes[b.ID] {
			if slices.Contains(w.cordons(b.ID), v.path) {
				cordoned = append(cordoned, v.id)
			}
		}
		if !slices.Equal(cordoned, b.CordonedLogDirs) {
			w.write(&records.BrokerRegistrationChange{BrokerID: b.ID, BrokerEpoch: b.Epoch, CordonedLogDirs: cordoned})
		}
	}
}

func (w *volumeWorld) numCopies(broker int32) (n int) {
	for r := range w.futures {
		if r.broker == broker {
			n++
		}
	}
	return n
}

func (w *volumeWorld) until(what string, done func() bool) {
	w.Helper()
	for range 2000 {
		if done() {
			return
		}
		w.step()
	}
	w.Fatalf("never happened: %s; %+v", what, *w.progress())
}

func (w *volumeWorld) steps(n int) {
	for range n {
		w.step()
	}
}

func (w *volumeWorld) untilState(state report.GoalState) {
	w.Helper()
	w.until(string(state), func() bool { return w.progress().State == state })
}

func (w *volumeWorld) untilCopying() {
	w.Helper()
	w.until("a broker copies", func() bool { return len(w.futures) > 0 })
}

// finish waits until the goals are reached, and checks that no copy and no throttle remains.
func (w *volumeWorld) finish() {
	w.Helper()
	w.untilState(report.GoalsReached)
	w.world.finish()
	if len(w.futures) > 0 || w.localRate() != 0 {
		w.Errorf("%d copies and the rate %d remain", len(w.futures), w.localRate())
	}
}

// wantOnDisks compares the number of replicas on each disk of a broker.
func (w *volumeWorld) wantOnDisks(broker int32, want ...int) {
	w.Helper()
	counts := map[string]int{}
	w.eachReplica(func(_ *image.Topic, _ *image.Partition, r replica) {
		if r.broker == broker {
			counts[w.path(r)]++
		}
	})
	var got []int
	for _, v := range w.volumes[broker] {
		got = append(got, counts[v.path])
	}
	if !slices.Equal(got, want) {
		w.Errorf("the disks of broker %d have %v replicas, expected %v", broker, got, want)
	}
}

func (w *volumeWorld) wantCordon(broker int32, want string) {
	w.Helper()
	if got, _ := w.img.Config(image.ConfigBroker, fmt.Sprint(broker), goals.CordonConfig); got != want {
		w.Errorf("broker %d has the cordon %q, expected %q", broker, got, want)
	}
}

// failDisk takes a disk offline. Its replicas must not lead.
func (w *volumeWorld) failDisk(broker int32, path string) {
	w.volume(broker, path).failed = true
	w.failedDisk = append(w.failedDisk, broker)
	b, _ := w.img.Broker(broker)
	working := collections.Without(b.LogDirs, w.volume(broker, path).id)
	w.write(&records.BrokerRegistrationChange{BrokerID: broker, BrokerEpoch: b.Epoch, LogDirs: working})
}

func drainDir(broker int32, path string) report.Goal {
	return report.Goal{Kind: report.GoalDrainDir, Broker: &broker, Dir: path}
}

func withRule(g report.Goal, rule string) report.Goal {
	g.LocalMoves = rule
	return g
}
