package httpapi

// This file has POST /v1/elections, which is behind `yakt elect`. It builds on Kafka's ElectLeaders (KIP-460), and has
// the same two kinds of elections:
//
//   - A preferred election gives a partition back to its first replica.
//   - An unclean election gives a partition without a leader any running replica, even one that lacks acknowledged
//     records. Those are then lost, so the request is only a dry run unless it accepts the loss.
//
// A third kind ends the wait of partitions for their replicas' logs after a restore. It can lose records too.
//
// The code here finds the partitions that need an election, and sums up the outcome. The controller picks the leaders.

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/health"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

// electionRoutes returns the route of /v1/elections.
func (s *Server) electionRoutes() []route {
	return []route{{
		method:      "POST",
		pattern:     "/v1/elections",
		summary:     "Run preferred or unclean leader elections, or those after a restore",
		description: "It needs the permission Alter on the cluster. The status is 200 even if some elections fail.",
		change:      changeOrPreviewBy(s.elect),
	}}
}

const (
	// electLeadersVersion is the newest version of Kafka's ElectLeaders.
	electLeadersVersion = 2
	// uncleanElectionType asks ElectLeaders for unclean elections. The default, 0, asks for preferred ones.
	uncleanElectionType = 1
	// electionsAtOnce is the most partitions in one ElectLeaders request. It is below the number that one request may
	// change, above which the controller refuses it as a whole.
	electionsAtOnce = 5000
)

// elect holds the elections that a request asks for, or only says what they would do.
func (s *Server) elect(r *changeRequest, body api.ElectionsRequest) (api.Elections, error) {
	// Unlike with other changes, the controller does not check this: controller.Elections trusts its caller.
	if p := s.checkPermission(r.Request, access.Alter, access.Cluster); p != nil {
		return api.Elections{}, p
	}

	unclean := isTrue(body.Unclean)
	if body.Broker != nil && !unclean {
		return api.Elections{}, rest.BadRequest("A broker can be chosen only for an unclean election; " +
			"to move leadership off a broker, use `yakt demote ID --yes`.")
	}

	restored := isTrue(body.Restored)
	if restored && unclean {
		return api.Elections{}, rest.BadRequest("The elections after a restore and unclean elections follow different rules; request only one kind.")
	}
	if isTrue(body.IncludeEmpty) && !restored {
		return api.Elections{}, rest.BadRequest("Empty partitions can be included only in the elections after a restore; " +
			"`yakt elect --restored --include-empty` previews those.")
	}

	run := electionRun{
		server:  s,
		request: r,
		before:  s.viewerOf(r.Request),
		unclean: unclean,
		winner:  body.Broker,
		result:  api.Elections{DryRun: body.IsPreview(), Partitions: []api.Election{}},

		restored:     restored,
		includeEmpty: isTrue(body.IncludeEmpty),
	}
	run.restore = run.before.image.Restore()

	due, p := run.duePartitions(body)
	if p != nil {
		return api.Elections{}, p
	}
	for chunk := range slices.Chunk(due, electionsAtOnce) {
		if err := run.hold(chunk); err != nil {
			return api.Elections{}, run.failure(err)
		}
	}

	run.result.Offset = s.config.Controller.Image().EndOffset()
	return run.result, nil
}

// electionRun holds the elections of one HTTP request, and collects their outcome.
type electionRun struct {
	server  *Server
	request *changeRequest
	// before has the metadata from before the first election, and tells which topics the caller may see.
	before viewer
	// unclean says that the request asks for unclean elections, and not for preferred ones.
	unclean bool
	// winner is the broker that is to win the unclean elections. If it is nil, the controller chooses.
	winner *int32
	// restored says that the request ends the waits after a restore, and includeEmpty that it covers those of empty partitions.
	restored, includeEmpty bool
	// restore is that of the metadata in before. It may be nil.
	restore *image.Restore

	// result is the response, as far as the elections have got.
	result api.Elections
	// listedElected counts the successful elections in result.Partitions.
	listedElected int
	// listedFailed counts the failed elections in result.Partitions.
	listedFailed int
}

// duePartitions returns the partitions that a request covers and that need its kind of election, topic by topic.
func (e *electionRun) duePartitions(body api.ElectionsRequest) ([]image.Place, *rest.Problem) {
	img := e.before.image
	demoted := report.Demoted(img)

	var due []image.Place
	addIfDue := func(t *image.Topic, id int32, p *image.Partition) (goOn bool) {
		covered := body.Partition == nil || id == *body.Partition
		if covered && e.needsElection(p, demoted) {
			due = append(due, image.Place{Topic: t.Name, Partition: id})
		}
		return true
	}

	if body.Topic == nil {
		if body.Partition != nil {
			return nil, rest.BadRequest("A partition needs its topic; add the field topic.")
		}
		// This visits each partition that its preferred leader does not lead, including those without a leader.
		img.EachUnpreferred(image.Place{}, addIfDue)
		return due, nil
	}

	topic, ok := img.TopicByName(*body.Topic)
	if !ok {
		return nil, unknownTopic(*body.Topic)
	}
	if body.Partition != nil {
		id := *body.Partition
		if id < 0 || int(id) >= topic.NumPartitions() {
			// Kafka's ElectLeaders tells this caller that the partition does not exist, but not the topic's size.
			if !e.before.seesTopic(topic.Name) {
				message := fmt.Sprintf("Topic %s has no partition %d; check the number.", rest.Quoted(topic.Name), id)
				return nil, rest.KafkaProblem(kerr.UnknownTopicOrPartition, message)
			}
			return nil, unknownPartition(topic, id)
		}
	}

	for id, p := range topic.Partitions() {
		addIfDue(topic, id, &p)
	}
	return due, nil
}

// needsElection reports whether a partition needs the request's kind of election. demoted has the brokers that an
// operator has told to lead only where no other can.
func (e *electionRun) needsElection(p *image.Partition, demoted map[int32]bool) bool {
	if e.restored {
		return e.restore.AwaitsLogs(p)
	}
	if !p.HasLeader() {
		return true
	}
	if e.unclean {
		return false
	}

	// Electing a demoted broker would undo the demotion.
	preferred := p.Preferred()
	return p.Leader != preferred && !demoted[preferred]
}

// hold holds the elections of some partitions with one request to the controller, and adds them to the result.
func (e *electionRun) hold(partitions []image.Place) error {
	req := e.electLeadersRequest(partitions)
	var elections *controller.Elections
	if admin := e.server.config.Admin; e.restored {
		elections = admin.ElectionsAfterRestore(req, e.includeEmpty)
	} else {
		elections = admin.ElectionsByLogs(e.request.ctx, req, e.winner)
	}

	e.request.validateOnly = e.result.DryRun
	outcome, err := e.server.run(e.request, elections)
	if err != nil {
		return err
	}
	if outcome.Refusal != nil {
		outcome.Kafka = plan.ElectLeadersRefusal(req, outcome.Refusal)
	}
	resp := outcome.Kafka.(*kmsg.ElectLeadersResponse)
	if err := rest.KafkaError(resp.ErrorCode, nil); err != nil {
		return err
	}

	after := e.server.config.Controller.Image()
	if e.result.DryRun {
		after = outcome.After()
	}
	e.addOutcomes(resp, elections.Findings, after)
	return nil
}

// failure returns the error of the whole request after hold has failed with err.
func (e *electionRun) failure(err error) error {
	// err may say that nothing was changed. That is no longer true once an earlier call has elected leaders.
	changedLeaders := e.result.Elected > 0 && !e.result.DryRun
	if !changedLeaders {
		return err
	}
	return rest.NewProblem(http.StatusGatewayTimeout, "The elections stopped after %d of them: %v", e.result.Elected, err)
}

// electLeadersRequest returns Kafka's request for some partitions. Those of one topic must follow each other.
func (e *electionRun) electLeadersRequest(partitions []image.Place) *kmsg.ElectLeadersRequest {
	req := kmsg.NewPtrElectLeadersRequest()
	req.SetVersion(electLeadersVersion)
	if e.unclean {
		req.ElectionType = uncleanElectionType
	}

	for i, at := range partitions {
		beginsTopic := i == 0 || at.Topic != partitions[i-1].Topic
		if beginsTopic {
			req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: at.Topic})
		}
		topic := &req.Topics[len(req.Topics)-1]
		topic.Partitions = append(topic.Partitions, at.Partition)
	}
	return req
}

// addOutcomes adds each partition of the controller's response to the result. after has the new leaders.
func (e *electionRun) addOutcomes(resp *kmsg.ElectLeadersResponse, findings map[image.Place]report.Finding, after *image.Image) {
	for _, topic := range resp.Topics {
		for _, partition := range topic.Partitions {
			// The controller was quicker, and the partition has such a leader by now.
			if partition.ErrorCode == kerr.ElectionNotNeeded.Code {
				continue
			}

			at := image.Place{Topic: topic.Topic, Partition: partition.Partition}
			outcome := api.Election{Topic: at.Topic, Partition: at.Partition, Leader: partitionAt(after, at).Leader}
			finding := findings[at] // This is what the brokers have said about their logs.

			if err := rest.KafkaError(partition.ErrorCode, partition.ErrorMessage); err != nil {
				outcome.Detail = err.Error()
				e.recordWaiting(partition.ErrorCode, finding)
			} else {
				outcome.Elected = true
				before := partitionAt(e.before.image, at)
				if e.restore.AwaitsLogs(&before) {
					before.ISR = nil // It only names the backup's leader.
				}
				outcome.Detail = describeRisk(before, outcome.Leader)
			}

			outcome.Detail = strings.TrimSpace(outcome.Detail + " " + finding.Text)
			e.addToResult(outcome)
		}
	}
}

// recordWaiting counts a failed election as waiting if a later attempt may succeed: the brokers have not shown yet that
// the new leader has all records. The finding has the controller's advice on when to try again, if there is any.
func (e *electionRun) recordWaiting(code int16, finding report.Finding) {
	// The controller uses two of Kafka's codes for this. REPLICA_NOT_AVAILABLE means that the brokers' reports were too
	// old by the time of the write. POLICY_VIOLATION with a wait means that the new leader may still lack records.
	evidenceOutdated := code == kerr.ReplicaNotAvailable.Code
	refusedForNow := code == kerr.PolicyViolation.Code && finding.Wait > 0
	if !evidenceOutdated && !refusedForNow {
		return
	}

	// The response has the longest of the waits.
	waitMillis := finding.Wait.Milliseconds() + 1 // Milliseconds rounds down.
	e.result.WaitMillis = max(e.result.WaitMillis, waitMillis)
	e.result.Waiting++
	if finding.Slow {
		e.result.Slow++
	}
}

// addToResult counts the outcome for one partition. It also lists it, if the caller may see its topic and the list has
// room. Successes and failures each have their own room, so that many of one kind cannot hide the other.
func (e *electionRun) addToResult(outcome api.Election) {
	var listed *int
	if outcome.Elected {
		e.result.Elected++
		listed = &e.listedElected
	} else {
		e.result.Failed++
		listed = &e.listedFailed
	}

	if *listed < health.MaxListed && e.before.seesTopic(outcome.Topic) {
		*listed++
		e.result.Partitions = append(e.result.Partitions, outcome)
	}
}

// partitionAt returns a partition, or one without replicas if it has been deleted.
func partitionAt(img *image.Image, at image.Place) image.Partition {
	if t, ok := img.TopicByName(at.Topic); ok {
		if p, ok := t.Partition(at.Partition); ok {
			return p
		}
	}
	return image.Partition{Leader: records.NoLeader}
}

// describeRisk says which records a partition loses with a new leader, or "" if that has all of them. before is the
// partition before the election.
func describeRisk(before image.Partition, leader int32) string {
	// The in-sync and the eligible leader replicas (KIP-966) have all records that were acknowledged with acks=all.
	// For acks=1 no election can promise that. A partition that had a leader
	// only gets a preferred election, whose winner is in sync.
	complete := slices.Concat(before.ISR, before.ELR)
	if before.HasLeader() || slices.Contains(complete, leader) {
		return ""
	}
	if len(complete) == 0 {
		return "No replica is known to have all acknowledged records. Records that the new leader does not have are lost."
	}

	var names []string
	for _, id := range complete {
		names = append(names, idText(id))
	}
	return "The new leader was out of sync, and only broker " + strings.Join(names, " or ") +
		" is known to have all acknowledged records. Records that the new leader does not have are lost."
}
