package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

func init() {
	storyCommands["create-partitions"] = (*story).cmdCreatePartitions
	storyCommands["manual"] = (*story).cmdManual
}

// create-partitions [version=3] [validate-only], then a line for each topic, such as "orders
// count=3 [replicas=1,2/2,1]": sends CreatePartitions. replicas has one list for each new
// partition. Without a value it has no list.
func (s *story) cmdCreatePartitions(d *datadriven.TestData) string {
	a := args{s.tb, d}
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Version = int16(a.number("version", 3))
	req.ValidateOnly = a.has("validate-only")
	for _, l := range lines(d) {
		name, cmdArgs := s.parseLine(d, l)
		p := args{s.tb, &datadriven.TestData{Pos: d.Pos, CmdArgs: cmdArgs}}
		t := kmsg.NewCreatePartitionsRequestTopic()
		t.Topic, t.Count = name, int32(p.number("count", 0))
		if p.has("replicas") {
			t.Assignment = []kmsg.CreatePartitionsRequestTopicAssignment{}
			if lists := p.text("replicas", ""); lists != "" {
				for _, list := range strings.Split(lists, "/") {
					t.Assignment = append(t.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{
						Replicas: parseIDs(s.tb, list),
					})
				}
			}
		}
		req.Topics = append(req.Topics, t)
	}
	r := request(s, CreatePartitions, req)
	var b strings.Builder
	for _, t := range r.Response.(*kmsg.CreatePartitionsResponse).Topics {
		b.WriteString(line(t.Topic, t.ErrorCode, t.ErrorMessage))
	}
	return b.String() + s.recordLines(r.Records)
}

// cmdManual runs a manual operation:
//
//	manual register broker=1 [host=h1] [port=1] [protocol=0] [rack=r]
//	manual change broker=1 [fenced=true] [shutdown=true] [dirs=a,b|none]
//	manual unregister broker=1
//	manual add [topic=orders] [id=orders] [partition=1] [replicas=1,2|none]
//	manual topic name=orders [partitions=3] [set=a,1,b,2] [remove=a,b]
//	manual producer-ids broker=1
func (s *story) cmdManual(d *datadriven.TestData) string {
	a := args{s.tb, d}
	broker := int32(a.number("broker", 0))
	var f func(*View) (ManualResponse, Result)
	switch operation := d.CmdArgs[0].Key; operation {
	case "register":
		m := ManualBroker{
			BrokerID:         broker,
			Host:             fmt.Sprintf("h%d", broker),
			Port:             uint16(a.number("port", 1)),
			SecurityProtocol: int16(a.number("protocol", 0)),
		}
		if a.has("host") {
			m.Host = a.text("host", "")
		}
		if a.has("rack") {
			m.Rack = kmsg.StringPtr(a.text("rack", ""))
		}
		f = m.Plan
	case "change":
		c := RegistrationChange{BrokerID: broker}
		flag := func(name string) *bool {
			if !a.has(name) {
				return nil
			}
			yes := a.text(name, "") == "true"
			return &yes
		}
		c.Fenced, c.InControlledShutdown = flag("fenced"), flag("shutdown")
		if a.has("dirs") {
			c.LogDirs = []records.UUID{}
			for _, name := range a.list("dirs") {
				c.LogDirs = append(c.LogDirs, dirID(name))
			}
		}
		f = c.Plan
	case "unregister":
		f = Unregistration(broker).Plan
	case "add":
		p := NewPartition{TopicName: a.text("topic", "")}
		if id := a.text("id", ""); id != "" {
			p.TopicID = incarnation(id)
			if t, ok := s.image.TopicByName(id); ok {
				p.TopicID = t.ID
			}
		}
		if a.has("partition") {
			n := int32(a.number("partition", 0))
			p.PartitionID = &n
		}
		if a.has("replicas") {
			p.Replicas = append([]int32{}, a.ids("replicas")...)
		}
		f = p.Plan
	case "topic":
		c := TopicChange{Name: a.text("name", ""), Configs: map[string]*string{}}
		if a.has("partitions") {
			c.NumPartitions = new(int32(a.number("partitions", 0)))
		}
		for pair := range slices.Chunk(a.list("set"), 2) {
			c.Configs[pair[0]] = &pair[1]
		}
		for _, name := range a.list("remove") {
			c.Configs[name] = nil
		}
		f = func(v *View) (ManualResponse, Result) { return c.Plan(v) }
	case "producer-ids":
		f = ProducerIDAllocation(broker).Plan
	default:
		d.Fatalf(s.tb, "unknown manual operation %s", operation)
	}
	var resp ManualResponse
	r := s.do(func(v *View) (r Result) {
		resp, r = f(v)
		r.Response = nil
		return r
	})
	return s.manualText(resp) + s.recordLines(r.Records)
}

// manualText returns the refusal of a manual operation, or the fields of its response that are not
// zero.
func (s *story) manualText(a ManualResponse) string {
	if a.Refusal != nil {
		return a.Refusal.Error() + "\n"
	}
	out := "done"
	if a.Rest != nil {
		out = "again"
	}
	if a.BrokerEpoch > 0 {
		out += fmt.Sprintf(" epoch=%d", a.BrokerEpoch)
	}
	if a.TopicID != records.ZeroUUID {
		out += fmt.Sprintf(" %s-%d", s.topicName(a.TopicID), a.PartitionID)
	}
	if a.ProducerIDLength > 0 {
		out += fmt.Sprintf(" %d+%d", a.ProducerIDStart, a.ProducerIDLength)
	}
	return out + "\n"
}
