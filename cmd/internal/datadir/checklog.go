package datadir

// This file decides whether YAKt may continue a metadata log in Apache's layout, that is, in the files of a Kafka node. A
// take-over, `migrate in` and the rehearsal all use this one check, and a restore uses most of it. It replays the whole
// log, and looks at the resulting image, which is the state of all metadata at one offset.

import (
	"fmt"
	"io"
	"strings"

	"yakt/cmd/internal/observe/progress"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// UnfitError is the error for a log that YAKt can read, but must not continue.
type UnfitError string

func (u UnfitError) Error() string { return string(u) }

// CheckLog is the check that a log in Apache's layout passes before YAKt continues it. It returns the
// image at the end of the log, also with an UnfitError. Like replayAndFindStart, it may move the start of the log.
func CheckLog(log *migrate.Apache, steps *progress.Reporter) (*image.Image, error) {
	img, err := replayAndFindStart(log, steps)
	if err != nil {
		return nil, err
	}
	return img, CheckEnd(img, log.VoterIDs())
}

// CheckBackup is CheckLog with the check of CheckRestorable.
func CheckBackup(log *migrate.Apache, steps *progress.Reporter) (*image.Image, error) {
	img, err := replayAndFindStart(log, steps)
	if err != nil {
		return nil, err
	}
	return img, CheckRestorable(img)
}

// CheckRestorable is CheckEnd for a restore. It accepts nodes of any release: they may have been upgraded or removed since,
// and no controller is left that could record that.
func CheckRestorable(img *image.Image) error { return unfit(metadataProblems(img)) }

// ReplayForRestore returns the image at the end of a log, and prepares the log for a restore. A metadata transaction that
// is open there is aborted, because the controllers that could end it are gone.
func ReplayForRestore(log *migrate.Apache, steps *progress.Reporter) (*image.Image, error) {
	img, err := replayAndFindStart(log, steps)
	if err != nil || !img.InTransaction() {
		return img, err
	}

	edit := img.Edit()
	edit.Replay(&records.AbortTransaction{}, img.EndOffset()-1)
	aborted := edit.Image()
	log.AbortTransaction(func(leaderChange records.Batch, w io.Writer) error {
		start := aborted.Edit()
		start.ReplayBatch(leaderChange)
		return start.Image().WriteCheckpoint(w, leaderChange.Timestamp())
	})
	return aborted, nil
}

// replayAndFindStart returns the image at the end of a log.
//
// It may also move the start of the log, in memory only. YAKt's nodes drop each batch that breaks the rule of
// records.Sequence; such a batch "does not count". By that rule, the batches of one transaction have the same leader
// epoch, consecutive offsets and consecutive timestamps.
//
// Apache's metadata transactions (KIP-868) need not have that form, and the rule cannot change, since all releases of
// YAKt must count alike. So such a log starts at a checkpoint after the last of these transactions.
// Otherwise the nodes would drop committed records.
func replayAndFindStart(log *migrate.Apache, steps *progress.Reporter) (*image.Image, error) {
	var finder startFinder
	if log.Checkpoint != nil {
		finder.sequence = records.Sequence{End: log.Checkpoint.EndOffset, Epoch: log.Checkpoint.Epoch}
	}
	img, err := replayApache(log, steps, finder.afterBatch)
	if err != nil {
		return nil, err
	}

	start := finder.start
	if start != nil {
		id := records.SnapshotID{EndOffset: start.EndOffset(), Epoch: start.Epoch()}
		log.StartAt(id, func(w io.Writer) error { return start.WriteCheckpoint(w, start.Timestamp()) })
	}
	return img, nil
}

// A startFinder follows a replay, and finds the place from which on records.Sequence counts each batch of the log.
type startFinder struct {
	// sequence applies YAKt's rule to the batches after start.
	sequence records.Sequence
	// needsNewStart says that a batch has not counted, and that the replay is still inside a transaction.
	needsNewStart bool
	// start is the image at the place that has been found. It is nil if the log can start where it does.
	start *image.Image
}

// afterBatch takes a batch that has just been replayed on edit.
func (f *startFinder) afterBatch(batch records.Batch, edit *image.Edit) {
	// This hides no damage. Package migrate has refused a log with a gap or a falling epoch when it read the files.
	if _, err := f.sequence.Next(batch, batch.LeaderEpoch()); err != nil {
		f.needsNewStart = true
	}

	// A checkpoint cannot end inside a transaction, so the new start waits for its end.
	if f.needsNewStart && !edit.View().InTransaction() {
		f.start = edit.Image()
		f.sequence = records.Sequence{End: batch.EndOffset(), Epoch: batch.LeaderEpoch()}
		f.needsNewStart = false
	}
}

// CheckEnd checks the image at the end of a log, and returns an UnfitError with all its problems. It is the part of
// CheckLog that a log needs again after it has grown. voters has the ids of the log's controllers.
func CheckEnd(img *image.Image, voters []int32) error {
	if isConfluentServer(img) {
		return UnfitError(confluentProblem)
	}
	return unfit(append(metadataProblems(img), releaseProblems(img, voters)...))
}

// metadataProblems returns what YAKt cannot continue in an image, whichever releases the nodes run.
func metadataProblems(img *image.Image) []string {
	var problems []string
	for _, f := range UnsupportedFeatures(img) {
		problems = append(problems, fmt.Sprintf("YAKt does not support %s=%d; run: kafka-features.sh "+
			"--bootstrap-server BROKER downgrade --feature %[1]s=%[3]d", f.Name, f.Level, f.Highest))
	}

	// During a migration from ZooKeeper (KIP-866), a broker in ZooKeeper mode fetches no metadata, but waits for Apache's
	// controller to send it. YAKt sends none, so that broker would never learn of a new leader.
	for broker := range img.Brokers() {
		if broker.IsMigratingZkBroker && !broker.Fenced {
			problems = append(problems, fmt.Sprintf("broker %d still runs in ZooKeeper mode; "+
				"finish that migration with Kafka 3.9 first", broker.ID))
			break
		}
	}

	// YAKt's own log never has an incomplete transaction, so it cannot begin with one.
	if img.InTransaction() {
		problems = append(problems, fmt.Sprintf("the log has an unfinished metadata transaction at offset %d; "+
			"start the old controllers so that they end the transaction, then stop them and retry", img.Stable().EndOffset()))
	}
	return problems
}

// unfit returns an UnfitError with some problems, or nil without any.
func unfit(problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return UnfitError(strings.Join(problems, "; "))
}

// Feature is one of Kafka's versioned features (KIP-584), such as metadata.version.
type Feature struct {
	Name string
	// Level is the level that a log has.
	Level int16
	// Highest is the highest level that YAKt supports. It is 0 for a feature that YAKt does not know.
	Highest int16
}

// UnsupportedFeatures returns the features whose level in an image is too high for this release. It is the part of
// CheckLog that also applies to a log of YAKt's own.
func UnsupportedFeatures(img *image.Image) []Feature {
	highest := map[string]int16{}
	for _, f := range records.SupportedFeatures() {
		highest[f.Name] = f.Max
	}

	var unsupported []Feature
	for name, level := range img.Features() {
		if level > highest[name] {
			unsupported = append(unsupported, Feature{Name: name, Level: level, Highest: highest[name]})
		}
	}
	return unsupported
}

// LastContinuation returns the latest place at which other controllers have continued a log, as after a migration or a
// restore, or nil.
func LastContinuation(img *image.Image) *records.Continuation {
	var last *records.Continuation
	for next := img.ContinuationAfter(0); next != nil; next = img.ContinuationAfter(next.Epoch) {
		last = next
	}
	return last
}
