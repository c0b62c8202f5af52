package controller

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
	forwardable                 bool // brokers may send it in an envelope, for their clients
	neverWaits                  bool // the finish of begin never waits

	// permission is the operation on the cluster that a caller needs for any such request. If it is 0,
	// the function below checks the permissions, or the response reveals and changes nothing.
	permission access.Operation
	// refuse answers the whole request with one error.
	refuse func(kmsg.Request, *plan.Refusal) kmsg.Response

	// plan decides on a change.
	plan func(*plan.View, kmsg.Request) plan.Result
	// admit does what a change needs before the writer, and then submits or ends it.
	admit func(*Controller, writer.Operation)
	// query answers from the published image.
	query func(*query.Context, kmsg.Request) kmsg.Response
	// begin serves everything else, such as a request that waits. See Controller.Begin.
	begin func(*Controller, context.Context, access.Caller, kmsg.Request) finishFunc
}

// finishFunc returns the answer to a request that has begun. It may wait for it.
type finishFunc func() (answer, error)

// answer is the response to a request.
type answer struct {
	response kmsg.Response
	// notController reports that only the active controller can serve the request, and that it is
	// another node. A broker that forwarded the request learns this from the envelope alone.
	notController bool
	// end is the end offset of the metadata that the response to a change depends on, or 0.
	end int64
}

// answer returns the answer to a request whose operation has ended.
func (row *api) answer(req kmsg.Request, o writer.Outcome) answer {
	if r := o.Refusal(); r != nil {
		return answer{response: row.refuse(req, r), notController: r.Err == kerr.NotController}
	}
	return answer{response: o.Response, end: o.End}
}

// apis is the table of APIs by key. The node advertises nothing else.
var apis = map[int16]*api{}

func init() { // a variable's initial value could not refer to envelope, which reads the table
	for _, row := range []*api{
		twoPhaseAPI(4, 18, fetch).needs(access.ClusterAction),
		handlerAPI(0, 13, metadata).withoutWaiting(),
		handlerAPI(0, 6, findCoordinator).withoutWaiting(),
		queryAPI(0, 5, query.ListGroups),
		queryAPI(0, 1, query.SASLHandshake),
		queryAPI(0, 5, query.APIVersions),
		changeAPI(2, 7, plan.CreateTopics, refuseCreateTopics).forwarded(),
		changeAPI(1, 6, plan.DeleteTopics, refuseDeleteTopics).forwarded(),
		twoPhaseAPI(0, 5, initProducerID),
		queryAPI(1, 3, query.DescribeACLs).needs(access.Describe),
		changeAPI(1, 3, plan.CreateACLs, plan.CreateACLsRefusal).forwarded().needs(access.Alter),
		changeAPI(1, 3, plan.DeleteACLs, plan.DeleteACLsRefusal).forwarded().needs(access.Alter),
		queryAPI(1, 4, query.DescribeConfigs),
		changeAPI(0, 2, plan.AlterConfigs, refuseAlterConfigs).forwarded(),
		queryAPI(0, 2, query.SASLAuthenticate),
		queryAPI(1, 5, query.DescribeLogDirs).needs(access.Describe),
		changeAPI(0, 3, plan.CreatePartitions, refuseCreatePartitions).forwarded(),
		changeAPI(0, 1, plan.IncrementalAlterConfigs, refuseIncrementalAlterConfigs).forwarded(),
		changeAPI(1, 3, plan.CreateDelegationToken, refuseRequest).forwarded(),
		changeAPI(1, 2, plan.RenewDelegationToken, refuseRequest).forwarded().admittedBy(admitToken),
		changeAPI(1, 2, plan.ExpireDelegationToken, refuseRequest).forwarded().admittedBy(admitToken),
		queryAPI(1, 3, query.DescribeDelegationToken),
		changeAPI(0, 2, plan.ElectLeaders, plan.ElectLeadersRefusal).forwarded().needs(access.Alter),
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
		changeAPI(0, 4, plan.RegisterBroker, refuseRequest).needs(access.ClusterAction).admittedBy(admitRegistration),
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
	} {
		apis[row.key] = row
		versions = append(versions, query.APIVersion{Key: row.key, Min: row.minVersion, Max: row.maxVersion})
	}
	slices.SortFunc(versions, func(a, b query.APIVersion) int { return cmp.Compare(a.Key, b.Key) })
	isVote := func(v query.APIVersion) bool { return v.Key == kmsg.Vote.Int16() }
	versionsWithoutVote = slices.DeleteFunc(slices.Clone(versions), isVote)
}

// changeAPI returns the row of an API that changes metadata.
func changeAPI[Q kmsg.Request, R kmsg.Response](
	min, max int16, decide func(*plan.View, Q) plan.Result, refuse func(Q, *plan.Refusal) R,
) *api {
	row := newAPI[Q](min, max)
	row.plan = func(v *plan.View, req kmsg.Request) plan.Result { return decide(v, req.(Q)) }
	row.admit = admitClient
	row.refuse = func(req kmsg.Request, r *plan.Refusal) kmsg.Response { return refuse(req.(Q), r) }
	return row
}

// queryAPI returns the row of an API that reads metadata.
func queryAPI[Q kmsg.Request](min, max int16, respond func(*query.Context, Q) kmsg.Response) *api {
	row := newAPI[Q](min, max)
	row.query = func(q *query.Context, req kmsg.Request) kmsg.Response { return respond(q, req.(Q)) }
	return row
}

// handlerAPI returns the row of an API that is neither a plan nor a query alone, and does all its work
// when it finishes.
func handlerAPI[Q kmsg.Request](
	min, max int16, serve func(*Controller, context.Context, access.Caller, Q) (answer, error),
) *api {
	return twoPhaseAPI(min, max, func(c *Controller, ctx context.Context, from access.Caller, req Q) finishFunc {
		return func() (answer, error) { return serve(c, ctx, from, req) }
	})
}

// twoPhaseAPI is serving for an API that does a part of its work in the order of arrival.
func twoPhaseAPI[Q kmsg.Request](
	min, max int16, begin func(*Controller, context.Context, access.Caller, Q) finishFunc,
) *api {
	row := newAPI[Q](min, max)
	row.begin = func(c *Controller, ctx context.Context, from access.Caller, req kmsg.Request) finishFunc {
		return begin(c, ctx, from, req.(Q))
	}
	return row
}

func newAPI[Q kmsg.Request](min, max int16) *api {
	var req Q // nil has a key, too
	return &api{key: req.Key(), minVersion: min, maxVersion: max, refuse: refuseRequest[kmsg.Request]}
}

// needs sets the operation on the cluster that a caller needs for any such request.
func (row *api) needs(permission access.Operation) *api {
	row.permission = permission
	return row
}

func (row *api) admittedBy(admit func(*Controller, writer.Operation)) *api {
	row.admit = admit
	return row
}

func (row *api) forwarded() *api {
	row.forwardable = true
	return row
}

func (row *api) withoutWaiting() *api {
	row.neverWaits = true
	return row
}

// versions lists the APIs in the order of their keys.
var versions, versionsWithoutVote []query.APIVersion

// Versions returns the supported APIs with their versions, in the order of their keys.
func Versions() []query.APIVersion { return slices.Clone(versions) }

// versionsFor returns the APIs that are advertised to a caller. Only Apache's nodes see Vote, because
// tools and other controllers recognize an Apache controller by that API.
func versionsFor(from access.Caller) []query.APIVersion {
	if observers.IsKafkaNode(from) {
		return versions
	}
	return versionsWithoutVote
}

// ReadsImage reports whether an API answers from the image alone, without waiting for the log.
func ReadsImage(key int16) bool {
	row, ok := apis[key]
	return ok && row.query != nil
}
