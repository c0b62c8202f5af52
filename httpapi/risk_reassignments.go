package httpapi

// This file gathers the facts for the risks of reassignments, as far as the caller may see them.

import (
	"context"

	"yakt/controller/access"
	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
)

// previewReassignments returns the risks of a valid plan, and the plan that would undo it.
func (s *Server) previewReassignments(r *changeRequest, entries []api.Assignment) (found []risks.Risk, rollback []report.PartitionOrder) {
	v := s.viewerOf(r.Request)
	var visible []report.PartitionOrder
	for _, a := range entries {
		if v.seesTopic(a.Topic) {
			visible = append(visible, report.PartitionOrder{Topic: a.Topic, Partition: a.Partition, Replicas: a.Replicas})
		}
	}
	var unchecked []risks.Risk
	if len(visible) < len(entries) {
		unchecked = append(unchecked, risks.Unchecked("some partitions", "that needs DESCRIBE on their topics"))
	}

	forecast := s.config.Admin.ForecastReassignments(r.ctx, visible)
	if hidden := v.hideStalls(&forecast); hidden {
		unchecked = append(unchecked, risks.Unchecked("writes during the move", "that needs DESCRIBE_CONFIGS on the topic"))
	}
	var inactive map[int32]string
	if v.may(access.Describe, access.Cluster) {
		inactive = inactiveBrokers(v.image)
	} else {
		forecast = withoutClusterFacts(forecast)
		unchecked = append(unchecked, risks.Unchecked("brokers, disks, racks and goals", "that needs DESCRIBE on the cluster"))
	}

	for _, move := range forecast.Moves {
		rollback = append(rollback, report.PartitionOrder{Topic: move.Topic, Partition: move.Partition, Replicas: move.Settled})
	}
	return append(risks.OfReassignments(forecast, inactive), unchecked...), rollback
}

// hideStalls removes what would reveal a min.insync.replicas that the caller may not see. It reports whether that leaves a
// check out, whatever its result was.
func (v viewer) hideStalls(forecast *report.Forecast) (hidden bool) {
	for i := range forecast.Moves {
		move := &forecast.Moves[i]
		if !v.seesConfigs(image.ConfigTopic, move.Topic) {
			move.Stalls = false
			move.WhyStallUnknown = ""
			hidden = true
		}
	}
	return hidden && len(forecast.Receivers) > 0
}

// withoutClusterFacts keeps only what follows from the topics and their configs.
func withoutClusterFacts(forecast report.Forecast) (kept report.Forecast) {
	for _, m := range forecast.Moves {
		move := report.MoveForecast{PartitionOrder: m.PartitionOrder, Settled: m.Settled, Factor: m.Factor, Stalls: m.Stalls}
		move.FormerTargets, move.Cancellable = m.FormerTargets, m.Cancellable
		kept.Moves = append(kept.Moves, move)
	}
	for _, r := range forecast.Receivers {
		kept.Receivers = append(kept.Receivers, report.ReceiverForecast{Broker: r.Broker})
	}
	return kept
}

// inactiveBrokers returns the state of each broker that is fenced or stopping.
func inactiveBrokers(img *image.Image) map[int32]string {
	states := map[int32]string{}
	for b := range img.Brokers() {
		if !b.Active() {
			states[b.ID] = brokerState(b)
		}
	}
	return states
}

// cancellationRisks returns the risks for those of some partitions that are being reassigned.
func (s *Server) cancellationRisks(ctx context.Context, v viewer, selected []image.Place, refusals []refusedCancellation) []risks.Risk {
	messages := map[image.Place]string{}
	for _, refusal := range refusals {
		messages[refusal.at] = refusal.problem.Detail
	}

	seesGoals := v.may(access.Describe, access.Cluster)
	var cancellations []risks.Cancellation
	for _, at := range selected {
		t, exists := v.image.TopicByName(at.Topic)
		if !exists {
			continue
		}
		if p, _ := t.Partition(at.Partition); !p.Reassigning() {
			continue
		}
		running := v.reassignmentAt(at)
		cancellations = append(cancellations, risks.Cancellation{
			Place:      at,
			Adding:     running.AddingReplicas,
			Replicas:   running.Replicas,
			Removing:   running.RemovingReplicas,
			ISR:        running.ISR,
			ByBalancer: seesGoals && isTrue(running.ByBalancer),
			Refusal:    messages[at],
		})
	}
	s.addOriginalReplicas(ctx, v, cancellations)
	return risks.OfCancellations(cancellations)
}

// addOriginalReplicas looks up where the partitions were before their moves. Only the history knows that for a changed move.
func (s *Server) addOriginalReplicas(ctx context.Context, v viewer, cancellations []risks.Cancellation) {
	var visible []events.PartitionID
	for _, c := range cancellations {
		if v.seesTopic(c.Topic) {
			visible = append(visible, events.PartitionID(c.Place))
		}
	}
	if s.config.History == nil || len(visible) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	originals, _ := events.ReplicasBeforeReassignment(ctx, s.config.History, visible) // After an error it has merely found fewer.
	for i, c := range cancellations {
		cancellations[i].Original = originals[events.PartitionID(c.Place)]
	}
}
