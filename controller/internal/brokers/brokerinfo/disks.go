package brokerinfo

// This file polls how full the brokers' disks are, also while there is no goal. `yakt status` warns of a disk that is
// filling up, new partitions avoid its broker, and a policy may relieve it. The request is cheap, since it names
// no partition.

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/controller/report"
	"yakt/records/collections"
)

const (
	// basePollInterval and pollIntervalPerBroker make up the time between two requests to a broker.
	basePollInterval      = 10 * time.Second
	pollIntervalPerBroker = 200 * time.Millisecond
	// maxAskedPerPoll limits the brokers that one call of Poll asks.
	maxAskedPerPoll = 50

	// MaxDiskBackoff limits the time between two requests to a broker that fails to answer.
	MaxDiskBackoff = 5 * time.Minute
	// maxDoublings limits how often the back-off of a second doubles, so that it does not overflow.
	maxDoublings = 10
	// toleratedFailures is how often in a row a broker may fail to answer before its disks count as unchecked.
	toleratedFailures = 1
)

// Other files may take most of a large disk, as on a laptop, and still leave room for many times the replicas. Such
// a disk does not count as filling up if it meets all three of these limits.
const (
	// ampleSpace is the bytes that it must have free.
	ampleSpace = 8 << 30
	// criticalPercent is the percentage that it must stay below.
	criticalPercent = 96
	// ampleFactor is how many times the replicas must fit into its free space.
	ampleFactor = 10
)

// DiskPollInterval returns the time between two requests to a broker. It grows with the cluster, which keeps the
// number of all requests below ten a second.
func DiskPollInterval(img *image.Image) time.Duration {
	return basePollInterval + time.Duration(img.NumBrokers())*pollIntervalPerBroker
}

// PollIntervalAfter is DiskPollInterval after some failures in a row.
func PollIntervalAfter(img *image.Image, failures int) time.Duration {
	if failures == 0 {
		return DiskPollInterval(img)
	}
	// Each refusal may be a line in the broker's log, so the requests back off.
	backoff := time.Second << min(failures, maxDoublings)
	return min(backoff, MaxDiskBackoff)
}

// DiskMonitor knows how full the brokers' disks are. Any goroutine may use it. The zero value is ready for use.
type DiskMonitor struct {
	// mu guards brokers, and what it points to.
	mu sync.Mutex
	// brokers has the unfenced brokers that have a process.
	brokers map[int32]*brokerDisks
	// filling has the brokers that may put a new replica on a disk that is filling up. The writer reads it, so it
	// needs no lock.
	filling atomic.Pointer[map[int32]bool]
	// freePercent has how much is free of the fullest disk on which each broker may put a new replica. The writer reads it too.
	freePercent atomic.Pointer[map[int32]int]
}

// brokerDisks is what one process of a broker has reported.
type brokerDisks struct {
	// pollDelay lengthens the time between two polls of a slow broker.
	pollDelay time.Duration
	// epoch is the broker epoch of the process.
	epoch int64
	// askedAt is when the latest request began, and asking says that it has not ended.
	askedAt time.Time
	asking  bool
	// failures counts the requests in a row that have failed, and err is the error of the latest one.
	failures int
	err      error
	// disks has the working log directories, sorted by path.
	disks []trackedDisk
	// failedDirs has the paths of the directories that the latest answer has called failed.
	failedDirs []string

	// replicaBytes has the bytes of the replicas in each directory, by its path. It is nil unless other files may
	// fill a disk. Only the goroutine that asks changes it, so that one may read it without the lock.
	replicaBytes map[string]int64
	// replicasListedAt is when the broker was last asked for replicaBytes. Only the goroutine that asks uses it.
	replicasListedAt time.Time
}

// isDue reports whether it is time to ask the broker again.
func (d *brokerDisks) isDue(img *image.Image, now time.Time) bool {
	return !d.asking && now.Sub(d.askedAt).Abs() >= PollIntervalAfter(img, d.failures)+d.pollDelay
}

// unchecked reports whether the broker has failed so often that its earlier answers no longer count.
func (d *brokerDisks) unchecked() bool { return d.failures > toleratedFailures }

// DiskPoll is the state of the cluster at one call of Poll.
type DiskPoll struct {
	Image *image.Image
	Now   time.Time
	// Serves reports whether a broker is known to serve. No other one is asked.
	Serves func(broker int32) bool
	// Threshold is the percentage from which on a disk counts as filling up.
	Threshold int
}

// dueBroker is a broker that is to be asked, with the place for its answer.
type dueBroker struct {
	broker *image.Broker
	state  *brokerDisks
}

// Poll asks the brokers that are due, and does not wait for them.
func (m *DiskMonitor) Poll(collector *Collector, poll DiskPoll) {
	if !collector.Client.CanDescribeDisks() {
		return
	}

	due := m.beginPoll(poll)
	if len(due) == 0 {
		return
	}

	collector.Runner.Go(func() {
		scheduler.ForEach(collector.Tasks(), due, func(one dueBroker) { m.ask(collector, one, poll) })
	})
}

// beginPoll is beginRequests, and also notes which disks are filling up.
func (m *DiskMonitor) beginPoll(poll DiskPoll) []dueBroker {
	m.mu.Lock()
	defer m.mu.Unlock()
	due := m.beginRequests(poll)
	m.markFilling(poll.Threshold)
	return due
}

// beginRequests returns the brokers that are due, and marks them as being asked. It also forgets the brokers that
// are fenced, gone or restarted. The caller holds mu.
func (m *DiskMonitor) beginRequests(poll DiskPoll) (due []dueBroker) {
	known := m.brokers
	m.brokers = make(map[int32]*brokerDisks, len(known))
	for b := range poll.Image.Brokers() {
		if b.Manual() || b.Fenced {
			continue
		}
		state := known[b.ID]
		if state == nil || state.epoch != b.Epoch {
			state = &brokerDisks{epoch: b.Epoch}
		}
		m.brokers[b.ID] = state

		if len(due) < maxAskedPerPoll && state.isDue(poll.Image, poll.Now) && poll.Serves(b.ID) {
			state.asking = true
			state.askedAt = poll.Now
			due = append(due, dueBroker{broker: b, state: state})
		}
	}
	return due
}

// ask asks one broker for its disks, and records the answer.
func (m *DiskMonitor) ask(collector *Collector, due dueBroker, poll DiskPoll) {
	now, threshold := poll.Now, poll.Threshold
	allowance := collector.ReachabilityIn(poll.Image, due.broker.ID).Allowance()
	ctx, cancel := collector.Tasks().WithTimeout(collector.Runner.Context(), describeTimeout+allowance)
	defer cancel()
	state := due.state
	resp, err := collector.Client.DescribeDisks(ctx, due.broker)
	dirs, err := workingDirs(resp, err)
	collector.correctCordons(dirs, poll.Image, due.broker)

	// Listing all replicas costs the broker much more. So it is done only if the answer can make a difference, and rarely.
	replicaBytes := state.replicaBytes
	listIsOld := now.Sub(state.replicasListedAt).Abs() > growthWindow
	needsList := slices.ContainsFunc(dirs, func(dir kmsg.DescribeLogDirsResponseDir) bool {
		return mayHaveAmpleRoom(dir.TotalBytes, dir.UsableBytes, threshold)
	})
	if listIsOld && needsList {
		state.replicasListedAt = now
		replicaBytes = askReplicaBytes(ctx, collector.Client, due.broker)
	}

	pollDelay := collector.ReachabilityIn(poll.Image, due.broker.ID).PollDelay()

	m.mu.Lock()
	defer m.mu.Unlock()
	state.asking = false
	state.pollDelay = pollDelay
	state.replicaBytes = replicaBytes
	state.err = err
	if err != nil {
		state.recordFailure()
		return
	}
	state.recordAnswer(due.broker.ID, now, dirs)
	state.failedDirs = failedDirs(resp)
}

// askReplicaBytes returns the bytes of a broker's replicas in each of its directories. Without an answer the result is
// empty, and all that is on the disks then counts as Kafka's.
func askReplicaBytes(ctx context.Context, client Client, b *image.Broker) map[string]int64 {
	bytes := map[string]int64{}
	dirs, _ := workingDirs(client.DescribeReplicas(ctx, b))
	for _, dir := range dirs {
		bytes[dir.Dir] = replicaBytesIn(&dir)
	}
	return bytes
}

func (d *brokerDisks) recordFailure() {
	d.failures++
	if d.unchecked() {
		d.disks = nil
	}
}

// recordAnswer replaces the disks with those of an answer. A directory that was there before keeps its past.
func (d *brokerDisks) recordAnswer(broker int32, now time.Time, dirs []kmsg.DescribeLogDirsResponseDir) {
	disks := make([]trackedDisk, len(dirs))
	for i, dir := range dirs {
		earlier := slices.IndexFunc(d.disks, func(disk trackedDisk) bool { return disk.status.Path == dir.Dir })
		if earlier >= 0 {
			disks[i] = d.disks[earlier]
		} else {
			disks[i].status = report.Disk{Broker: broker, Path: dir.Dir}
		}
		disks[i].update(now, &dir)
	}
	d.disks = disks
	d.failures = 0
}

// mayHaveAmpleRoom reports whether a disk is above the threshold, but might have room for all that Kafka will ever
// need. Only the size of the replicas can tell.
func mayHaveAmpleRoom(total, free int64, threshold int) bool {
	percent := percentUsed(total, free)
	return free >= ampleSpace && percent >= threshold && percent < criticalPercent
}

// hasAmpleRoom reports whether a disk is above the threshold only because of other files than the broker's replicas.
func (d *brokerDisks) hasAmpleRoom(disk *report.Disk, threshold int) bool {
	replicaBytes, listed := d.replicaBytes[disk.Path]
	if !listed || !mayHaveAmpleRoom(disk.TotalBytes, disk.FreeBytes, threshold) {
		return false
	}
	return replicaBytes < disk.FreeBytes/ampleFactor
}

// markFilling marks the disks that are filling up, and publishes their brokers for Filling. The caller holds mu.
func (m *DiskMonitor) markFilling(threshold int) {
	var filling map[int32]bool
	freePercent := make(map[int32]int, len(m.brokers))
	for id, broker := range m.brokers {
		for i := range broker.disks {
			disk := &broker.disks[i].status
			disk.Filling = disk.Percent >= threshold && !broker.hasAmpleRoom(disk, threshold)

			// A cordoned directory gets no new replica, so it is no reason to avoid its broker.
			if disk.Cordoned {
				continue
			}
			if disk.Filling {
				collections.Put(&filling, id, true)
			}
			if least, known := freePercent[id]; !known || 100-disk.Percent < least {
				freePercent[id] = 100 - disk.Percent
			}
		}
	}
	m.freePercent.Store(&freePercent)
	m.filling.Store(&filling)
}

// Report judges all disks by a threshold, which also renews Filling, and returns them. unchecked has the error of
// each broker that has repeatedly failed to tell its disks.
func (m *DiskMonitor) Report(threshold int) (all []report.Disk, unchecked map[int32]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.markFilling(threshold)

	for _, id := range slices.Sorted(maps.Keys(m.brokers)) {
		broker := m.brokers[id]
		for _, disk := range broker.disks {
			all = append(all, disk.status)
		}
		if broker.unchecked() {
			collections.Put(&unchecked, id, broker.err.Error())
		}
	}
	return all, unchecked
}

// FailedDirs returns the paths of the failed log directories, by broker.
func (m *DiskMonitor) FailedDirs() (paths map[int32][]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, broker := range m.brokers {
		if len(broker.failedDirs) > 0 {
			collections.Put(&paths, id, broker.failedDirs)
		}
	}
	return paths
}

// FreePercent returns for each broker that has told its disks how much is free of the fullest one that may get a new
// replica. The caller must not change the result.
func (m *DiskMonitor) FreePercent() map[int32]int {
	free := m.freePercent.Load()
	if free == nil {
		return nil
	}
	return *free
}

// Filling returns the brokers that may put a new replica on a disk that is filling up. The caller must not change
// the result.
func (m *DiskMonitor) Filling() map[int32]bool {
	filling := m.filling.Load()
	if filling == nil {
		return nil
	}
	return *filling
}
