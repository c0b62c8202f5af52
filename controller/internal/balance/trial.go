package balance

// This file shows an operator what the policies would do, for `yakt policy try`. It changes a private copy of the metadata:
// it sets the policies, and fences the broker that is to be dead, with the same plans that the writer runs. It then lets the
// policies decide and plan as they do each second. Only the countdown of a repair is skipped.

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/balance/policies"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

const (
	// maxTrialMoves limits the moves that a trial lists. It only counts the others.
	maxTrialMoves = 1000
	// assumedRepairAfter turns repair.after on for a trial. Its length makes no difference there.
	assumedRepairAfter = "30m"
)

// Try returns what the policies would do now, under some assumptions. It changes nothing. The caller has checked the
// operator's permissions.
func (b *Balancer) Try(
	c Cluster, settings plan.Settings, collector *brokerinfo.Collector, assumed report.TrialAssumptions,
) (report.PolicyTrial, *plan.Refusal) {
	// The brokers are asked about the real cluster, because the balancer uses the same answers.
	sizes := collector.Sizes(c.SizesQuery(workplan.PreviewSizesAge, true))
	disks := sizes.Disks()

	settings.Authorizer = nil
	copied := scratch{Cluster: c, settings: &settings}
	notes, refusal := copied.turnPoliciesOn(assumed.Set)
	if refusal != nil {
		return report.PolicyTrial{}, refusal
	}
	for _, id := range assumed.Dead {
		if refusal := copied.kill(id); refusal != nil {
			return report.PolicyTrial{}, refusal
		}
		disks = slices.DeleteFunc(disks, func(d report.Disk) bool { return d.Broker == id })
	}
	if lost := countLeaderless(copied.Image) - countLeaderless(c.Image); lost > 0 {
		notes = append(notes,
			fmt.Sprintf("Partitions would go offline (%d in total); `yakt can-stop` with the same brokers lists them.", lost))
	}
	if !sizes.Complete() {
		notes = append(notes, fmt.Sprintf("The policies would move no replicas, because %s.", sizes.WhyIncomplete()))
	}

	engine := b.policyMemory.Load().ForTrial()
	facts := policies.Facts{Cluster: &copied.Cluster, Disks: disks, Sizes: func() *brokerinfo.Sizes { return sizes }}
	decision := engine.Decide(facts)
	copied.write(decision.Goals.Records(copied.Image))

	trial := describeTrial(&copied.Cluster, sizes, &engine.Setbacks)
	trial.Waits = append([]report.Intent{}, decision.Intents...)
	trial.Notes = notes
	trial.Offset = c.Image.EndOffset()
	return trial, nil
}

// countLeaderless counts the partitions that have no leader.
func countLeaderless(img *image.Image) (n int) {
	img.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		if !p.HasLeader() {
			n++
		}
		return true
	})
	return n
}

// scratch is a copy of the cluster that a trial may change.
type scratch struct {
	Cluster
	settings *plan.Settings
}

// run runs all steps of a plan on the copy.
func (s *scratch) run(decide func(*plan.View) plan.Result) *plan.Refusal {
	for decide != nil {
		result := decide(&plan.View{
			Image:      s.Image,
			Now:        s.Now,
			NextOffset: s.Image.EndOffset(),
			Settings:   s.settings,
			Rand:       rand.New(rand.NewPCG(0, 0)),
			Impaired:   func(id int32) bool { return !s.Live(id) },
		})
		if result.Refusal != nil {
			return result.Refusal
		}
		s.write(result.Records)
		decide = result.Rest
	}
	return nil
}

// write applies records to the copy.
func (s *scratch) write(recs []records.Record) {
	edit := s.Image.Edit()
	for i, r := range recs {
		edit.Replay(r, s.Image.EndOffset()+int64(i))
	}
	s.Image = edit.Image()
}

// turnPoliciesOn sets the policies that the operator has named. It also turns on each policy for moves that is off and was
// not named, and returns a note about that. The result is never nil without a refusal.
func (s *scratch) turnPoliciesOn(named map[string]string) (notes []string, _ *plan.Refusal) {
	set := func(values map[string]string) *plan.Refusal {
		return s.run(func(v *plan.View) plan.Result { return plan.ChangePolicies(v, plan.PolicyChange{Set: values}, nil) })
	}
	if refusal := set(named); refusal != nil {
		return nil, refusal
	}

	inForce := goals.ReadPolicies(s.Image)
	isLeftOff := func(policy goals.Policy) bool {
		_, isNamed := named[policy.String()]
		return inForce[policy] == 0 && !isNamed
	}

	notes = []string{}
	assumed := map[string]string{}
	if isLeftOff(goals.RepairAfter) {
		assumed[goals.RepairAfter.String()] = assumedRepairAfter
		notes = append(notes, fmt.Sprintf("The policy %s is off; this dry run shows what it would do if it were on.", goals.RepairAfter))
	}
	if isLeftOff(goals.RelieveAbove) {
		threshold := goals.RelieveAbove.Text(int64(min(inForce.Threshold(), goals.MaxRelieveAbove)))
		assumed[goals.RelieveAbove.String()] = threshold
		notes = append(notes, fmt.Sprintf("The policy %s is off; this dry run shows what it would do with a threshold of %s.",
			goals.RelieveAbove, threshold))
	}
	return notes, set(assumed)
}

// kill makes a broker dead in the copy.
func (s *scratch) kill(broker int32) *plan.Refusal {
	if _, registered := s.Image.Broker(broker); !registered {
		return refuseUnknownBroker(broker)
	}
	s.Statuses = maps.Clone(s.Statuses)
	s.Statuses[broker] = report.BrokerStatus{Condition: report.Fenced}
	return s.run(func(v *plan.View) plan.Result { return plan.FenceBroker(v, broker) })
}

// describeTrial plans the goals that the policies have in a cluster, and describes the moves that no hold keeps from
// starting.
func describeTrial(c *Cluster, sizes *brokerinfo.Sizes, setbacks *policies.Setbacks) report.PolicyTrial {
	s := goals.Read(c.Image)
	scan := c.Scan(s, sizes)
	work := policies.Plan(c, s, scan, setbacks)

	trial := report.PolicyTrial{
		Goals:   slices.DeleteFunc(report.Goals(c.Image), func(g report.Goal) bool { return g.Policy == "" }),
		Rate:    s.BytesPerSecond(),
		First:   []report.PlannedMove{},
		Blocked: report.NamedPartitions{First: []report.NamedPartition{}},
	}
	nameBlockers(c, s, &trial.Blocked, work)

	waits := map[int32]string{}
	for _, g := range trial.Goals {
		waits[*g.Broker], _ = policies.WhyMoveWaits(c, s, scan, *g.Broker)
	}
	tasks := slices.DeleteFunc(work.Tasks, func(task workplan.Task) bool { return waits[task.Removed()[0]] != "" })

	addMove := func(at image.PartitionKey, from, to int32, bytes int64) {
		trial.Moves++
		trial.Bytes += bytes
		if t, _ := c.Partition(at); len(trial.First) < maxTrialMoves {
			trial.First = append(trial.First, report.PlannedMove{Topic: t.Name, Partition: at.ID, From: from, To: to, Bytes: bytes})
		}
	}
	for _, task := range work.Local {
		if waits[task.Broker] == "" {
			addMove(task.PartitionKey, task.Broker, task.Broker, task.Bytes)
		}
	}
	for _, task := range tasks {
		addMove(task.PartitionKey, task.Removed()[0], task.Added()[0], sizes.CopySize(task.PartitionKey))
	}
	trial.Brokers = c.Loads(s, sizes, tasks)
	return trial
}
