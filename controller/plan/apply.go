package plan

// This file has the manual operation (manual.go) that makes topics, users, ACLs and quotas match a list, all or nothing
// (docs/design/apply.md). It only compares, and passes each difference to the plan that makes such a change alone. So an apply has
// no rules of its own about names, values, permissions or policies.
//
// Each kind of object has a file of the family apply. apply_claims.go says what an owner may change, and apply_diff.go has the result.

import (
	"cmp"
	"crypto/sha256"
	"hash"
	"regexp"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

// Apply is the operation that makes the cluster match some objects. Its response has a Diff.
type Apply struct {
	Topics     []TopicSpec
	Users      []UserSpec
	Principals []PrincipalSpec
	Quotas     []QuotaSpec

	// Owner is the name under which the cluster stores what is listed. If it is empty, nothing is removed.
	Owner string
	// Prune deletes the owner's objects that are not listed.
	Prune bool
	// TakeOver passes the listed objects of other owners to this one.
	TakeOver bool

	// ComparesOnly plans the changes for a caller that may only describe the objects. The result has no records.
	ComparesOnly bool
	// Fingerprint refuses the operation unless it is that of its Diff. If it is empty, any state will do.
	Fingerprint string
	// Goals gives topics their new replication factors. The controller sets it, from the diff of a preview.
	Goals *GoalUpdate
}

// GoalUpdate has the arguments of StoreGoals.
type GoalUpdate struct {
	Before, After goals.State
	Growth        goals.GrowthChange
}

// OperationName implements Operation.
func (Apply) OperationName() string { return "Apply" }

// ownerName is the form of an owner's name, which becomes part of a stored key.
var ownerName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`) })

// Plan compares each object, and returns all records in one step. If objects are refused, the response has the first refusal, and
// its Diff has the others too.
func (op Apply) Plan(v *View) (ManualResponse, Result) {
	if refusal := op.checkOptions(); refusal != nil {
		return refuseManual(refusal)
	}

	a := newApplier(op, v)
	result := a.plan()
	v.Denied = a.view.Denied
	if result.Refusal != nil {
		return refuseManual(result.Refusal)
	}

	response := ManualResponse{Diff: &a.diff}
	if len(a.diff.Refused) > 0 {
		response.Refusal = a.diff.summaryOfRefusals()
		return response, Result{Refusal: response.Refusal}
	}
	if op.ComparesOnly {
		return response, Result{}
	}
	return response, result
}

func (op Apply) checkOptions() *Refusal {
	switch {
	case op.Owner == "" && (op.Prune || op.TakeOver):
		return refuse(kerr.InvalidRequest, "Only an owner can prune or take over objects; name one, as with --owner.")
	case op.Owner != "" && !ownerName().MatchString(op.Owner):
		return refuse(kerr.InvalidRequest, "The name of an owner has up to 63 letters, digits, '.', '_' and '-', "+
			"and begins with a letter or a digit; choose another one than %.80q.", op.Owner)
	}
	return nil
}

// applier collects the diff and the records of one Apply.
type applier struct {
	op Apply
	// view is a copy of the plan's view. Once the topics are pruned, it lacks them.
	view *View
	// prunes is Apply.Prune, unless the list is empty. That is what a wrong path or a failed template produces.
	prunes bool
	// seesSecrets says whether the caller may learn that a guessed secret is right, by the permission to replace it.
	seesSecrets permissionCheck

	topics, users, acls, quotas *ledger

	diff Diff
	// state hashes each object that the request concerns.
	state hash.Hash
	// encoded is the buffer of witness.
	encoded []byte
	// mutations counts the partitions that are created and deleted.
	mutations int
}

func newApplier(op Apply, v *View) *applier {
	view := *v
	view.assumesChangesAllowed = op.ComparesOnly
	isEmpty := len(op.Topics)+len(op.Users)+len(op.Principals)+len(op.Quotas) == 0

	a := &applier{op: op, view: &view, prunes: op.Prune && !isEmpty, seesSecrets: v.allowed, state: sha256.New()}
	a.topics = newLedger(v.Image, stored.TopicClaims, op.Owner)
	a.users = newLedger(v.Image, stored.UserClaims, op.Owner)
	a.acls = newLedger(v.Image, stored.ACLClaims, op.Owner)
	a.quotas = newLedger(v.Image, stored.QuotaClaims, op.Owner)
	return a
}

// plan fills the diff. Its result has a refusal only if that concerns no single object.
func (a *applier) plan() Result {
	topics, refusal := a.planTopics()
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	credentials, refusal := a.planUsers()
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	quotas := a.planQuotas()
	acls := a.planACLs()
	if len(a.diff.Refused) > 0 {
		return Result{}
	}

	if refusal := a.checkFingerprint(); refusal != nil {
		return Result{Refusal: refusal}
	}
	if len(a.diff.Changes) == 0 {
		return Result{}
	}

	// The writer looks for credentials only at the beginning of an operation.
	recs := slices.Concat(credentials, topics, quotas, acls)
	for _, l := range []*ledger{a.topics, a.users, a.quotas, a.acls} {
		recs = append(recs, l.records()...)
	}
	return a.finish(recs)
}

// finish adds the goals to the records of all objects, and checks the limits of the whole.
func (a *applier) finish(recs []records.Record) Result {
	if update := a.op.Goals; update != nil {
		goalResult := StoreGoals(a.view, update.Before, update.After, update.Growth)
		if goalResult.Refusal != nil {
			return goalResult
		}
		recs = append(recs, goalResult.Records...)
	}
	if refusal := a.checkSize(len(recs)); refusal != nil {
		return Result{Refusal: refusal}
	}

	// The quota is charged once. Charged for each topic, it would refuse an apply that is larger than its bucket for ever.
	var quota *mutationQuota
	if a.mutations > 0 && !a.op.ComparesOnly {
		const strict = true
		quota = a.view.newMutationQuota(strict)
	}
	if refusal := quota.take(a.mutations); refusal != nil {
		return Result{Refusal: refusal}
	}
	return Result{Records: recs, Bucket: quota.finishBucket(), Indivisible: true}
}

// checkSize refuses more records than can be committed together.
func (a *applier) checkSize(numRecords int) *Refusal {
	if limit := a.view.atomicLimit(); numRecords > limit {
		return refuse(kerr.PolicyViolation, "The apply needs more than %d metadata records, one for each topic, partition, config, "+
			"ACL and quota that changes; apply a part of the objects first.", limit)
	}
	return nil
}

// sortedSpecs returns some specs by name, so that neither the diff nor its fingerprint depends on the order of the files.
// It refuses and drops each repetition of a name.
func sortedSpecs[Spec interface{ object() Object }](a *applier, specs []Spec) []Spec {
	type namedSpec struct {
		key  string
		spec Spec
	}
	all := make([]namedSpec, len(specs))
	for i, spec := range specs {
		all[i] = namedSpec{spec.object().key(), spec}
	}
	slices.SortFunc(all, func(x, y namedSpec) int { return cmp.Compare(x.key, y.key) })

	sorted := make([]Spec, 0, len(all))
	for i, named := range all {
		if i > 0 && named.key == all[i-1].key {
			a.refuse(named.spec.object(), repeated("object"))
			continue
		}
		sorted = append(sorted, named.spec)
	}
	return sorted
}
