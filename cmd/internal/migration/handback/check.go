package handback

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/peers"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/raftlog"
	"yakt/records"
)

// checkSelf rehearses the hand-back on this node.
func (m *Member) checkSelf() Node {
	m.checking.Lock()
	defer m.checking.Unlock()
	log, own := m.log.Load(), m.diskSteps()
	n := Node{ID: own.Node, State: Ready, Dir: own.ApacheDir, Problems: checkProperties(m.settings)}
	size, err := logSize(log)
	if err == nil {
		_, epoch := log.Leader()
		n.Owner, err = own.Check(epoch, size)
	}
	if err != nil {
		n.Problems = append(n.Problems, err.Error())
	}
	if apacheDir(m.settings) == "" {
		n.Notes = append(n.Notes, "its properties name no directory; give Apache's controller log.dirs="+n.Dir)
	}
	if _, err := os.Stat(n.Dir); errors.Is(err, os.ErrNotExist) && len(n.Problems) == 0 {
		n.Notes = append(n.Notes, fmt.Sprintf("%s does not exist; if it needs a volume, or another owner than %s, "+
			"prepare it first", n.Dir, n.Owner))
	}
	if len(n.Problems) > 0 {
		n.State = NotReady
	}
	return n
}

// checkProperties finds the flags that make this node differ from the controller which Apache would
// start with the same properties. Keys that they lack are left to Apache's own file.
func checkProperties(s config.Settings) (problems []string) {
	differs := func(key, own string) {
		problems = append(problems, fmt.Sprintf("its properties have %s=%s, but Apache's controller needs %s; "+
			"correct them, and restart the node", key, s.Properties[key], own))
	}
	value := func(key string) string { return strings.TrimSpace(s.Properties[key]) }
	if id, err := strconv.Atoi(value("node.id")); err == nil && id != int(s.NodeID) {
		differs("node.id", fmt.Sprint(s.NodeID))
	}
	if slices.Contains(config.List(value("process.roles")), "broker") {
		differs("process.roles", "only the role controller")
	}
	if names := config.List(value("controller.listener.names")); len(names) > 0 &&
		!strings.EqualFold(names[0], s.ListenerName) {
		differs("controller.listener.names", s.ListenerName+" first")
	}
	_, port, _ := net.SplitHostPort(s.Addr)
	isOwn := func(l string) bool {
		return strings.HasPrefix(strings.ToUpper(l), s.ListenerName+"://") && strings.HasSuffix(l, ":"+port)
	}
	if all := config.List(value("listeners")); len(all) > 0 && !slices.ContainsFunc(all, isOwn) {
		differs("listeners", s.ListenerName+"://"+s.Addr)
	}
	return problems
}

// logSize returns the bytes of the log and its checkpoints.
func logSize(log *raftlog.Log) (size int64, err error) {
	for _, id := range snapshots(log) {
		file, err := log.OpenSnapshot(id)
		if err != nil {
			return 0, err
		}
		size += file.Size()
		file.Close()
	}
	err = eachBatch(log, func(b records.Batch) { size += int64(len(b)) })
	return size, err
}

func snapshots(log *raftlog.Log) []records.SnapshotID {
	oldest, found := log.OldestSnapshot()
	latest, _ := log.LatestSnapshot()
	if !found {
		return nil
	}
	return slices.Compact([]records.SnapshotID{oldest, latest})
}

// eachBatch calls f with the committed batches. It skips those that a snapshot replaces meanwhile.
func eachBatch(log *raftlog.Log, f func(records.Batch)) error {
	for offset, end := log.StartOffset(), log.EndOffset(); offset < end; {
		data, err := log.Read(offset, 1<<20)
		if start := log.StartOffset(); err != nil && offset < start {
			offset, err = start, nil
		}
		for err == nil && len(data) > 0 {
			var b records.Batch
			if b, data, err = records.ParseBatch(data); err == nil {
				f(b)
				offset = b.EndOffset()
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// balancerTimeout lets the balancer finish a round, such as the one that cancels moves after an undo.
const balancerTimeout = 3 * time.Second

// checkGoals returns a problem while the balancer has throttles, or may set some before the last
// entry. Apache's controller would leave them for ever.
//
// A move cannot be cancelled while its partition has no leader. So that there is always a way back,
// throttles are no problem once all goals are undone. The notes then say how to remove them.
func (m *Member) checkGoals(ctx context.Context) (problems []string) {
	ctx, cancel := context.WithTimeout(ctx, balancerTimeout)
	defer cancel()
	for {
		p := m.controller.GoalProgress()
		if p == nil { // this node no longer leads, so it will commit nothing
			return nil
		}
		rests := p.State == query.GoalsReached || p.State == query.GoalsPaused
		switch {
		case rests && !query.Throttling(m.controller.Image()):
			return nil
		case peers.Pause(ctx, 50*time.Millisecond):
		case len(p.Goals) == 0:
			return nil
		default:
			return []string{"the balancer is not done, and Apache's controller would leave its throttles for ever; " +
				"run `yakt goals --pause`, and wait until `yakt goals` lists no running move. " +
				"To cancel the moves instead, remove each goal with --undo"}
		}
	}
}

// firstWithVoters is the first metadata.version of Kafka 3.9. Older releases know no voters in the log.
const firstWithVoters records.MetadataVersion = 21

// oldestKafka returns the oldest release that knows all feature levels in the log, such as 4.1.
// A level that was lowered again counts while the log has its record.
func oldestKafka(log *raftlog.Log, img *image.Image) (string, error) {
	newest := max(firstWithVoters, img.MetadataVersion())
	see := func(r records.Record) {
		if f, ok := r.(*records.FeatureLevel); ok {
			newest = max(newest, introducedBy(f))
		}
	}
	for _, id := range snapshots(log) {
		file, err := log.OpenSnapshot(id)
		if err == nil {
			err = errors.Join(datadir.EachRecord(io.NewSectionReader(file, 0, file.Size()), see), file.Close())
		}
		if err != nil {
			return "", err
		}
	}
	err := eachBatch(log, func(b records.Batch) {
		for raw, err := range b.Records() {
			if err == nil && !b.Control() && records.KeyOf(raw.Value) == records.KeyFeatureLevel {
				all, _ := b.Decode() // the node has applied it
				for _, r := range all {
					see(r)
				}
				return
			}
		}
	})
	release, _, _ := strings.Cut(newest.String(), "-")
	return release, err
}

// introducedBy returns the first metadata.version whose clusters have a feature level by default.
func introducedBy(f *records.FeatureLevel) records.MetadataVersion {
	if f.Name == records.FeatureMetadataVersion {
		return records.MetadataVersion(f.Level)
	}
	reaches := func(d *records.FeatureLevel) bool { return d.Name == f.Name && d.Level >= f.Level }
	for v := records.MinMetadataVersion; f.Level > 0 && v <= records.LatestMetadataVersion; v++ {
		if slices.ContainsFunc(records.FeatureDefaults(v), reaches) {
			return v
		}
	}
	return 0
}
