package httpapi

// This file has the routes of /v1/reassignments (KIP-455): list and start; route_reassignments_cancel.go cancels. Changes build Kafka's
// AlterPartitionReassignments, so they set no throttle, unlike the goals of the balancer.

import (
	"fmt"
	"iter"
	"math"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/httpapi/risks"
)

// alterAssignmentsVersion is the newest version of Kafka's AlterPartitionReassignments.
const alterAssignmentsVersion = 1

// reassignmentRoutes returns the routes of /v1/reassignments.
func (s *Server) reassignmentRoutes() []route {
	topic := param{name: "topic", description: "Only the partitions of this topic.", schema: rest.NonEmptyStringSchema()}
	totals := param{
		name:        "totals",
		description: "If false, `total` counts only this page, which is quicker in a large cluster.",
		schema:      rest.BooleanSchema(),
	}
	paging := pageParameters("Only topics with this text in their name.", rest.StringSchema())
	return []route{{
		method:        "GET",
		pattern:       "/v1/reassignments",
		summary:       "List the reassignments in progress",
		description:   "Like Kafka's ListPartitionReassignments, the list covers all topics.",
		parameters:    append([]param{topic, totals}, paging...),
		needsDescribe: true,
		read:          s.listReassignments,
		responses:     jsonOf[api.ReassignmentPage](),
	}, {
		method:  "POST",
		pattern: "/v1/reassignments",
		summary: "Start reassignments, without a throttle",
		description: "The body has the format of kafka-reassign-partitions.sh. A reassignment replaces a running one of the " +
			"same partition. If any partition is refused, nothing changes. It needs the permission Alter on the cluster, and " +
			"for a path in log_dirs also AlterConfigs.",
		parameters: []param{{
			name: "logDirs",
			description: "If true, the balancer moves replicas into the directories that log_dirs names. It is done when " +
				"/v1/goals no longer has the goal log-dirs. By default, a plan that needs such a move is refused.",
			schema: rest.BooleanSchema(),
		}, {
			name:        "allowReplicationFactorChange",
			description: "If false, each partition must keep its number of replicas. The default is true, as in Kafka.",
			schema:      rest.BooleanSchema(),
		}, validateOnlyParameter()},
		change: changeBy(s.postReassignments),
	}, {
		method:  "DELETE",
		pattern: "/v1/reassignments",
		summary: "Cancel reassignments",
		description: "A cancellation removes the added replicas, even if they are in sync. The status is 200 if at least one " +
			"succeeds, or none fails. It needs the permission Alter on the cluster, and without `partition` also Describe.",
		parameters: []param{
			topic,
			{name: "partition", description: "Only this partition of that topic.", schema: rest.IntegerIn(0, math.MaxInt32)},
			{name: "all", description: "If true, the partitions of all topics, instead of `topic`.", schema: rest.BooleanSchema()},
			validateOnlyParameter(),
		},
		change: changeBy(s.deleteReassignments),
	}, {
		method:  "POST",
		pattern: "/v1/reassignments/cancellations",
		summary: "Cancel the reassignments of a list of partitions",
		description: "A refused partition does not affect the others or the status, so check `failed`. " +
			"It needs the permission Alter on the cluster.",
		parameters: []param{validateOnlyParameter()},
		change:     changeBy(s.postCancellations),
	}}
}

// listReassignments answers with one page of the reassignments in progress.
func (s *Server) listReassignments(w http.ResponseWriter, r *http.Request) error {
	asked, p := parsePage(r)
	if p != nil {
		return p
	}
	topic, p := nameParameter(r.URL.Query(), "topic")
	if p != nil {
		return p
	}
	totals, p := booleanParameter(r.URL.Query(), "totals", true)
	if p != nil {
		return p
	}

	// A large cluster takes long to scan, so this waits for its share of the processors.
	var page api.ReassignmentPage
	v := s.viewerOf(r)
	runInTurn(func() { page = v.reassignmentPage(asked, topic, totals) })
	rest.WriteJSON(w, http.StatusOK, page)
	return nil
}

// reassignmentPage returns one page. It begins to scan at the cursor, so only the totals need a look at the other pages.
func (v viewer) reassignmentPage(asked pageRequest, topic *string, totals bool) api.ReassignmentPage {
	var first []image.Place
	for at := range reassigning(v.image, topic, placeOfCursor(asked.after)) {
		if asked.matches(at.Topic) && cursorOfPlace(at) > asked.after {
			first = append(first, at)
		}
		if len(first) > asked.limit {
			break
		}
	}

	page := api.ReassignmentPage{Reassignments: []api.Reassignment{}}
	page.Offset = v.image.EndOffset()
	first, page.Next = cutPage(first, asked, cursorOfPlace)
	for _, at := range first {
		page.Reassignments = append(page.Reassignments, v.reassignmentAt(at))
	}

	if !totals {
		page.Total = len(first)
		return page
	}
	for at := range reassigning(v.image, topic, image.Place{}) {
		if asked.matches(at.Topic) {
			page.Total++
		}
	}
	return page
}

// cursorOfPlace returns a cursor that sorts by topic, and then by partition. The star comes before all characters of topics.
func cursorOfPlace(at image.Place) string { return fmt.Sprintf("%s*%010d", at.Topic, at.Partition) }

// placeOfCursor reverses cursorOfPlace. Without a valid partition, it returns the beginning of the topic.
func placeOfCursor(cursor string) image.Place {
	topic, number, _ := strings.Cut(cursor, "*")
	id, err := parseIntIn(number, 0, image.MaxPartitions)
	if err != nil {
		return image.Place{Topic: topic}
	}
	return image.Place{Topic: topic, Partition: int32(id)}
}

// reassigning yields the partitions that are being reassigned, in order, from a place on. If topic is not nil, it yields only its own.
func reassigning(img *image.Image, topic *string, from image.Place) iter.Seq[image.Place] {
	if topic != nil && from.Topic < *topic {
		from = image.Place{Topic: *topic}
	}
	return func(yield func(image.Place) bool) {
		img.EachReassigning(from, func(t *image.Topic, id int32, _ *image.Partition) bool {
			if topic != nil && t.Name != *topic {
				return false
			}
			return yield(image.Place{Topic: t.Name, Partition: id})
		})
	}
}

// reassignmentAt describes the reassignment of a partition that exists.
func (v viewer) reassignmentAt(at image.Place) api.Reassignment {
	t, _ := v.image.TopicByName(at.Topic)
	p, _ := t.Partition(at.Partition)
	described := api.Reassignment{
		Topic:            at.Topic,
		Partition:        at.Partition,
		Replicas:         orEmpty(p.Replicas),
		AddingReplicas:   orEmpty(p.Adding),
		RemovingReplicas: orEmpty(p.Removing),
	}
	if v.seesTopic(t.Name) {
		described.ISR = orEmpty(p.ISR)
		described.ByBalancer = new(query.IsBalancerMove(v.image, t, at.Partition))
	}
	return described
}

// checkAssignments refuses an entry without replicas, and one that repeats a partition.
func checkAssignments(entries []api.Assignment) *rest.Problem {
	seen := map[image.Place]bool{}
	for i, a := range entries {
		at := image.Place{Topic: a.Topic, Partition: a.Partition}
		switch {
		case a.Replicas == nil: // In Kafka's request, that would cancel a reassignment.
			return rest.BadRequest("Entry %d of partitions has no field replicas; add it.", i+1)
		case len(a.LogDirs) > 0 && len(a.LogDirs) != len(a.Replicas):
			return rest.BadRequest("Entry %d of partitions needs one entry in log_dirs for each replica: a path, or any.", i+1)
		case seen[at]:
			return rest.BadRequest("Entry %d of partitions repeats partition %d of topic %s; give each partition once.",
				i+1, a.Partition, rest.Quoted(a.Topic))
		}
		seen[at] = true
	}
	return nil
}

// appendAssignment adds a partition to the topics of Kafka's request. Nil replicas cancel its reassignment.
func appendAssignment(
	topics []kmsg.AlterPartitionAssignmentsRequestTopic, at image.Place, replicas []int32,
) []kmsg.AlterPartitionAssignmentsRequestTopic {
	if len(topics) == 0 || topics[len(topics)-1].Topic != at.Topic {
		topics = append(topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: at.Topic})
	}
	last := &topics[len(topics)-1]
	last.Partitions = append(last.Partitions,
		kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: at.Partition, Replicas: replicas})
	return topics
}

// postReassignments starts reassignments, all or none.
func (s *Server) postReassignments(r *changeRequest, body api.ReassignmentsRequest) (api.StartedReassignments, error) {
	if version := valueOr(body.Version, 1); version != 1 {
		return api.StartedReassignments{}, rest.BadRequest("The field version must be 1, not %d.", version)
	}
	if len(body.Partitions) == 0 {
		return api.StartedReassignments{}, rest.BadRequest("The request names no partition; add an entry to the field partitions.")
	}

	req := &kmsg.AlterPartitionAssignmentsRequest{Version: alterAssignmentsVersion}
	var p *rest.Problem
	if req.AllowReplicationFactorChange, p = booleanParameter(r.URL.Query(), "allowReplicationFactorChange", true); p != nil {
		return api.StartedReassignments{}, p
	}
	entries := body.Partitions
	if p := checkAssignments(entries); p != nil {
		return api.StartedReassignments{}, p
	}
	for _, a := range entries {
		req.Topics = appendAssignment(req.Topics, image.Place{Topic: a.Topic, Partition: a.Partition}, a.Replicas)
	}

	placed, err := s.checkLogDirs(r, req, entries)
	if err != nil {
		return api.StartedReassignments{}, err
	}
	response, err := s.run(r, plan.Reassignments{Request: req})
	if err := manualError(response.ManualResponse, err); err != nil {
		return api.StartedReassignments{}, err
	}

	result := api.StartedReassignments{Offset: response.Offset, Accepted: len(entries), LogDirMoves: len(placed)}
	if len(placed) > 0 && !r.validateOnly {
		if result.Offset, err = s.storeLogDirs(r, entries); err != nil {
			return api.StartedReassignments{}, err
		}
		result.Warnings = []string{"The moves between log directories are done only when `yakt goals` no longer lists log_dirs."}
	}
	var found []risks.Risk
	if r.validateOnly {
		found, result.Rollback = s.previewReassignments(r, entries)
		addPresentLogDirs(result.Rollback, placed)
		found = append(found, s.reassignmentGuaranteeRisks(r, entries)...)
	}
	result.Validation = r.judged(func() []risks.Risk { return found })
	return result, nil
}
