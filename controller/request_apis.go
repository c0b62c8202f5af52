package controller

// This file has the table of all APIs of Kafka's protocol that a node serves: their versions, the permission that they
// need, and the function that answers. request.go looks each request up here. There are three kinds of rows:
//
//   - A change has a plan, a pure function that decides on records and a response. The writer runs it.
//   - A query answers from the published image of the metadata.
//   - Anything else, such as a request that waits, has a handler of its own.

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/observers"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/query"
)

// api is one row of the table of APIs. It has either plan, or query, or begin.
type api struct {
	key, minVersion, maxVersion int16
	// forwardable says that brokers may send the request in an envelope, for their clients (KIP-590).
	forwardable bool
	// minForwarded is the lowest version in an envelope. It is below minVersion if Kafka 4 has dropped versions that
	// brokers of Kafka 3.9 still accept from their clients (KIP-896).
	minForwarded int16
	// mayWait reports whether the finishFunc which begin returns may block for a caller. Nil means that it always may.
	mayWait func(*Controller, context.Context, access.Caller) bool

	// permission is the operation on the cluster that a caller needs for any such request. If it is 0,
	// the row's own function checks the permissions, or the response reveals and changes nothing.
	permission access.Operation
	// refuse answers the whole request with one error.
	refuse func(kmsg.Request, *plan.Refusal) kmsg.Response

	// plan decides on a change.
	plan func(*plan.View, kmsg.Request) plan.Result
	// admit does what a change needs before the writer's queue, and then submits or ends it.
	admit func(*Controller, writer.Operation)
	// query answers from the published image.
	query func(*query.Context, kmsg.Request) kmsg.Response
	// begin serves everything else. It runs in the order in which the requests of a connection arrive, and
	// leaves any waiting to the function that it returns. See Controller.Begin.
	begin func(*Controller, context.Context, access.Caller, kmsg.Request) finishFunc
}

// finishFunc returns the answer to a request that has begun. It may wait for it. After an error the
// connection is closed.
type finishFunc func() (answer, error)

// answer is the response to a request, with what an envelope or a wait for the brokers needs beside it.
type answer struct {
	response kmsg.Response
	// notController reports that only the active controller can serve the request, and that it is
	// another node. A broker that forwarded the request learns this from the envelope alone.
	notController bool
	// change is the place of a change in the log. The response depends on the metadata up to its end. It is zero for
	// any other request.
	change observers.Change
}

// supports reports whether a version of the API is served. forwarded says that the request is inside an envelope.
func (row *api) supports(version int16, forwarded bool) bool {
	lowest := row.minVersion
	if forwarded {
		lowest = row.minForwarded
	}
	return lowest <= version && version <= row.maxVersion
}

// answer returns the answer to a request whose operation has ended.
func (row *api) answer(req kmsg.Request, outcome writer.Outcome) answer {
	refusal := outcome.Refusal()
	if refusal != nil {
		return answer{response: row.refuse(req, refusal), notController: refusal.Err == kerr.NotController}
	}
	return answer{response: outcome.Response, change: observers.Change{Begin: outcome.Begin, End: outcome.End}}
}

// apis is the table of APIs by key. Clients are also told of those that only brokers serve, see client_versions.go.
var apis = map[int16]*api{}

// init fills the table. It cannot be the initial value of apis, because one row refers to envelope, which
// reads the table.
func init() {
	// Each row begins with the lowest and the highest version. The type of its function's request gives the key.
	rows := []*api{
		twoPhaseAPI(4, 18, fetch).needs(access.ClusterAction),
		handlerAPI(0, 13, metadata).waitingOnlyIf(mayWaitForListing),
		handlerAPI(0, 6, findCoordinator).withoutWaiting(),
		queryAPI(0, 5, query.ListGroups),
		queryAPI(0, 1, query.SASLHandshake),
		queryAPI(0, 5, apiVersions),
		changeAPI(2, 7, plan.CreateTopics, plan.CreateTopicsRefusal).forwardedSince(0),
		changeAPI(1, 6, plan.DeleteTopics, refuseDeleteTopics).forwardedSince(0),
		twoPhaseAPI(0, 5, initProducerID),
		queryAPI(1, 3, query.DescribeACLs).needs(access.Describe),
		changeAPI(1, 3, plan.CreateACLs, plan.CreateACLsRefusal).forwardedSince(0).needs(access.Alter),
		changeAPI(1, 3, plan.DeleteACLs, plan.DeleteACLsRefusal).forwardedSince(0).needs(access.Alter),
		handlerAPI(1, 4, describeConfigs),
		changeAPI(0, 2, plan.AlterConfigs, refuseAlterConfigs).forwarded(),
		queryAPI(0, 2, query.SASLAuthenticate),
		queryAPI(1, 5, query.DescribeLogDirs).needs(access.Describe),
		changeAPI(0, 3, plan.CreatePartitions, refuseCreatePartitions).forwarded(),
		changeAPI(0, 1, plan.IncrementalAlterConfigs, refuseIncrementalAlterConfigs).forwarded().admittedBy(admitConfigs),
		changeAPI(1, 3, plan.CreateDelegationToken, refuseRequest).forwardedSince(0),
		changeAPI(1, 2, plan.RenewDelegationToken, refuseRequest).forwardedSince(0).admittedBy(admitToken),
		changeAPI(1, 2, plan.ExpireDelegationToken, refuseRequest).forwardedSince(0).admittedBy(admitToken),
		queryAPI(1, 3, query.DescribeDelegationToken),
		changeAPI(0, 2, plan.ElectLeaders, plan.ElectLeadersRefusal).forwarded().needs(access.Alter).admittedBy(admitElections),
		changeAPI(0, 1, plan.AlterPartitionAssignments, plan.AlterPartitionAssignmentsRefusal).
			forwarded().needs(access.Alter),
		queryAPI(0, 0, query.ListPartitionReassignments).forwarded().needs(access.Describe),
		handlerAPI(0, 2, describeQuorum).forwarded().needs(access.Describe),
		queryAPI(0, 1, query.DescribeClientQuotas).needs(access.DescribeConfigs),
		changeAPI(0, 1, plan.AlterClientQuotas, plan.AlterClientQuotasRefusal).forwarded().needs(access.AlterConfigs),
		queryAPI(0, 0, query.DescribeUserScramCredentials).needs(access.Describe),
		changeAPI(0, 0, plan.AlterUserScramCredentials, plan.AlterUserScramCredentialsRefusal).
			forwarded().needs(access.Alter),
		handlerAPI(0, 2, vote).needs(access.ClusterAction).withoutWaiting(),
		changeAPI(2, 3, plan.AlterPartition, refuseRequest).needs(access.ClusterAction).admittedBy(admitBroker),
		changeAPI(0, 2, plan.UpdateFeatures, refuseRequest).forwarded().needs(access.Alter),
		twoPhaseAPI(0, 0, envelope).needs(access.ClusterAction),
		handlerAPI(0, 1, fetchSnapshot).needs(access.ClusterAction),
		handlerAPI(0, 2, describeCluster),
		changeAPI(0, 4, plan.RegisterBroker, refuseRequest).needs(access.ClusterAction).admittedBy(admitBrokerRegistration),
		changeAPI(0, 2, plan.Heartbeat, refuseRequest).needs(access.ClusterAction).admittedBy(admitHeartbeat),
		changeAPI(0, 0, plan.UnregisterBroker, refuseRequest).forwarded().needs(access.Alter),
		queryAPI(0, 2, query.ListTransactions),
		changeAPI(0, 0, plan.AllocateProducerIDs, refuseRequest).needs(access.ClusterAction).admittedBy(admitBroker),
		queryAPI(0, 1, query.ConsumerGroupHeartbeat),
		changeAPI(0, 0, plan.RegisterController, refuseRequest).needs(access.ClusterAction).admittedBy(admitRegistration),
		changeAPI(0, 0, plan.AssignReplicasToDirs, refuseRequest).needs(access.ClusterAction).admittedBy(admitBroker),
		queryAPI(0, 1, query.ListConfigResources).needs(access.DescribeConfigs),
		queryAPI(0, 0, query.DescribeTopicPartitions),
		handlerAPI(0, 1, addVoter).forwarded().needs(access.Alter),
		handlerAPI(0, 0, removeVoter).forwarded().needs(access.Alter),
		changeAPI(0, 0, plan.UnregisterController, refuseRequest).forwarded().needs(access.Alter),
	}

	for _, row := range rows {
		apis[row.key] = row
		versions = append(versions, query.APIVersion{Key: row.key, Min: row.minVersion, Max: row.maxVersion})
	}
	slices.SortFunc(versions, func(a, b query.APIVersion) int { return cmp.Compare(a.Key, b.Key) })

	isVote := func(v query.APIVersion) bool { return v.Key == kmsg.Vote.Int16() }
	versionsWithoutVote = slices.DeleteFunc(slices.Clone(versions), isVote)

	for _, v := range versionsWithoutVote {
		v.Min = apis[v.Key].minForwarded
		versionsForForwarding = append(versionsForForwarding, v)
	}
}

// changeAPI returns the row of an API that changes metadata. decide is its plan, and refuse builds the
// response if the whole request fails. Its requests wait in the clients' share of the writer's queue.
func changeAPI[Req kmsg.Request, Resp kmsg.Response](
	minVersion, maxVersion int16, decide func(*plan.View, Req) plan.Result, refuse func(Req, *plan.Refusal) Resp,
) *api {
	row := newAPI[Req](minVersion, maxVersion)
	row.plan = func(v *plan.View, req kmsg.Request) plan.Result { return decide(v, req.(Req)) }
	row.admit = admitClient
	row.refuse = func(req kmsg.Request, r *plan.Refusal) kmsg.Response { return refuse(req.(Req), r) }
	return row
}

// queryAPI returns the row of an API that reads metadata.
func queryAPI[Req kmsg.Request](minVersion, maxVersion int16, respond func(*query.Context, Req) kmsg.Response) *api {
	row := newAPI[Req](minVersion, maxVersion)
	row.query = func(q *query.Context, req kmsg.Request) kmsg.Response { return respond(q, req.(Req)) }
	return row
}

// handlerAPI returns the row of an API that is neither a plan nor a query alone. Nothing happens when such
// a request arrives. serve does all the work once the response is wanted, and may wait.
func handlerAPI[Req kmsg.Request](
	minVersion, maxVersion int16, serve func(*Controller, context.Context, access.Caller, Req) (answer, error),
) *api {
	begin := func(c *Controller, ctx context.Context, from access.Caller, req Req) finishFunc {
		return func() (answer, error) { return serve(c, ctx, from, req) }
	}
	return twoPhaseAPI(minVersion, maxVersion, begin)
}

// twoPhaseAPI is handlerAPI for an API that does a part of its work in the order of arrival. begin does
// that part, and returns a function for the rest.
func twoPhaseAPI[Req kmsg.Request](
	minVersion, maxVersion int16, begin func(*Controller, context.Context, access.Caller, Req) finishFunc,
) *api {
	row := newAPI[Req](minVersion, maxVersion)
	row.begin = func(c *Controller, ctx context.Context, from access.Caller, req kmsg.Request) finishFunc {
		return begin(c, ctx, from, req.(Req))
	}
	return row
}

// newAPI returns a row for the requests of type Req, which cannot answer them yet.
func newAPI[Req kmsg.Request](minVersion, maxVersion int16) *api {
	var req Req // Even a nil pointer to a request knows its key.
	return &api{
		key:          req.Key(),
		minVersion:   minVersion,
		minForwarded: minVersion,
		maxVersion:   maxVersion,
		refuse:       refuseRequest[kmsg.Request],
	}
}

// needs sets the operation on the cluster that a caller needs for any such request.
func (row *api) needs(permission access.Operation) *api {
	row.permission = permission
	return row
}

// admittedBy replaces admitClient as the way of a change into the writer's queue.
func (row *api) admittedBy(admit func(*Controller, writer.Operation)) *api {
	row.admit = admit
	return row
}

// forwarded allows brokers to send the request in an envelope.
func (row *api) forwarded() *api {
	row.forwardable = true
	return row
}

// forwardedSince is like forwarded, and also allows older versions in an envelope than outside.
func (row *api) forwardedSince(version int16) *api {
	row.minForwarded = version
	return row.forwarded()
}

// withoutWaiting declares that the handler of the API never blocks.
func (row *api) withoutWaiting() *api {
	return row.waitingOnlyIf(func(*Controller, context.Context, access.Caller) bool { return false })
}

// waitingOnlyIf declares when the handler of the API may block.
func (row *api) waitingOnlyIf(mayWait func(*Controller, context.Context, access.Caller) bool) *api {
	row.mayWait = mayWait
	return row
}

var (
	// versions lists all APIs with their versions, in the order of their keys.
	versions []query.APIVersion
	// versionsWithoutVote is that list without the API Vote. See versionsFor.
	versionsWithoutVote []query.APIVersion
	// versionsForForwarding is versionsWithoutVote with the versions that an envelope may contain.
	versionsForForwarding []query.APIVersion
)

// Versions returns the supported APIs with their versions, in the order of their keys.
func Versions() []query.APIVersion { return slices.Clone(versions) }

// versionsFor returns the APIs that are advertised to a caller. Only Apache's nodes see Vote, because
// tools and other controllers recognize an Apache controller by that API.
func versionsFor(from access.Caller) []query.APIVersion {
	if observers.IsKafkaNode(from) {
		return versions
	}

	// A broker offers its clients only the versions that both it and the active controller list.
	if brokerIDOf(from) >= 0 {
		return versionsForForwarding
	}
	return versionsWithoutVote
}

// ReadsImage reports whether an API answers from the image alone, without waiting for the log.
func ReadsImage(key int16) bool {
	row, ok := apis[key]
	return ok && (row.query != nil || key == kmsg.DescribeConfigs.Int16())
}
