package groups

// This file reads the members of groups, with the request of each type. It bypasses kadm, which lacks streams groups, and which
// drops all responses after one group that the caller may not describe.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli/brokeradmin"
)

// description is a coordinator's answer about one group.
type description struct {
	state   string
	members []assignedMember
	err     error
}

type assignedMember struct {
	member
	assigned []partitionID
}

func (m *assignedMember) assign(topic string, partitions []int32) {
	for _, p := range partitions {
		m.assigned = append(m.assigned, partitionID{topic, p})
	}
}

// A describer asks a coordinator about some groups of one type, and returns the answers by name.
type describer func(ctx context.Context, coordinator kmsg.Requestor, names []string) (map[string]description, error)

var describers = map[string]describer{
	classicType: describeClassic, consumerType: describeConsumer, shareType: describeShare, streamsType: describeStreams,
}

var errNoAnswer = errors.New("its response leaves this out")

// readMembers adds the members of groups, and their partitions. It sends one request for each coordinator and type.
func (r reader) readMembers(ctx context.Context, groups []*group) {
	type batch struct {
		coordinator int32
		groupType   string
	}
	batches := map[batch][]*group{}
	for _, g := range groups {
		switch {
		case describers[g.Type] == nil:
			g.fail(fmt.Errorf("this release does not know groups of the type %q", g.Type))
		case g.State != emptyState:
			b := batch{g.Coordinator, g.Type}
			batches[b] = append(batches[b], g)
		}
	}

	var requests sync.WaitGroup
	for b, groups := range batches {
		requests.Go(func() {
			answers, err := describers[b.groupType](ctx, r.Broker(b.coordinator), namesOf(groups))
			for _, g := range groups {
				answer, isAnswered := answers[g.Name]
				if !isAnswered {
					answer.err = cmp.Or(err, errNoAnswer)
				}
				g.addMembers(answer)
			}
		})
	}
	requests.Wait()
}

func namesOf(groups []*group) (names []string) {
	for _, g := range groups {
		names = append(names, g.Name)
	}
	return names
}

func (g *group) addMembers(d description) {
	if d.err != nil {
		g.fail(d.err)
		return
	}

	g.State = d.state
	slices.SortFunc(d.members, func(a, b assignedMember) int { return strings.Compare(a.ID, b.ID) })
	for _, m := range d.members {
		m.Host = strings.TrimPrefix(m.Host, "/") // Java prints an address in this way.
		m.Partitions = len(m.assigned)
		g.Members = append(g.Members, m.member)
		for _, id := range m.assigned {
			p := g.partition(id)
			p.Members = append(p.Members, m.ID)
		}
	}
}

// consumerProtocol is what the members of a classic group speak if they read partitions.
const consumerProtocol = "consumer"

func describeClassic(ctx context.Context, coordinator kmsg.Requestor, names []string) (map[string]description, error) {
	resp, err := (&kmsg.DescribeGroupsRequest{Groups: names}).RequestWith(ctx, coordinator)
	if err != nil {
		return nil, err
	}

	answers := map[string]description{}
	for _, g := range resp.Groups {
		d := description{state: g.State, err: brokeradmin.Refusal(g.ErrorCode, g.ErrorMessage)}
		for _, m := range g.Members {
			described := assignedMember{member: member{ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost}}
			// During a rebalance, the assignment is empty.
			var assignment kmsg.ConsumerMemberAssignment
			if g.ProtocolType == consumerProtocol && assignment.ReadFrom(m.MemberAssignment) == nil {
				for _, t := range assignment.Topics {
					described.assign(t.Topic, t.Partitions)
				}
			}
			d.members = append(d.members, described)
		}
		answers[g.Group] = d
	}
	return answers, nil
}

func describeConsumer(ctx context.Context, coordinator kmsg.Requestor, names []string) (map[string]description, error) {
	resp, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: names}).RequestWith(ctx, coordinator)
	if err != nil {
		return nil, err
	}

	answers := map[string]description{}
	for _, g := range resp.Groups {
		d := description{state: g.State, err: brokeradmin.Refusal(g.ErrorCode, g.ErrorMessage)}
		for _, m := range g.Members {
			described := assignedMember{member: member{ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost}}
			for _, t := range m.Assignment.TopicPartitions {
				described.assign(t.Topic, t.Partitions)
			}
			d.members = append(d.members, described)
		}
		answers[g.Group] = d
	}
	return answers, nil
}

func describeShare(ctx context.Context, coordinator kmsg.Requestor, names []string) (map[string]description, error) {
	resp, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: names}).RequestWith(ctx, coordinator)
	if err != nil {
		return nil, err
	}

	answers := map[string]description{}
	for _, g := range resp.Groups {
		d := description{state: g.GroupState, err: brokeradmin.Refusal(g.ErrorCode, g.ErrorMessage)}
		for _, m := range g.Members {
			described := assignedMember{member: member{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost}}
			for _, t := range m.Assignment.TopicPartitions {
				described.assign(t.Topic, t.Partitions)
			}
			d.members = append(d.members, described)
		}
		answers[g.GroupID] = d
	}
	return answers, nil
}

func describeStreams(ctx context.Context, coordinator kmsg.Requestor, names []string) (map[string]description, error) {
	resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: names}).RequestWith(ctx, coordinator)
	if err != nil {
		return nil, err
	}

	answers := map[string]description{}
	for _, g := range resp.Groups {
		d := description{state: g.State, err: brokeradmin.Refusal(g.ErrorCode, g.ErrorMessage)}
		inputs := inputsOfSubtopologies(g.Topology)
		for _, m := range g.Members {
			described := assignedMember{member: member{ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost}}
			for _, tasks := range m.Assignment.ActiveTasks {
				for _, topic := range inputs[tasks.SubtopologyID] {
					described.assign(topic, tasks.Partitions)
				}
			}
			d.members = append(d.members, described)
		}
		answers[g.Group] = d
	}
	return answers, nil
}

// inputsOfSubtopologies returns the topics that the tasks of each subtopology read. The topology may be nil.
func inputsOfSubtopologies(topology *kmsg.StreamsGroupDescribeResponseGroupTopology) map[string][]string {
	inputs := map[string][]string{}
	if topology == nil {
		return inputs
	}
	for _, s := range topology.Subtopologies {
		inputs[s.SubtopologyID] = s.SourceTopics
		for _, t := range s.RepartitionSourceTopics {
			inputs[s.SubtopologyID] = append(inputs[s.SubtopologyID], t.Topic)
		}
	}
	return inputs
}
