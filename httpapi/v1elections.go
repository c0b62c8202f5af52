package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/httpapi/internal/health"
	"yakt/records"
)

func (s *Server) electionRoutes() []route {
	return []route{{
		method: "POST", pattern: "/v1/elections", summary: "Elect preferred leaders, or any for offline partitions",
		description: "It needs the permission Alter on the cluster. The status is 200 even if some elections fail.",
		change:      changeBy(s.elect),
	}}
}

type electBody struct {
	Topic      *string `json:"topic" doc:"The default is all topics."`
	Partition  *int32  `json:"partition" doc:"The default is all of the topic."`
	Unclean    *bool   `json:"unclean" doc:"Give partitions without a leader any running replica. It loses records."`
	AcceptLoss *bool   `json:"acceptLoss" doc:"Without it, unclean elections are only a dry run."`
	Broker     *int32  `json:"broker" doc:"Wins the unclean elections. The default is the replica that keeps most records."`
}

type electionsJSON struct {
	DryRun     bool           `json:"dryRun" doc:"Nothing has changed; the rest says what would happen."`
	Elected    int            `json:"elected"`
	Failed     int            `json:"failed"`
	Partitions []electionJSON `json:"partitions" doc:"Up to 100 elected and 100 failed ones, of visible topics."`
	Waiting    int            `json:"waiting" doc:"Failed ones whose preferred leader may soon have all records."`
	WaitMillis int64          `json:"waitMillis" doc:"When to repeat the request for them."`
	Offset     int64          `json:"offset"`
}

type electionJSON struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Elected   bool   `json:"elected"`
	Leader    int32  `json:"leader" doc:"Afterwards; -1: none."`
	Detail    string `json:"detail" doc:"What is at risk, or why the election has failed."`
}

// electionPlanner is the part of the controller that a dry run needs. See topicChanger.
type electionPlanner interface {
	PlanElections(context.Context, access.Caller, *kmsg.ElectLeadersRequest) (
		*kmsg.ElectLeadersResponse, []records.Record, error)
}

// electionHolder is the part of the controller that asks the brokers about their logs first.
type electionHolder interface {
	HoldElections(context.Context, access.Caller, *kmsg.ElectLeadersRequest, *int32, bool) (controller.Elections, error)
}

var (
	_ electionPlanner = (*controller.Controller)(nil)
	_ electionHolder  = (*controller.Controller)(nil)
)

const (
	electLeadersVersion = 2
	// electionsAtOnce is below the number of partitions that one request of Kafka's may change.
	electionsAtOnce = 5000
)

func (s *Server) elect(r *changeRequest, body electBody) (electionsJSON, error) {
	if p := s.checkPermission(r.Request, access.Alter, access.Cluster); p != nil {
		return electionsJSON{}, p
	}
	e := electionRun{server: s, request: r, before: s.viewerOf(r.Request), unclean: isTrue(body.Unclean), broker: body.Broker}
	if e.broker != nil && !e.unclean {
		return electionsJSON{}, badRequest("Only an unclean election takes a broker; " +
			"to move leaders off one, use `yakt demote`.")
	}
	e.result = electionsJSON{DryRun: e.unclean && !isTrue(body.AcceptLoss), Partitions: []electionJSON{}}
	due, p := e.duePartitions(body)
	if p != nil {
		return electionsJSON{}, p
	}
	for some := range slices.Chunk(due, electionsAtOnce) {
		if err := e.hold(some); err != nil {
			if e.result.Elected > 0 && !e.result.DryRun { // err may say that nothing was changed
				err = newProblem(http.StatusGatewayTimeout,
					"The elections stopped after %d of them: %v", e.result.Elected, err)
			}
			return electionsJSON{}, err
		}
	}
	e.result.Offset = s.config.Controller.Image().EndOffset()
	return e.result, nil
}

func isTrue(flag *bool) bool { return flag != nil && *flag }

// electionRun holds the elections of one request.
type electionRun struct {
	server  *Server
	request *changeRequest
	before  viewer
	unclean bool
	broker  *int32
	result  electionsJSON
	listed  struct{ elected, failed int }
}

// duePartitions returns the partitions that a request covers and that need its kind of election.
func (e *electionRun) duePartitions(body electBody) (due []image.Place, _ *problem) {
	img, demoted := e.before.image, query.Demoted(e.before.image)
	add := func(t *image.Topic, id int32, p *image.Partition) bool {
		needed := !p.HasLeader() || !e.unclean && p.Leader != p.Preferred() && !demoted[p.Preferred()]
		if needed && (body.Partition == nil || id == *body.Partition) {
			due = append(due, image.Place{Topic: t.Name, Partition: id})
		}
		return true
	}
	if body.Topic == nil {
		if body.Partition != nil {
			return nil, badRequest("A partition needs its topic; add the field topic.")
		}
		img.EachUnpreferred(image.Place{}, add)
		return due, nil
	}
	t, ok := img.TopicByName(*body.Topic)
	if !ok {
		return nil, unknownTopic(*body.Topic)
	}
	if id := body.Partition; id != nil && (*id < 0 || int(*id) >= t.NumPartitions()) {
		return nil, unknownPartition(t, *id)
	}
	for id, p := range t.Partitions() {
		add(t, id, &p)
	}
	return due, nil
}

// hold holds the elections of some partitions, and adds them to the result.
func (e *electionRun) hold(places []image.Place) error {
	req := kmsg.NewPtrElectLeadersRequest()
	req.SetVersion(electLeadersVersion)
	if e.unclean {
		req.ElectionType = 1
	}
	for i, at := range places {
		if i == 0 || at.Topic != places[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: at.Topic})
		}
		last := &req.Topics[len(req.Topics)-1]
		last.Partitions = append(last.Partitions, at.Partition)
	}
	held, err := e.send(req)
	if err != nil {
		return err
	}
	resp, planned := held.Response, held.Records
	if err := kafkaError(resp.ErrorCode, nil); err != nil {
		return err
	}
	after := e.server.config.Controller.Image()
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			at := image.Place{Topic: t.Topic, Partition: p.Partition}
			one := electionJSON{Topic: at.Topic, Partition: at.Partition, Leader: partitionAt(after, at).Leader}
			switch refusal := kafkaError(p.ErrorCode, p.ErrorMessage); {
			case p.ErrorCode == kerr.ElectionNotNeeded.Code: // the controller was quicker
				continue
			case refusal != nil:
				one.Detail = refusal.Error()
				e.noteWaiting(p.ErrorCode, held.Findings[at].Wait)
			default:
				if e.result.DryRun { // each success has one record
					one.Leader, planned = planned[0].(*records.PartitionChange).Leader, planned[1:]
				}
				one.Elected, one.Detail = true, describeRisk(partitionAt(e.before.image, at), one.Leader)
			}
			one.Detail = strings.TrimSpace(one.Detail + " " + held.Findings[at].Text)
			e.addToResult(one)
		}
	}
	return nil
}

// send holds the elections, or plans them in a dry run.
func (e *electionRun) send(req *kmsg.ElectLeadersRequest) (held controller.Elections, err error) {
	c, r := e.server.config.Controller, e.request
	planner, plans := c.(electionPlanner)
	switch holder, holds := c.(electionHolder); {
	case holds:
		return holder.HoldElections(r.ctx, r.caller, req, e.broker, e.result.DryRun)
	case e.broker != nil:
		err = lacksMethod("HoldElections")
	case !e.result.DryRun:
		var resp kmsg.Response
		resp, err = c.Handle(r.ctx, r.caller, req)
		held.Response, _ = resp.(*kmsg.ElectLeadersResponse)
	case plans:
		held.Response, held.Records, err = planner.PlanElections(r.ctx, r.caller, req)
	default:
		err = lacksMethod("PlanElections")
	}
	return held, err
}

// noteWaiting notes an election that has failed for want of evidence.
func (e *electionRun) noteWaiting(code int16, wait time.Duration) {
	if code == kerr.ReplicaNotAvailable.Code || code == kerr.PolicyViolation.Code && wait > 0 {
		e.result.Waiting++
		e.result.WaitMillis = max(e.result.WaitMillis, wait.Milliseconds()+1)
	}
}

func (e *electionRun) addToResult(one electionJSON) {
	total, listed := &e.result.Failed, &e.listed.failed
	if one.Elected {
		total, listed = &e.result.Elected, &e.listed.elected
	}
	*total++
	if *listed < health.MaxListed && e.before.seesTopic(one.Topic) {
		*listed++
		e.result.Partitions = append(e.result.Partitions, one)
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

// describeRisk says which records a partition loses with a new leader, or "" if that has all of them.
func describeRisk(p image.Partition, leader int32) string {
	holders := slices.Concat(p.ISR, p.ELR)
	if p.HasLeader() || slices.Contains(holders, leader) {
		return ""
	}
	if len(holders) == 0 {
		return "No replica is known to have all acknowledged records. The election loses those that it lacks."
	}
	var names []string
	for _, id := range holders {
		names = append(names, idText(id))
	}
	return "It was out of sync, so only broker " + strings.Join(names, " or ") +
		" is known to have all acknowledged records. The election loses those that it lacks."
}
