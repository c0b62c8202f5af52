package rollback

// Before a quorum hands its log back to Apache's controllers, each node checks that it could write Apache's directory,
// and that Apache's controller would start as this node with the same properties. This file has that check. It also
// finds the oldest release of Kafka that can read the log.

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

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/records"
	"yakt/wire/minrate"
)

const (
	// readBytes is how much of the log one read asks for.
	readBytes = 1 << 20
	// firstWithVoters is the first metadata.version of Kafka 3.9. Older releases know no voters in the log (KIP-853),
	// which each rollback writes.
	firstWithVoters records.MetadataVersion = 21
)

// checkSelf rehearses the rollback on this node.
func (m *Member) checkSelf(ctx context.Context) Node {
	m.checking.Lock()
	defer m.checking.Unlock()

	log := m.log.Load()
	steps := m.diskSteps()
	node := Node{ID: steps.Node, State: Ready, Dir: steps.ApacheDir, Problems: checkProperties(m.settings)}

	size, err := logSize(ctx, log)
	if err == nil {
		_, epoch := log.Leader()
		node.Owner, err = steps.Check(epoch, size)
	}
	if err != nil {
		node.Problems = append(node.Problems, err.Error())
	}

	if apacheDir(m.settings) == "" {
		node.Notes = append(node.Notes, "its properties specify no directory; give Apache's controller log.dirs="+node.Dir)
	}
	if len(node.Problems) > 0 {
		node.State = NotReady
		return node
	}

	if _, err := os.Stat(node.Dir); errors.Is(err, os.ErrNotExist) {
		node.Notes = append(node.Notes, fmt.Sprintf("%s does not exist, and will be created; if it needs a volume, "+
			"or an owner other than %s, create it yourself first", node.Dir, node.Owner))
	}
	return node
}

// checkProperties finds the properties that flags of this node override. Apache's controller has no such flags, so it
// would not be the voter that the last entry names. Keys that the properties lack are left to Apache's own file.
func checkProperties(s config.Settings) (problems []string) {
	value := func(key string) string { return strings.TrimSpace(s.Properties[key]) }
	mustBe := func(key, needed string) {
		problems = append(problems, fmt.Sprintf("its properties have %s=%s, but Apache's controller needs %s; "+
			"correct them, and restart the node", key, s.Properties[key], needed))
	}

	id, err := strconv.Atoi(value("node.id"))
	if err == nil && id != int(s.NodeID) {
		mustBe("node.id", fmt.Sprint(s.NodeID))
	}

	roles := config.SplitList(value("process.roles"))
	if slices.Contains(roles, "broker") {
		mustBe("process.roles", "only the role controller")
	}

	names := config.SplitList(value("controller.listener.names"))
	if len(names) > 0 && !strings.EqualFold(names[0], s.ListenerName) {
		mustBe("controller.listener.names", s.ListenerName+" first")
	}

	_, port, _ := net.SplitHostPort(s.Addr)
	isOwn := func(listener string) bool {
		hasOwnName := strings.HasPrefix(strings.ToUpper(listener), s.ListenerName+"://")
		return hasOwnName && strings.HasSuffix(listener, ":"+port)
	}
	listeners := config.SplitList(value("listeners"))
	if len(listeners) > 0 && !slices.ContainsFunc(listeners, isOwn) {
		mustBe("listeners", s.ListenerName+"://"+s.Addr)
	}
	return problems
}

// logSize returns the bytes of the log and its checkpoints.
func logSize(ctx context.Context, log *raftlog.Log) (size int64, err error) {
	for _, id := range snapshots(log) {
		file, err := log.OpenSnapshot(id)
		if err != nil {
			return 0, err
		}
		size += file.Size()
		file.Close()
	}

	err = eachBatch(ctx, log, func(batch records.Batch) { size += int64(len(batch)) })
	return size, err
}

// snapshots returns the oldest and the latest snapshot of a log, or fewer if it has fewer.
func snapshots(log *raftlog.Log) []records.SnapshotID {
	oldest, found := log.OldestSnapshot()
	latest, _ := log.LatestSnapshot()
	if !found {
		return nil
	}
	return slices.Compact([]records.SnapshotID{oldest, latest})
}

// eachBatch calls visit with the committed batches. It skips those that a snapshot replaces meanwhile. The reads
// count as progress within ctx, so that the command keeps waiting.
func eachBatch(ctx context.Context, log *raftlog.Log, visit func(records.Batch)) error {
	offset := log.StartOffset()
	end := log.EndOffset()
	for offset < end {
		data, err := log.Read(offset, readBytes)
		if err != nil {
			// The log may have dropped this part since the last read. Any other error is real.
			start := log.StartOffset()
			if offset >= start {
				return err
			}
			offset = start
		}

		minrate.Progress(ctx, len(data))
		for len(data) > 0 {
			batch, rest, err := records.ParseBatch(data)
			if err != nil {
				return err
			}
			visit(batch)
			offset = batch.EndOffset()
			data = rest
		}
	}
	return nil
}

// oldestKafka returns the oldest release that knows all feature levels in the log, such as 4.1.
// A level that was lowered again counts while the log has its record, since Apache's controller has to read that.
func oldestKafka(ctx context.Context, log *raftlog.Log, img *image.Image) (string, error) {
	needed := max(firstWithVoters, img.MetadataVersion())
	visit := func(record records.Record) {
		if level, ok := record.(*records.FeatureLevel); ok {
			needed = max(needed, introducedBy(level))
		}
	}

	for _, id := range snapshots(log) {
		if err := eachSnapshotRecord(ctx, log, id, visit); err != nil {
			return "", err
		}
	}

	err := eachBatch(ctx, log, func(batch records.Batch) {
		if !hasFeatureLevel(batch) {
			return
		}
		decoded, _ := batch.Decode() // It cannot fail, since the node has applied the batch.
		for _, record := range decoded {
			visit(record)
		}
	})

	release, _, _ := strings.Cut(needed.String(), "-") // 4.1-IV0 becomes 4.1.
	return release, err
}

// eachSnapshotRecord calls visit with each record of a snapshot. The reads count as progress within ctx.
func eachSnapshotRecord(ctx context.Context, log *raftlog.Log, id records.SnapshotID, visit func(records.Record)) error {
	file, err := log.OpenSnapshot(id)
	if err != nil {
		return err
	}
	err = datadir.EachRecord(minrate.MeterReader(ctx, io.NewSectionReader(file, 0, file.Size())), visit)
	return errors.Join(err, file.Close())
}

// hasFeatureLevel reports whether a batch has a FeatureLevel record, without the cost of decoding its records.
func hasFeatureLevel(batch records.Batch) bool {
	for raw, err := range batch.Records() {
		if err == nil && !batch.Control() && records.KeyOf(raw.Value) == records.KeyFeatureLevel {
			return true
		}
	}
	return false
}

// introducedBy returns the first metadata.version whose clusters have a feature level by default. It returns 0 for a
// feature that is off, or a level that no version has by default.
func introducedBy(feature *records.FeatureLevel) records.MetadataVersion {
	if feature.Name == records.FeatureMetadataVersion {
		return records.MetadataVersion(feature.Level)
	}
	if feature.Level <= 0 {
		return 0
	}

	reachesLevel := func(byDefault *records.FeatureLevel) bool {
		return byDefault.Name == feature.Name && byDefault.Level >= feature.Level
	}
	for version := records.MinMetadataVersion; version <= records.LatestMetadataVersion; version++ {
		if slices.ContainsFunc(records.FeatureDefaults(version), reachesLevel) {
			return version
		}
	}
	return 0
}
