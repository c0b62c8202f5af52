package sim

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// directories are the log directories of a broker (KIP-858). The broker reports the directories of
// its replicas, failed directories, and cordoned ones, which take no more replicas (KIP-1066).
type directories struct {
	mounted    []records.UUID // the ids of the directories on disk
	registered []records.UUID // the ids that the running process found at its start
	failed     []records.UUID // registered directories that have failed since
	cordoned   []records.UUID
}

func newDirectories(w *world) directories {
	var d directories
	for range 1 + w.rand.IntN(3) {
		d.mounted = append(d.mounted, w.uuid())
	}
	return d
}

// mount prepares the directories for a new process. An empty directory with a new id replaces each
// failed one.
func (d *directories) mount(w *world) {
	for i, dir := range d.mounted {
		if slices.Contains(d.failed, dir) {
			d.mounted[i] = w.uuid()
		}
	}
	d.registered, d.failed, d.cordoned = slices.Clone(d.mounted), nil, nil
}

// online returns the registered directories that work.
func (d *directories) online() []records.UUID { return without(d.registered, d.failed) }

// dirIDs returns the ids in the type that requests use. It never returns nil, which has another
// meaning there.
func dirIDs(dirs []records.UUID) [][16]byte {
	out := [][16]byte{}
	for _, dir := range dirs {
		out = append(out, dir)
	}
	return out
}

var directoryFaults = []fault{
	{"a directory fails", 4 * time.Second, func(w *world) {
		b := w.randomBroker()
		if b.state != brokerRunning {
			return
		}
		online := b.dirs.online()
		dir := online[w.rand.IntN(len(online))]
		w.tracef("broker %d: directory %v fails", b.id, dir)
		w.count("directories failed")
		b.dirs.failed = append(b.dirs.failed, dir)
		if len(online) == 1 {
			b.stop(false, w.between(0, 2*w.pace.session)) // like Kafka's broker without a directory
		}
	}},
	{"an administrator cordons directories", 3 * time.Second, func(w *world) {
		b := w.randomBroker()
		b.dirs.cordoned = nil
		for _, dir := range b.dirs.registered {
			if w.chance(0.4) {
				b.dirs.cordoned = append(b.dirs.cordoned, dir)
			}
		}
	}},
	{"a broker loses its disks", 12 * time.Second, func(w *world) {
		b := w.randomBroker()
		if b.state == brokerDown {
			return
		}
		w.tracef("broker %d: loses its disks", b.id)
		w.count("brokers without disks")
		b.stop(false, w.between(0, 2*w.pace.session))
		b.dirs = newDirectories(w)
		b.follower = newFollower()
	}},
}

type partitionKey struct {
	topic records.UUID
	id    int32
}

// assignReplicas reports the directory of up to ten replicas. It chooses those whose directory the
// controller does not know, and sometimes others.
func (b *broker) assignReplicas() {
	w := b.w
	var replicas []partitionKey
	online := b.dirs.online()
	moves := w.chance(0.1)
	b.follower.image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		dir, isReplica := p.Directory(b.id)
		if isReplica && (!slices.Contains(online, dir) || moves && w.chance(0.1)) {
			replicas = append(replicas, partitionKey{t.ID, id})
		}
		return len(replicas) < 10
	})
	if len(replicas) == 0 {
		return
	}
	dir := online[w.rand.IntN(len(online))]
	switch p := w.rand.Float64(); {
	case w.faultsOver:
	case p < 0.05 && len(b.dirs.failed) > 0:
		dir = b.dirs.failed[0]
	case p < 0.1:
		dir = records.DirectoryLost
	case p < 0.13: // as from a second process with this id
		dir = w.uuid()
	}
	b.change(2, func() kmsg.Request {
		req := kmsg.NewAssignReplicasToDirsRequest()
		req.BrokerID, req.BrokerEpoch = b.id, b.reportedEpoch()
		req.Directories = []kmsg.AssignReplicasToDirsRequestDirectory{replicasIn(dir, replicas)}
		return &req
	})
}

// replicasIn lists the replicas in a directory, grouped by topic.
func replicasIn(dir records.UUID, replicas []partitionKey) kmsg.AssignReplicasToDirsRequestDirectory {
	d := kmsg.NewAssignReplicasToDirsRequestDirectory()
	d.ID = dir
	for _, r := range replicas {
		if n := len(d.Topics); n == 0 || d.Topics[n-1].TopicID != r.topic {
			t := kmsg.NewAssignReplicasToDirsRequestDirectoryTopic()
			t.TopicID = r.topic
			d.Topics = append(d.Topics, t)
		}
		p := kmsg.NewAssignReplicasToDirsRequestDirectoryTopicPartition()
		p.Partition = r.id
		t := &d.Topics[len(d.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	return d
}
