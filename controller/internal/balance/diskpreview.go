package balance

// This file has the part of a preview that concerns log directories.

import (
	"fmt"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
)

// addLocalCopies is addCopies for the moves within a broker. They have a throttle of their own, so they run beside the others.
func (v *previewer) addLocalCopies(preview *report.Preview) {
	// It takes about a second until a listing shows the end of a move.
	const overhead = 1.0 / localSlotsPerBroker

	seconds := map[int32]float64{}
	v.cluster.EachLocalCopy(v.state, v.scan.Sizes, v.plan.Local, func(broker int32, bytes int64) {
		preview.Moves++
		preview.LocalMoves++
		if preview.Sized {
			preview.Bytes += bytes
			seconds[broker] += float64(bytes)/(rateReached*float64(preview.Rate)) + overhead
			preview.Seconds = max(preview.Seconds, int64(seconds[broker])+1)
		}
	})
}

// listLocalTasks adds the moves within a broker to the rows of Kafka's tool, as their log_dirs.
func (v *previewer) listLocalTasks(preview *report.Preview) {
	rowOf := map[image.Place]int{}
	for i, row := range preview.Assignments {
		rowOf[image.Place{Topic: row.Topic, Partition: row.Partition}] = i
	}

	for _, task := range v.plan.Local {
		t, p := v.cluster.Partition(task.PartitionKey)
		place := image.Place{Topic: t.Name, Partition: task.ID}
		if _, hasRow := rowOf[place]; !hasRow {
			rowOf[place] = len(preview.Assignments)
			replicas := v.state.Moves[task.PartitionKey].Target(p)
			preview.Assignments = append(preview.Assignments, report.PartitionOrder{Topic: t.Name, Partition: task.ID, Replicas: replicas})
		}

		preview.Assignments[rowOf[place]].SetLogDir(task.Broker, task.To)
	}
}

// notesOnDisks says what an operator should know about the goals for directories.
func (v *previewer) notesOnDisks() (notes []string) {
	for _, reason := range v.plan.Detours {
		notes = append(notes, "Some replicas move to other brokers instead of another disk of their own. "+reason)
	}

	for _, d := range v.scan.Disks {
		subject := fmt.Sprintf("The log directory %.200q of broker %d", d.Path, d.Broker)
		if _, whyNot := cordonFor(v.cluster, d); whyNot != "" && d.Dir.Path != "" && !d.Dir.Failed {
			notes = append(notes, fmt.Sprintf("%s gets no cordon against new replicas, because %s. The controller chooses another directory "+
				"for each new replica instead.", subject, whyNot))
		}
		if v.holdsMetadataLog(d) {
			notes = append(notes, subject+" also has the broker's copy of the metadata log, which no drain moves. "+
				"If the broker starts without it, it fetches that log again.")
		}
		if !d.Answered && d.Doubt != "" {
			notes = append(notes, d.Doubt)
		}
	}

	var warned []int32
	for _, task := range v.plan.Local {
		if slices.Contains(warned, task.Broker) {
			continue
		}
		warned = append(warned, task.Broker)
		if risk := v.cluster.WhyLocalMovesAreRisky(task.Broker); risk != "" {
			notes = append(notes, risk+" So an undo lets its running moves finish.")
		}
		if hasOwnConfig(v.cluster.Image, task.Broker, goals.LocalRateConfig) {
			notes = append(notes, fmt.Sprintf("Broker %d has its own %s, which overrides the balancer's throttle rate.",
				task.Broker, goals.LocalRateConfig))
		}
	}
	return notes
}

// noteOnUnrelievedDisks says why a rebalance leaves some directories too full, although their brokers have others, or returns "".
func (v *previewer) noteOnUnrelievedDisks() string {
	const maxNamed = 3
	unrelieved := v.plan.Unrelieved

	var sentences []string
	for _, u := range unrelieved[:min(len(unrelieved), maxNamed)] {
		sentences = append(sentences, fmt.Sprintf("The log directory %.200q of broker %d stays beyond the disk limit of %d %%, "+
			"because neither another broker nor another of its disks can take enough replicas. %s",
			u.Path, u.Broker, v.state.DiskLimit(), u.WhyNotLocal))
	}
	if len(unrelieved) > maxNamed {
		sentences = append(sentences, fmt.Sprintf("In all, %d log directories stay beyond that limit.", len(unrelieved)))
	}
	return strings.Join(sentences, " ")
}

func (v *previewer) holdsMetadataLog(d *workplan.DrainedDisk) bool {
	b, registered := v.cluster.Image.Broker(d.Broker)
	if !registered || v.cluster.Configs == nil {
		return false
	}
	settings, _ := v.cluster.Configs.DirSettings(b)
	return samePath(settings.MetadataDir, d.Path)
}
