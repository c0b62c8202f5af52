package balance

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
)

const (
	// maxAsked limits the brokers that one look asks, and longestPause the time between two questions to one that fails.
	maxAsked, longestPause = 50, 5 * time.Minute
	// The growth of a disk is measured over growthWindow, beyond the highest fill of peakLife.
	growthWindow, peakLife = 15 * time.Minute, 24 * time.Hour
	// A disk with at least ampleSpace that is less than criticalPercent full may be full for other reasons than Kafka.
	ampleSpace, criticalPercent = 8 << 30, 96
)

// diskInterval is the time between two questions to a broker. It keeps their number below ten a second.
func diskInterval(img *image.Image) time.Duration {
	return 10*time.Second + time.Duration(img.NumBrokers())*200*time.Millisecond
}

// disks watches how full the brokers' disks are. Any goroutine may use it.
type disks struct {
	mu      sync.Mutex
	brokers map[int32]*brokerDisks
	filling atomic.Pointer[map[int32]bool] // brokers that may put a new replica on such a disk
}

// brokerDisks is what one process of a broker has told.
type brokerDisks struct {
	epoch    int64
	asked    time.Time
	asking   bool
	failures int // in a row
	err      error
	dirs     []disk

	weighed time.Time        // when it has last listed its replicas
	held    map[string]int64 // their bytes by directory
}

// disk is a log directory with its recent past.
type disk struct {
	query.Disk
	peak   int64 // the most bytes that were in use
	peaked time.Time
	past   []fill
}

type fill struct {
	at         time.Time
	used, peak int64
}

// percent returns how full a file system is. What it reserves for others counts as used.
func percent(total, free int64) int { return int(float64(total-free) * 100 / float64(total)) }

// note adds an answer. Retention makes the fill saw up and down, so only a rise of its peak is growth, and only
// as far as that exceeds the teeth.
func (d *disk) note(now time.Time, dir *kmsg.DescribeLogDirsResponseDir) {
	total := min(dir.TotalBytes, maxBytes)
	free := min(dir.UsableBytes, total)
	if percent(max(total, d.TotalBytes), min(total, d.TotalBytes)) > 0 || now.Sub(d.peaked).Abs() > peakLife {
		d.peak, d.past = 0, nil
	}
	if total-free > d.peak {
		d.peak, d.peaked = total-free, now
	}
	d.past = slices.DeleteFunc(d.past, func(f fill) bool { return now.Sub(f.at) > growthWindow || !f.at.Before(now) })
	d.past = append(d.past, fill{now, total - free, d.peak})
	d.TotalBytes, d.FreeBytes, d.Percent, d.Cordoned, d.FullInSeconds = total, free, percent(total, free), dir.IsCordoned, 0
	tooth := slices.MaxFunc(d.past, func(a, b fill) int { return cmp.Compare(a.peak-a.used, b.peak-b.used) })
	if growth := d.peak - d.past[0].peak - 2*(tooth.peak-tooth.used); growth > 0 && len(d.past) > 2 {
		// A forecast that the time since the last rise has outrun is of a burst that has ended.
		if left := float64(free) / float64(growth) * now.Sub(d.past[0].at).Seconds(); left >= 4*now.Sub(d.peaked).Seconds() {
			d.FullInSeconds = int64(min(left, 1e9)) + 1
		}
	}
}

// look asks the brokers that are due, and does not wait for them.
func (w *disks) look(c *Cluster, collector *Collector, threshold int) {
	if collector.AskDisks == nil {
		return
	}
	var due []*image.Broker
	w.mu.Lock()
	known := w.brokers
	w.brokers = make(map[int32]*brokerDisks, len(known))
	for b := range c.Image.Brokers() {
		d := known[b.ID]
		switch {
		case b.Manual() || b.Fenced:
			continue
		case d == nil || d.epoch != b.Epoch:
			d = &brokerDisks{epoch: b.Epoch}
		}
		pause := diskInterval(c.Image)
		if d.failures > 0 { // each refusal may be a line in the broker's log
			pause = min(time.Second<<min(d.failures, 10), longestPause)
		}
		if w.brokers[b.ID] = d; c.serves(b.ID) && !d.asking && c.Now.Sub(d.asked).Abs() >= pause && len(due) < maxAsked {
			d.asking, d.asked, due = true, c.Now, append(due, b)
		}
	}
	asked, now := w.brokers, c.Now
	w.judge(threshold)
	w.mu.Unlock()
	if due != nil {
		collector.Beside(func() {
			var asking sync.WaitGroup
			for _, b := range due {
				asking.Go(func() { w.ask(collector, b, asked[b.ID], now, threshold) })
			}
			asking.Wait()
		})
	}
}

// inDoubt reports whether a disk is above the threshold, but might have room for all that Kafka will ever need.
func inDoubt(total, free int64, threshold int) bool {
	return free >= ampleSpace && percent(total, free) >= threshold && percent(total, free) < criticalPercent
}

// ask asks one broker. Only for a disk in doubt, and rarely, it also asks what the replicas take.
func (w *disks) ask(collector *Collector, b *image.Broker, d *brokerDisks, now time.Time, threshold int) {
	ctx, cancel := context.WithTimeout(collector.Life, askTimeout)
	defer cancel()
	dirs, err := workingDirs(collector.AskDisks(ctx, b))
	doubtful := func(dir kmsg.DescribeLogDirsResponseDir) bool {
		return inDoubt(dir.TotalBytes, dir.UsableBytes, threshold)
	}
	held := d.held // only the one who asks changes it
	if collector.Ask != nil && now.Sub(d.weighed).Abs() > growthWindow && slices.ContainsFunc(dirs, doubtful) {
		held, d.weighed = map[string]int64{}, now
		listed, _ := workingDirs(collector.Ask(ctx, b)) // without an answer, the disk counts as Kafka's
		for _, dir := range listed {
			held[dir.Dir] = heldIn(&dir)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if d.asking, d.held, d.err = false, held, err; err != nil {
		if d.failures++; d.failures > 1 {
			d.dirs = nil
		}
		return
	}
	earlier := d.dirs
	d.failures, d.dirs = 0, make([]disk, len(dirs))
	for i, dir := range dirs {
		d.dirs[i].Disk = query.Disk{Broker: b.ID, Path: dir.Dir}
		if same := slices.IndexFunc(earlier, func(e disk) bool { return e.Path == dir.Dir }); same >= 0 {
			d.dirs[i] = earlier[same]
		}
		d.dirs[i].note(now, &dir)
	}
}

// What a broker may claim about its log directories.
const maxDirs, maxPath = 128, 1024

func pathOf(dir *kmsg.DescribeLogDirsResponseDir) string {
	return strings.ToValidUTF8(dir.Dir[:min(len(dir.Dir), maxPath)], "")
}

// heldIn returns the bytes of the replicas in a directory.
func heldIn(dir *kmsg.DescribeLogDirsResponseDir) (bytes int64) {
	for _, topic := range dir.Topics {
		for _, log := range topic.Partitions {
			bytes += min(max(log.Size, 0), maxLog)
		}
	}
	return bytes
}

// workingDirs returns the directories of an answer that have a size, by path and each once.
func workingDirs(resp *kmsg.DescribeLogDirsResponse, err error) ([]kmsg.DescribeLogDirsResponseDir, error) {
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, err
	}
	byPath := map[string]kmsg.DescribeLogDirsResponseDir{}
	for _, dir := range resp.Dirs {
		if dir.ErrorCode == 0 && dir.TotalBytes > 0 && dir.UsableBytes >= 0 && len(byPath) < maxDirs {
			byPath[pathOf(&dir)] = dir
		}
	}
	var dirs []kmsg.DescribeLogDirsResponseDir
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		dirs = append(dirs, byPath[path])
		dirs[len(dirs)-1].Dir = path
	}
	if dirs == nil {
		return nil, errors.New("it names no working log directory with its free space")
	}
	return dirs, nil
}

// judge marks the disks that are filling up. Other files may take most of a large disk, as on a laptop, and still
// leave room for many times the replicas. The caller holds mu.
func (w *disks) judge(threshold int) {
	var filling map[int32]bool
	for id, b := range w.brokers {
		for i := range b.dirs {
			d := &b.dirs[i]
			held, weighed := b.held[d.Path]
			harmless := weighed && inDoubt(d.TotalBytes, d.FreeBytes, threshold) && held < d.FreeBytes/10
			if d.Filling = d.Percent >= threshold && !harmless; d.Filling && !d.Cordoned {
				goals.Put(&filling, id, true)
			}
		}
	}
	w.filling.Store(&filling)
}

// report returns all disks, and the brokers that have twice failed to tell theirs.
func (w *disks) report(threshold int) (all []query.Disk, unchecked map[int32]string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.judge(threshold)
	for _, id := range slices.Sorted(maps.Keys(w.brokers)) {
		b := w.brokers[id]
		for _, d := range b.dirs {
			all = append(all, d.Disk)
		}
		if b.failures > 1 {
			goals.Put(&unchecked, id, b.err.Error())
		}
	}
	return all, unchecked
}

// Filling returns the brokers that new partitions should avoid. The caller must not change the result.
func (b *Balancer) Filling() map[int32]bool {
	if filling := b.disks.filling.Load(); filling != nil {
		return *filling
	}
	return nil
}
