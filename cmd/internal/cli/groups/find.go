package groups

// This file finds all groups or the named ones, and works out what the brokers have left out.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli/brokeradmin"
	"yakt/controller/image"
	"yakt/records/text/printed"
)

// reader reads groups from the brokers.
type reader struct{ *brokeradmin.Cluster }

// shareOfTimeout is the part of --timeout that a broker gets, so that one which hangs leaves time for the others.
const shareOfTimeout = 3

// open connects to the brokers. The caller closes the result.
func open(ctx context.Context, connection brokeradmin.Connection) (reader, error) {
	cluster, err := connection.OpenWithTimeout(ctx, connection.Timeout/shareOfTimeout)
	return reader{cluster}, err
}

func newGroup(listed kadm.ListedGroup) *group {
	return &group{
		Name: listed.Group, Type: cmp.Or(strings.ToLower(listed.GroupType), classicType), Protocol: listed.ProtocolType,
		State: listed.State, Coordinator: listed.Coordinator,
		Members: []member{}, Partitions: []*partition{}, byID: map[partitionID]*partition{},
	}
}

// findAll returns the groups that the brokers list, by name, and a sentence for each broker that has failed to.
func (r reader) findAll(ctx context.Context) (groups []*group, problems []string, _ error) {
	listed, err := r.Admin.ListGroups(ctx)
	failures, isPartial := errors.AsType[*kadm.ShardErrors](err)
	if err != nil && !isPartial {
		return nil, nil, fmt.Errorf("cannot list the groups: %w", err)
	}
	if isPartial {
		for _, failure := range failures.Errs {
			problems = append(problems, fmt.Sprintf("the groups of broker %d are missing: %v", failure.Broker.NodeID, failure.Err))
		}
		slices.Sort(problems)
	}

	groups = []*group{}
	for _, l := range listed.Sorted() {
		groups = append(groups, newGroup(l))
	}
	return groups, problems, nil
}

// coverage says how much of the cluster the brokers' responses cover.
type coverage struct {
	// hidesTopics says that the caller may not describe all topics. Brokers omit a group's offsets in those without a sign.
	hidesTopics bool
	// gap says why groups may be missing from a list although all running brokers have answered. It is empty if none are.
	gap string
}

// coverage looks at the topic in which the coordinators store the groups. Nobody lists the groups of a partition without a leader.
// A caller who may not describe that topic has no permission on all topics.
func (r reader) coverage(ctx context.Context) (c coverage, _ error) {
	topics, err := r.readTopics(ctx, []string{image.OffsetsTopic}, false)
	if err != nil {
		return c, fmt.Errorf("cannot read the brokers' metadata: %w", err)
	}
	stored := topics[image.OffsetsTopic]

	c.hidesTopics = stored.ErrorCode == kerr.TopicAuthorizationFailed.Code
	if c.hidesTopics && len(r.Down) > 0 {
		c.gap = fmt.Sprintf("groups may be missing, because the brokers %v are down; "+
			"with the permission Describe on the topic %s, this command can tell", r.Down, image.OffsetsTopic)
	}

	var offline int
	var holders []int32
	for _, p := range stored.Partitions {
		if p.Leader < 0 {
			offline++
			holders = append(holders, p.Replicas...)
		}
	}
	if offline > 0 {
		slices.Sort(holders)
		c.gap = fmt.Sprintf("groups may be missing, because the brokers %v leave %s of %s offline; see `yakt why %[3]s`",
			slices.Compact(holders), printed.Amount(offline, "partition"), image.OffsetsTopic)
	}
	return c, nil
}

// errNoGroup is part of the error for a group that does not exist.
var errNoGroup = errors.New("does not exist")

// find returns a group as its coordinator lists it. No other request tells the type of any group.
func (r reader) find(ctx context.Context, name string) (*group, error) {
	if name == "" {
		return nil, errors.New("the name of the group is empty")
	}
	coordinator, answered := r.Admin.FindGroupCoordinators(ctx, name)[name]
	switch {
	case errors.Is(coordinator.Err, kerr.GroupAuthorizationFailed):
		return nil, fmt.Errorf("you need the permission Describe on the group %q", name)
	case !answered || coordinator.Err != nil:
		return nil, incomplete(fmt.Sprintf("the group %q has no coordinator (%v); see `yakt why %s`", name, coordinator.Err, image.OffsetsTopic))
	}

	resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, r.Broker(coordinator.NodeID))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, incomplete(fmt.Sprintf("cannot read the group %q: broker %d: %v", name, coordinator.NodeID, err))
	}

	for _, g := range resp.Groups {
		if g.Group == name {
			return newGroup(kadm.ListedGroup{
				Group: name, GroupType: g.GroupType, ProtocolType: g.ProtocolType, State: g.GroupState, Coordinator: coordinator.NodeID,
			}), nil
		}
	}
	return nil, fmt.Errorf("the group %q %w, or its offsets have expired", name, errNoGroup)
}

// describe returns the named groups with their members, offsets and lag.
func (r reader) describe(ctx context.Context, names ...string) (groups []*group, _ error) {
	for _, name := range names {
		g, err := r.find(ctx, name)
		if err != nil {
			return nil, err
		}
		groups = append(groups, g)
	}
	r.readGroups(ctx, groups)
	r.measure(ctx, groups)
	return groups, nil
}
