package sim

// This file has brokers with several disks of limited sizes, and their moves between those (KIP-113). As in Kafka:
//
//   - A request only begins a copy. Each directory gets one at a time, and retention pauses for all that were asked for.
//   - A copy that has caught up is reported to the controller, and replaces the replica some time after the acknowledgement.
//   - A broker that starts while the metadata names the copy's directory takes the copy, however far that is.
//   - The files of the old replica take their space for another minute.

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

const (
	localRate       = "replica.alter.log.dirs.io.max.bytes.per.second"
	cordonedLogDirs = "cordoned.log.dirs"
)

// volume is the file system of one log directory. It counts records.
type volume struct {
	path                       string
	total, otherFiles, deleted int
}

// futureReplica is the copy of a replica in another directory. It has the replica's records from start to end.
type futureReplica struct {
	dir        records.UUID
	start, end int

	// Of the process.
	reported, accepted bool
	// failed says that the copy has stopped, for which no response has an error.
	failed bool
}

// copied returns the number of records in a replica's copy. It has none that compaction has removed from the replica.
func (r *replica) copied() int { return r.heldBetween(r.future.start, r.future.end) }

// volumeOf returns the file system of a directory. A disk that replaces another one takes its place.
func (b *broker) volumeOf(dir records.UUID) *volume {
	return b.w.drains.volumes[b.id][slices.Index(b.dirs.mounted, dir)]
}

// dirAt returns the directory with a path.
func (b *broker) dirAt(path string) (_ records.UUID, found bool) {
	i := slices.IndexFunc(b.w.drains.volumes[b.id], func(v *volume) bool { return v.path == path })
	if i < 0 {
		return records.UUID{}, false
	}
	return b.dirs.mounted[i], true
}

// logsIn returns the number of logs in a directory, and the records that they hold.
func (b *broker) logsIn(dir records.UUID) (logs, held int) {
	for _, r := range b.storage.replicas {
		if r.dir == dir {
			logs++
			held += r.held()
		}
		if r.future != nil && r.future.dir == dir {
			logs++
			held += r.copied()
		}
	}
	for _, c := range b.storage.abandoned {
		if c.dir == dir {
			held += c.held
		}
	}
	return logs, held
}

func (b *broker) usedIn(dir records.UUID) int {
	_, held := b.logsIn(dir)
	return held + b.volumeOf(dir).otherFiles + b.volumeOf(dir).deleted
}

// deleteLater keeps the space of a log for deletionDelay.
func (b *broker) deleteLater(dir records.UUID, held int) {
	v := b.volumeOf(dir)
	v.deleted += held
	b.w.after(deletionDelay, func() { v.deleted -= held })
}

// dirForNewReplica returns the directory that the metadata names, or else the one with the fewest logs. It returns false if the
// replica stays offline, because it may be in a failed directory.
func (b *broker) dirForNewReplica(p *image.Partition) (_ records.UUID, ok bool) {
	if b.w.drains == nil {
		return b.dirs.registered[len(b.storage.replicas)%len(b.dirs.registered)], true
	}

	named, _ := p.Directory(b.id)
	online := b.dirs.online()
	switch {
	case slices.Contains(online, named):
		return named, true
	case named != records.DirectoryUnassigned && len(b.dirs.failed) > 0:
		return records.UUID{}, false
	}

	if open := without(online, b.dirs.cordoned); len(open) > 0 {
		online = open
	}
	return slices.MinFunc(online, func(x, y records.UUID) int {
		inX, _ := b.logsIn(x)
		inY, _ := b.logsIn(y)
		return inX - inY
	}), true
}

// resumeCopy is what a new process does with the copy of a replica, once it knows the partition.
func (b *broker) resumeCopy(r *replica, p *image.Partition) {
	if r.future == nil {
		return
	}
	r.future = &futureReplica{dir: r.future.dir, start: r.future.start, end: min(r.future.end, len(r.log))}
	if named, _ := p.Directory(b.id); named != r.future.dir {
		b.w.count("copies resumed")
		return
	}

	b.w.count("copies taken at a start")
	if r.future.end < len(r.log) && r.minISR == 1 {
		b.recordDamage(lostData, r) // No controller can prevent that. With a higher minimum, another replica must have the records.
	}
	r.log = r.log[:r.future.end]
	r.flushed = min(r.flushed, len(r.log))
	b.swap(r)
}

func (b *broker) swap(r *replica) {
	b.deleteLater(r.dir, r.held())
	r.dir, r.future, r.acknowledged = r.future.dir, nil, dirReport{}
	r.start = min(r.start, len(r.log))
}

// copyLocally lets the copies of a broker advance for one round.
func (b *broker) copyLocally() {
	budget := math.MaxInt32
	if text, isSet := b.follower.image.Config(image.ConfigBroker, "", localRate); isSet {
		rate, _ := strconv.Atoi(text)
		budget = rate / recordBytes / int(time.Second/round)
	}

	var busy []records.UUID
	for _, r := range b.storage.replicas {
		f := r.future
		if f == nil || f.failed || r.state.Replicas == nil || slices.Contains(busy, f.dir) {
			continue
		}
		end := min(f.end+budget, len(r.log))
		budget -= max(end-f.end, 0)
		f.start, f.end = min(f.start, end), end

		switch {
		case f.end < len(r.log):
			busy = append(busy, f.dir)
		case f.accepted:
			b.w.count("local moves ended")
			b.swap(r)
		case !f.reported && !b.busy:
			b.reportCopy(r, f)
		}
	}
}

// reportCopy assigns a replica to the directory of its copy.
func (b *broker) reportCopy(r *replica, f *futureReplica) {
	f.reported = true
	req := kmsg.NewPtrAssignReplicasToDirsRequest()
	req.BrokerID, req.BrokerEpoch = b.id, b.epoch
	req.Directories = []kmsg.AssignReplicasToDirsRequestDirectory{replicasIn(f.dir, []partitionKey{r.key})}
	b.changeThen(1, func() kmsg.Request { return req }, func(resp kmsg.Response) {
		f.reported = acknowledgesAll(resp)
		r.acknowledged = dirReport{}

		// A busy broker takes a while for the last step, which leaves room for a crash.
		if f.reported {
			b.after(b.w.upToOneOf(round, 2*time.Second), func() { f.accepted = true })
		}
	})
}

// applyCordon reads the broker's cordon from its metadata.
func (b *broker) applyCordon() {
	b.dirs.cordoned = nil
	for _, path := range cordonOf(b.follower.image, b.id) {
		if dir, found := b.dirAt(path); found {
			b.dirs.cordoned = append(b.dirs.cordoned, dir)
		}
	}
}

func cordonOf(img *image.Image, broker int32) []string {
	list, _ := img.Config(image.ConfigBroker, fmt.Sprint(broker), cordonedLogDirs)
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// logDirsConfig returns log.dirs, as DescribeConfigs has it.
func (b *broker) logDirsConfig() kmsg.DescribeConfigsResponseResourceConfig {
	var paths []string
	for _, v := range b.w.drains.volumes[b.id] {
		paths = append(paths, v.path)
	}
	list := strings.Join(paths, ",")
	synonym := kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{Name: "log.dirs", Value: &list, Source: kmsg.ConfigSourceStaticBrokerConfig}
	return kmsg.DescribeConfigsResponseResourceConfig{
		Name: synonym.Name, Value: &list, ReadOnly: true, ConfigSynonyms: []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{synonym},
	}
}

// describeVolumes answers DescribeLogDirs.
func (b *broker) describeVolumes() *kmsg.DescribeLogDirsResponse {
	resp := new(kmsg.DescribeLogDirsResponse)
	for _, id := range b.dirs.registered {
		v := b.volumeOf(id)
		if slices.Contains(b.dirs.failed, id) {
			resp.Dirs = append(resp.Dirs, kmsg.DescribeLogDirsResponseDir{Dir: v.path, ErrorCode: kerr.KafkaStorageError.Code})
			continue
		}

		dir := kmsg.DescribeLogDirsResponseDir{Dir: v.path, IsCordoned: slices.Contains(b.dirs.cordoned, id)}
		dir.TotalBytes, dir.UsableBytes = int64(v.total)*recordBytes, int64(max(v.total-b.usedIn(id), 0))*recordBytes
		for _, r := range b.storage.replicas {
			log := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: r.key.id, Size: int64(r.held()) * recordBytes}
			if f := r.future; f != nil && f.dir == id {
				log.IsFuture, log.Size, log.OffsetLag = true, int64(r.copied())*recordBytes, int64(len(r.log)-f.end)
			}
			if t, exists := b.w.oracle.head.Topic(r.key.topic); exists && (r.dir == id || log.IsFuture) {
				dir.Topics = append(dir.Topics, kmsg.DescribeLogDirsResponseDirTopic{
					Topic: t.Name, Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{log},
				})
			}
		}
		for _, c := range b.storage.abandoned {
			if t, exists := b.w.oracle.head.Topic(c.key.topic); exists && c.dir == id {
				log := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: c.key.id, Size: int64(c.held) * recordBytes, IsFuture: true}
				dir.Topics = append(dir.Topics, kmsg.DescribeLogDirsResponseDirTopic{
					Topic: t.Name, Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{log},
				})
			}
		}
		resp.Dirs = append(resp.Dirs, dir)
	}
	return resp
}

// AskLogDirsOf implements transport.Brokers.
func (w brokerClient) AskLogDirsOf(
	ctx context.Context, asked *image.Broker, topics []kmsg.DescribeLogDirsRequestTopic,
) (*kmsg.DescribeLogDirsResponse, error) {
	resp, err := w.AskLogDirs(ctx, asked)
	if err != nil {
		return nil, err
	}

	// Each entry of that answer has one partition.
	isUnasked := func(entry kmsg.DescribeLogDirsResponseDirTopic) bool {
		return !slices.ContainsFunc(topics, func(t kmsg.DescribeLogDirsRequestTopic) bool {
			return t.Topic == entry.Topic && slices.Contains(t.Partitions, entry.Partitions[0].Partition)
		})
	}
	for i := range resp.Dirs {
		resp.Dirs[i].Topics = slices.DeleteFunc(resp.Dirs[i].Topics, isUnasked)
	}
	return resp, nil
}

// MayAlterCluster implements transport.Brokers.
func (w brokerClient) MayAlterCluster(ctx context.Context, asked *image.Broker) (bool, error) {
	err := w.send(ctx, w.broker(asked.ID), fromMemory, 0)
	return w.drains != nil && !w.drains.isDenied, err
}

// AlterReplicaLogDirs implements transport.Brokers.
func (w brokerClient) AlterReplicaLogDirs(
	ctx context.Context, asked *image.Broker, req *kmsg.AlterReplicaLogDirsRequest,
) (*kmsg.AlterReplicaLogDirsResponse, error) {
	b := w.broker(asked.ID)
	if len(req.Dirs) > 0 {
		b.checkMayGetAlter()
	}
	if err := w.send(ctx, b, waitsForLogs, 0); err != nil {
		return nil, err
	}

	resp := new(kmsg.AlterReplicaLogDirsResponse)
	for _, dir := range req.Dirs {
		for _, topic := range dir.Topics {
			t, _ := w.oracle.head.TopicByName(topic.Topic)
			out := kmsg.AlterReplicaLogDirsResponseTopic{Topic: topic.Topic}
			for _, id := range topic.Partitions {
				answer := kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: id}
				if err := b.alterDir(b.storage.replica(partitionKey{t.ID, id}), dir.Dir); err != nil {
					answer.ErrorCode = err.Code
				}
				out.Partitions = append(out.Partitions, answer)
			}
			resp.Topics = append(resp.Topics, out)
		}
	}
	b.checkCopies()
	return resp, nil
}

// alterDir begins, keeps or discards the copy of a replica, which may be nil.
func (b *broker) alterDir(r *replica, path string) *kerr.Error {
	dir, found := b.dirAt(path)
	switch {
	case b.w.drains.isDenied:
		return kerr.ClusterAuthorizationFailed
	case !found:
		return kerr.LogDirNotFound
	case len(b.dirs.failed) > 0:
		return kerr.KafkaStorageError
	case slices.Contains(b.dirs.cordoned, dir):
		return kerr.InvalidReplicaAssignment
	case r == nil:
		return kerr.ReplicaNotAvailable
	}

	b.checkNoAbandonedCopy(r)
	if f := r.future; f != nil && f.dir != dir {
		b.checkMayCancel(f)
		b.deleteLater(f.dir, r.copied())
		r.future, r.acknowledged = nil, dirReport{}
	}
	if r.future == nil && r.dir != dir {
		b.w.count("local moves started")
		r.future = &futureReplica{dir: dir, start: r.start, end: r.start}
	}
	return nil
}

// failDirectory takes a directory offline, with its logs.
func (b *broker) failDirectory(dir records.UUID) {
	b.dirs.failed = append(b.dirs.failed, dir)
	b.dropAbandonedCopies(func(c abandonedCopy) bool { return c.dir == dir })
	for _, r := range slices.Clone(b.storage.replicas) {
		if r.future != nil && r.future.dir == dir {
			r.future = nil
		}
		if r.dir == dir && r.future != nil {
			b.abandonCopy(r)
		}
		if r.dir == dir {
			b.recordDamage(lostData, r)
			b.storage.replicas = without(b.storage.replicas, []*replica{r})
		}
	}
}
