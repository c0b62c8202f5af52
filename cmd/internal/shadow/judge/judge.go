// Package judge finds the decisions of Apache's controllers in their metadata log, and plans each of them again.
//
// The log has results, but neither the requests nor the borders between them. So it takes these steps:
//
//	stretches.go          replays batches, and joins those that one operation may span
//	shapes.go             says what a record does to a partition
//	operations.go         cuts the records into operations by those shapes
//	brokerrequests.go     rebuilds the requests that fit an operation; so do partitionrequests.go and adminrequests.go
//	judge.go              gives each to YAKt's plan, and lets package oracle compare the states
//	effects.go            finds what the result means for users, with newdisks.go
//	incidents.go          joins those effects into incidents, which descriptions.go puts into words
//	report.go             counts the results
//	directory.go          does all this for the files of a log
//
// Operations and requests are found without asking a plan, which would otherwise excuse its own mistakes. Each decision
// starts from Apache's state, so one difference causes no others. The election of a replica on a new disk is the exception.
package judge

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/shadow/oracle"
	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// Result says how one decision compares with YAKt's.
type Result string

// The results.
const (
	Same      Result = "same"
	ByDesign  Result = "differs-by-design"
	Differs   Result = "differs"
	NotJudged Result = "not-judged"
)

// These are the reasons for NotJudged.
const (
	reasonInterrupted = "the log has only a part of the operation"
	reasonNoRequest   = "the records do not show what was requested"
	reasonUnclearCut  = "the records do not show which of them belong to one request"
	reasonToken       = "delegation tokens depend on a secret key and on the caller"
	reasonAmbiguous   = "an unclean election among the changes of a broker may be an operator's"
	reasonSetting     = "the result depends on the controller's " + uncleanKey + ", which is unknown"
)

const uncleanKey = "unclean.leader.election.enable"

// Settings has what the log does not say about Apache's active controller.
type Settings struct {
	// ControllerID is its node.id. It counts until the log names a leader.
	ControllerID int32
	// Properties are those of its file. Kafka's defaults apply to the others.
	Properties map[string]string
	// Known says that the properties are those of the process which has made the decisions, and no guess.
	Known bool
}

// Decision is an operation with its result.
type Decision struct {
	Kind   Kind
	Offset int64
	Result Result
	// Reasons has the rules behind ByDesign, or the reason for NotJudged.
	Reasons []string
	// Differences has those that no rule explains, or else all.
	Differences []oracle.Difference
	// effects has what matters to users. A decision with the result Same can have some, because a running YAKt knows more
	// than the metadata.
	effects []effect
}

// Decisions judges the operations of a stretch.
func (s *Stretch) Decisions(settings Settings) []Decision {
	var decisions []Decision
	random := rand.New(rand.NewPCG(uint64(s.Before.EndOffset()), 0))
	before := s.Before
	var beforePrevious *image.Image
	for i, op := range s.Operations {
		after := s.After
		if i < len(s.Operations)-1 {
			after = oracle.After(before, op.Records)
		}
		if op.Kind != NoDecision {
			rp := replay{Operation: op, before: before, after: after, random: random}
			d := rp.decide(settings)
			if d.Result == Differs && i > 0 && mayShareHeartbeat(s.Operations[i-1], op) {
				d = rp.asSecondEffect(d, beforePrevious, settings)
			}
			d.Kind = op.Kind
			d.Offset = before.EndOffset()
			decisions = append(decisions, d)
		}
		beforePrevious = before
		before = after
	}
	return decisions
}

// replay is an operation to plan again, with the states of Apache's controller before and after it.
type replay struct {
	Operation
	// If after is nil, decide computes it.
	before, after *image.Image
	// random gives the plans their ids, which are not compared.
	random *rand.Rand
}

// candidateRequest is a request that may have caused an operation.
type candidateRequest struct {
	request kmsg.Request
	plan    func(*plan.View) plan.Result
}

// candidateOf joins a request, in its newest version, with its plan.
func candidateOf[Req kmsg.Request](decide func(*plan.View, Req) plan.Result, req Req) candidateRequest {
	req.SetVersion(req.MaxVersion())
	return candidateRequest{request: req, plan: func(v *plan.View) plan.Result { return decide(v, req) }}
}

// candidates returns the requests that fit the operation, the likeliest first.
func (rp *replay) candidates() []candidateRequest {
	switch rp.Kind {
	case Registration:
		return rp.registrations()
	case Fencing, Unfencing, Shutdown, DirectoryFailure, Cordon:
		return rp.heartbeats()
	case Unregistration:
		return []candidateRequest{candidateOf(plan.UnregisterBroker, &kmsg.UnregisterBrokerRequest{BrokerID: rp.Broker})}
	case DirectoryAssignment:
		return []candidateRequest{rp.directoryAssignment()}
	case ISRChange, Election, Reassignment:
		return rp.partitionRequests()
	}
	return rp.adminRequests()
}

// decide compares the operation with what YAKt would do.
func (rp *replay) decide(settings Settings) (d Decision) {
	if rp.doubt != "" {
		return notJudged(rp.doubt)
	}
	defer func() {
		if value := recover(); value != nil {
			d = panicked(value)
		}
	}()

	if rp.after == nil {
		rp.after = oracle.After(rp.before, rp.Records)
	}
	planSettings := rp.planSettings(settings)
	// A registration says exactly where it begins, so no other request can be among its records.
	if rp.Kind != Registration && len(rp.Records) > 1 && rp.hasUnpermittedElection(planSettings) {
		return notJudged(reasonAmbiguous)
	}
	best, found := rp.closest(planSettings)
	if !found {
		return notJudged(reasonNoRequest)
	}
	d = rp.withEffects(best, planSettings)
	if d.Result == Differs && rp.unclearCut {
		return notJudged(reasonUnclearCut)
	}
	if d.Result == Differs && !settings.Known {
		planSettings.UncleanElection = !planSettings.UncleanElection
		if other, _ := rp.closest(planSettings); rp.withEffects(other, planSettings).Result != Differs {
			return notJudged(reasonSetting)
		}
	}
	return d
}

// asSecondEffect judges an operation that differs again, from the state at the start of the request that it may be a part of.
// YAKt plans a second effect from the result of the first. That explains the difference only if the plans agree from this state.
func (rp *replay) asSecondEffect(d Decision, start *image.Image, settings Settings) Decision {
	fromStart := replay{Operation: rp.Operation, before: start, random: rp.random}
	switch again := fromStart.decide(settings); again.Result {
	case NotJudged:
		return again
	case Same, ByDesign:
		d.Result = ByDesign
		d.Reasons = append(again.Reasons, oracle.RuleTwoEffects)
	}
	return d
}

func notJudged(reason string) Decision {
	return Decision{Result: NotJudged, Reasons: []string{reason}}
}

// panicked turns a panic into a difference. It quotes only errors that cannot contain a value from the log.
func panicked(value any) Decision {
	text := "a panic"
	if err, ok := value.(error); ok && (errors.As(err, new(runtime.Error)) || errors.As(err, new(*image.ReplayError))) {
		text = fmt.Sprint("a panic: ", err)
	}
	return Decision{Result: Differs, Differences: []oracle.Difference{{Subject: "the plan", Apache: "a result", YAKt: text}}}
}

// closest returns the comparison with the best result among those of all candidates. found is false if no request fits.
func (rp *replay) closest(settings *plan.Settings) (best comparison, found bool) {
	bestResult := NotJudged
	for _, r := range rp.candidates() {
		c := comparison{candidate: r, planned: rp.planAll(rp.before, r, settings)}
		c.differences = oracle.Compare(oracle.Decision{
			Before: rp.before, Settings: settings, Request: r.request,
			Apache: oracle.Outcome{Records: rp.Records, State: rp.after}, YAKt: c.planned,
		})
		switch result := resultOf(c.differences).Result; {
		case result == Same:
			return c, true
		case bestResult == NotJudged, bestResult == Differs && result == ByDesign:
			best = c
			bestResult = result
		}
	}
	return best, bestResult != NotJudged
}

func resultOf(differences []oracle.Difference) Decision {
	var unexplained []oracle.Difference
	var rules []string
	for _, d := range differences {
		if len(d.Rules) == 0 {
			unexplained = append(unexplained, d)
		}
		rules = append(rules, d.Rules...)
	}

	switch {
	case len(unexplained) > 0:
		return Decision{Result: Differs, Differences: unexplained}
	case len(differences) > 0:
		slices.Sort(rules)
		return Decision{Result: ByDesign, Differences: differences, Reasons: slices.Compact(rules)}
	}
	return Decision{Result: Same}
}

// maxSteps ends a plan that makes no progress. It is enough for ten million partitions.
const maxSteps = 1000

// planAll runs all steps of a plan from a state.
func (rp *replay) planAll(img *image.Image, r candidateRequest, settings *plan.Settings) oracle.Outcome {
	result := r.plan(rp.view(img, settings))
	recs := result.Records
	for steps := 1; result.Rest != nil && steps < maxSteps; steps++ {
		img = oracle.After(img, result.Records)
		view := rp.view(img, settings)
		view.Sessions = sessions{broker: rp.Broker, stopping: rp.Kind == Shutdown}
		result = result.Rest(view)
		recs = append(recs, result.Records...)
	}
	return oracle.Outcome{Records: recs, State: oracle.After(img, result.Records), Response: result.Response}
}

// view returns the input of a plan. Apache's controller has accepted the request, so it assumes what that has needed: the
// caller has its permissions, a broker has checked any configs, and a directory that is named but not registered has failed.
func (rp *replay) view(img *image.Image, settings *plan.Settings) *plan.View {
	return &plan.View{
		Caller:     access.Caller{Internal: true, Forwarder: "a broker"},
		Image:      img,
		Now:        time.UnixMilli(img.Timestamp()),
		NextOffset: rp.before.EndOffset(),
		Sessions:   sessions{broker: rp.Broker},
		Rand:       rp.random,
		Settings:   settings,

		DirectoryFailed: func(int32, int64, records.UUID) bool { return true },
		// A follower on a new disk often catches up before its assignment arrives. Without this, YAKt would seem to refuse it.
		DirectoriesWork: func(int32, int64) bool { return true },
	}
}

// authorizer lets the plans accept requests about ACLs. Its empty settings are valid.
var authorizer, _ = access.New("", "")

func (rp *replay) planSettings(s Settings) *plan.Settings {
	self, _ := rp.before.Leader()
	if self < 0 {
		self = s.ControllerID
	}
	isController := func(id int32) bool {
		_, registered := rp.after.Controller(id)
		_, isBroker := rp.after.Broker(id) // With YAKt, a combined node is only a broker.
		return (registered || id == self) && !isBroker
	}

	settings := &plan.Settings{
		Self:          &kmsg.ControllerRegistrationRequest{ControllerID: self},
		ControllerIDs: isController,
		Authorizer:    authorizer,
		Properties:    s.Properties,
		MinISR:        1,
	}
	settings.UncleanElection, _ = configs.ParseBool(s.Properties[uncleanKey])
	if minISR, err := strconv.ParseInt(strings.TrimSpace(s.Properties[configs.MinISR]), 10, 32); err == nil {
		settings.MinISR = int32(minISR)
	}
	if rp.Kind == Unfencing {
		settings.StepRecords = math.MaxInt // A controller leaves the elections beyond one step to its next periodic task.
	}
	return settings
}

// sessions implements plan.Sessions. The log has no heartbeats, so no session stands in the way of a registration.
type sessions struct {
	broker int32
	// stopping says that an earlier step of the plan has begun that broker's shutdown, which nobody has seen yet.
	stopping bool
}

func (sessions) Alive(int32, int64, time.Time) bool { return false }

func (sessions) MetadataOffset(int32, int64) int64 { return -1 }

func (s sessions) ShutdownOffset(id int32, _ int64) (int64, bool) {
	return math.MaxInt64, s.stopping && id == s.broker
}
