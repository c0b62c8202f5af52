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

	"yakt/cmd/internal/oracle"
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
			t := trial{Operation: op, before: before, after: after, random: random}
			d := t.decide(settings)
			if d.Result == Differs && i > 0 && mayShareHeartbeat(s.Operations[i-1], op) {
				d = t.asSecondEffect(d, beforePrevious, settings)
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

// trial is an operation between the two states of Apache's controller.
type trial struct {
	Operation
	// If after is nil, decide computes it.
	before, after *image.Image
	// random gives the plans their ids, which are not compared.
	random *rand.Rand
}

// reading is a request that may have caused an operation.
type reading struct {
	request kmsg.Request
	plan    func(*plan.View) plan.Result
}

// readingOf joins a request, in its newest version, with its plan.
func readingOf[Req kmsg.Request](decide func(*plan.View, Req) plan.Result, req Req) reading {
	req.SetVersion(req.MaxVersion())
	return reading{request: req, plan: func(v *plan.View) plan.Result { return decide(v, req) }}
}

// readings returns the requests that fit the operation, the likeliest first.
func (t *trial) readings() []reading {
	switch t.Kind {
	case Registration:
		return t.registrations()
	case Fencing, Unfencing, Shutdown, DirectoryFailure, Cordon:
		return t.heartbeats()
	case Unregistration:
		return []reading{readingOf(plan.UnregisterBroker, &kmsg.UnregisterBrokerRequest{BrokerID: t.Broker})}
	case DirectoryAssignment:
		return []reading{t.directoryAssignment()}
	case ISRChange, Election, Reassignment:
		return t.partitionRequests()
	}
	return t.adminRequests()
}

// decide compares the operation with what YAKt would do.
func (t *trial) decide(settings Settings) (d Decision) {
	if t.doubt != "" {
		return notJudged(t.doubt)
	}
	defer func() {
		if value := recover(); value != nil {
			d = panicked(value)
		}
	}()

	if t.after == nil {
		t.after = oracle.After(t.before, t.Records)
	}
	planSettings := t.planSettings(settings)
	// A registration says exactly where it begins, so no other request can be among its records.
	if t.Kind != Registration && len(t.Records) > 1 && t.hasUnpermittedElection(planSettings) {
		return notJudged(reasonAmbiguous)
	}
	best, found := t.closest(planSettings)
	if !found {
		return notJudged(reasonNoRequest)
	}
	d = t.withEffects(best, planSettings)
	if d.Result == Differs && t.unclearCut {
		return notJudged(reasonUnclearCut)
	}
	if d.Result == Differs && !settings.Known {
		planSettings.UncleanElection = !planSettings.UncleanElection
		if other, _ := t.closest(planSettings); t.withEffects(other, planSettings).Result != Differs {
			return notJudged(reasonSetting)
		}
	}
	return d
}

// asSecondEffect judges an operation that differs again, from the state at the start of the request that it may be a part of.
// YAKt plans a second effect from the result of the first. That explains the difference only if the plans agree from this state.
func (t *trial) asSecondEffect(d Decision, start *image.Image, settings Settings) Decision {
	fromStart := trial{Operation: t.Operation, before: start, random: t.random}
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

// closest returns the comparison with the best result among those of all readings. found is false if no request fits.
func (t *trial) closest(settings *plan.Settings) (best comparison, found bool) {
	bestResult := NotJudged
	for _, r := range t.readings() {
		c := comparison{reading: r, planned: t.planAll(t.before, r, settings)}
		c.differences = oracle.Compare(oracle.Decision{
			Before: t.before, Settings: settings, Request: r.request,
			Apache: oracle.Outcome{Records: t.Records, State: t.after}, YAKt: c.planned,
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
func (t *trial) planAll(img *image.Image, r reading, settings *plan.Settings) oracle.Outcome {
	result := r.plan(t.view(img, settings))
	recs := result.Records
	for steps := 1; result.Rest != nil && steps < maxSteps; steps++ {
		img = oracle.After(img, result.Records)
		view := t.view(img, settings)
		view.Sessions = sessions{broker: t.Broker, stopping: t.Kind == Shutdown}
		result = result.Rest(view)
		recs = append(recs, result.Records...)
	}
	return oracle.Outcome{Records: recs, State: oracle.After(img, result.Records), Response: result.Response}
}

// view returns the input of a plan. Apache's controller has accepted the request, so it assumes what that has needed: the
// caller has its permissions, a broker has checked any configs, and a directory that is named but not registered has failed.
func (t *trial) view(img *image.Image, settings *plan.Settings) *plan.View {
	return &plan.View{
		Caller:     access.Caller{Internal: true, Forwarder: "a broker"},
		Image:      img,
		Now:        time.UnixMilli(img.Timestamp()),
		NextOffset: t.before.EndOffset(),
		Sessions:   sessions{broker: t.Broker},
		Rand:       t.random,
		Settings:   settings,

		DirectoryFailed: func(int32, int64, records.UUID) bool { return true },
		// A follower on a new disk often catches up before its assignment arrives. Without this, YAKt would seem to refuse it.
		DirectoriesWork: func(int32, int64) bool { return true },
	}
}

// authorizer lets the plans accept requests about ACLs. Its empty settings are valid.
var authorizer, _ = access.New("", "")

func (t *trial) planSettings(s Settings) *plan.Settings {
	self, _ := t.before.Leader()
	if self < 0 {
		self = s.ControllerID
	}
	isController := func(id int32) bool {
		_, registered := t.after.Controller(id)
		_, isBroker := t.after.Broker(id) // With YAKt, a combined node is only a broker.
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
	if t.Kind == Unfencing {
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
