package health

// This file arranges a report for people. One outage raises many checks, which name the same nodes and have the same
// remedy. So the overview begins with what is down, puts causes before their consequences, and gives each step once.
// It judges nothing: the verdict and the checks are complete without it.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"yakt/records/text/printed"
)

// Overview is a report as `yakt status` and the web page show it.
type Overview struct {
	Headline        []string  `json:"headline" doc:"What is wrong, starting with the cause. If the return of a broker could destroy records, that comes first."`
	DownControllers []int32   `json:"downControllers,omitempty" doc:"The voters that are unreachable."`
	DownBrokers     []int32   `json:"downBrokers,omitempty" doc:"The brokers that are fenced, silent or crashed."`
	DownRacks       []string  `json:"downRacks,omitempty" doc:"The racks with several brokers, all of which are down."`
	NeededBrokers   []int32   `json:"neededBrokers,omitempty" doc:"The brokers to start so that the affected partitions accept writes again."`
	Sections        []Section `json:"sections" doc:"All checks, in reading order."`
}

// Section is the place of one check in an Overview.
type Section struct {
	Check  int    `json:"check" doc:"The index of the check in the report."`
	Remedy string `json:"remedy" doc:"The check's remedy, without the steps of earlier sections."`
}

// overview arranges the checks of a report, which is otherwise complete.
func (c *cluster) overview(report *Report, checks checkList, needs *brokerNeeds) Overview {
	o := Overview{DownControllers: c.downControllers(), DownBrokers: c.downBrokers()}
	o.DownRacks, _ = c.splitByRack(o.DownBrokers)
	o.Sections = sectionsOf(checks)

	// A check may hold back the start of a broker, to save its metadata. The headline must not advise that start then.
	needed := needs.enough(c.wholeRacksFirst(o.DownBrokers))
	if remediesBringBack(report.Checks, needed) {
		o.NeededBrokers = needed
	}

	outage := slices.Concat(
		c.describeDown(&o),
		c.describeNeededControllers(report.Checks),
		c.describeNeededBrokers(report.Checks, o.NeededBrokers, needs),
	)
	switch {
	case len(report.Checks) == 0 || !o.explains(report.Checks[0]):
		// A broker that happens to be down must not hide something worse, such as lost metadata.
		o.Headline = append([]string{report.Summary}, outage...)
	case report.Verdict == Failure:
		o.Headline = append(outage, report.Summary)
	default:
		o.Headline = outage
	}
	o.Headline = c.withLossFirst(o.Headline, report)
	return o
}

// withLossFirst adds a possible loss of records to a headline, and puts the caution above any advice to start a broker.
func (c *cluster) withLossFirst(headline []string, report *Report) []string {
	copies := c.findLastCopies()
	caution := c.describeCautionForAbsent()
	if len(copies.missedLoss) > 0 || len(copies.besideUnelected) > 0 {
		return slices.Insert(headline, 0, caution)
	}

	// A loss that is only conceivable, or beyond help, must not displace a present outage. The first line never asks for a start.
	var lines []string
	if loss := describeLoss(report.Checks); loss != "" && report.Verdict != OK {
		lines = append(lines, loss) // With the verdict OK, the summary has it.
	}
	if caution != "" {
		lines = append(lines, caution)
	}
	return slices.Insert(headline, min(1, len(headline)), lines...)
}

// explains reports whether a check is due to the outage: its remedy begins with the return of a node that is down.
func (o *Overview) explains(check Check) bool {
	steps := slices.DeleteFunc(slices.Clone(check.Steps), Step.isCaution)
	if len(steps) == 0 {
		return false
	}
	first := steps[0]
	down := o.DownBrokers
	if first.Kind == kindController {
		down = o.DownControllers
	}
	return first.bringsBack() && slices.ContainsFunc(first.IDs, func(id int32) bool { return slices.Contains(down, id) })
}

// bringsBack reports whether a step asks for the return of its nodes, as they were.
func (s Step) bringsBack() bool { return s.Action == Start || s.Action == Reconnect }

// remediesBringBack reports whether the checks ask for the return of each of some brokers.
func remediesBringBack(checks []Check, brokers []int32) bool {
	for _, check := range checks {
		for _, step := range check.Steps {
			if step.Kind == kindBroker && step.bringsBack() {
				brokers = without(brokers, step.IDs...)
			}
		}
	}
	return len(brokers) == 0
}

// downControllers returns the voters that do not answer. With Facts.Led, the fault may be that of the node that asks.
func (c *cluster) downControllers() []int32 {
	var down []int32
	for _, m := range c.facts.Members {
		if c.controllerCondition(m) == unreachable && !c.facts.Led {
			down = append(down, m.ID)
		}
	}
	return down
}

// downBrokers returns the brokers that are down, in the order of their ids.
func (c *cluster) downBrokers() []int32 {
	var down []int32
	for b := range c.img.Brokers() {
		if c.isDown(b.ID) {
			down = append(down, b.ID)
		}
	}
	return down
}

// isDown reports whether a broker shows no sign of life. Without a leader, nobody would see one.
func (c *cluster) isDown(broker int32) bool {
	_, triesToLogIn := c.logins.lockedOut[broker]
	return c.hosts.at(broker).lifeless && c.hasLeader() && !triesToLogIn && !c.hosts.at(broker).cutOff
}

// describeDown returns a line that names all nodes that are down, or no line if there are none.
func (c *cluster) describeDown(o *Overview) []string {
	var sentences []string
	if len(o.DownBrokers) > 0 {
		names, count := c.nameByRack(o.DownBrokers)
		sentences = append(sentences, capitalized(names)+english.PluralWord(count, " is", " are")+" down.")
	}
	if count := len(o.DownControllers); count > 0 {
		names := nameAll(kindController, o.DownControllers)
		sentences = append(sentences, capitalized(names)+english.PluralWord(count, " does", " do")+" not answer.")
	}

	if len(sentences) == 0 {
		return nil
	}
	return []string{strings.Join(sentences, " ")}
}

// describeNeededControllers returns a line on the controllers that a lost majority needs, if starting them is all that
// the worst check asks for.
func (c *cluster) describeNeededControllers(checks []Check) []string {
	if len(checks) == 0 || checks[0].Code != noQuorumCheck.code {
		return nil
	}
	steps := checks[0].Steps
	if len(steps) != 1 || steps[0].Action != Start {
		return nil
	}

	down := steps[0].IDs
	waiting := c.countVoters(func(m Member) bool { return c.controllerCondition(m) == noLeader })
	missing := majority(c.numVoters()) - waiting
	names := nameAll(kindController, down)
	switch {
	case missing <= 0 || missing > len(down):
		return nil
	case missing == 1:
		names = nameAny(kindController, down)
	case missing < len(down):
		names = fmt.Sprintf("any %d of %s", missing, names)
	}
	return []string{"Bring back " + names + " to restore the quorum."}
}

// describeNeededBrokers returns a line on what the return of the needed brokers would achieve, if there are any. It only
// promises the end of the failure if nothing else fails.
func (c *cluster) describeNeededBrokers(checks []Check, needed []int32, needs *brokerNeeds) []string {
	if len(needed) == 0 {
		return nil
	}

	otherFailure := slices.ContainsFunc(checks, func(check Check) bool {
		return check.Severity == Failure && !isAboutPartitions(check)
	})
	effect := "restore writes"
	if otherFailure || needs.beyondHelp > 0 {
		effect = "restore writes to " + printed.Amount(needs.helped, "partition") + ". Other failures will remain"
	}

	names, _ := c.nameByRack(needed)
	line := "Bring back " + names + " to " + effect + "."
	if needs.mayCompareLogs {
		line += " After a crash, unclean recovery also waits for the other replicas."
	}
	return []string{line}
}

// isAboutPartitions reports whether a check is one of the partitionStateChecks.
func isAboutPartitions(check Check) bool {
	for _, ofState := range partitionStateChecks {
		if ofState.code == check.Code {
			return true
		}
	}
	return false
}

// brokerCauses has the checks that say why a replica is missing.
var brokerCauses = []string{
	brokerLoginFailedCheck.code, brokerRefusedCheck.code, brokerCutOffCheck.code,
	brokerFencedCheck.code, brokerCrashedCheck.code, brokerSilentCheck.code, brokerDiskFailedCheck.code,
}

// sectionsOf returns a section for each of some sorted checks. The worst stay first, except that the brokerCauses move
// ahead of all checks of partitions.
func sectionsOf(checks checkList) []Section {
	var first, rest []int
	for i, check := range checks {
		beforePartitions := len(rest) == 0 && !isAboutPartitions(check.Check)
		if beforePartitions || slices.Contains(brokerCauses, check.Code) {
			first = append(first, i)
		} else {
			rest = append(rest, i)
		}
	}

	sections := []Section{}
	given := givenAdvice{tasks: map[task]string{}, hints: map[string]bool{}}
	for _, i := range slices.Concat(first, rest) {
		sections = append(sections, Section{Check: i, Remedy: given.remainderOf(checks[i])})
		given.add(checks[i])
	}
	return sections
}

// givenAdvice has the parts of remedies that a reader has already seen.
type givenAdvice struct {
	// tasks has the code of the first check that has asked for each task.
	tasks map[task]string
	hints map[string]bool
}

// add records that the reader has seen the remedy of a check.
func (g givenAdvice) add(check checkResult) {
	for t := range check.fix.tasks {
		if g.tasks[t] == "" {
			g.tasks[t] = check.Code
		}
	}
	g.hints[check.fix.hint] = true
}

// remainderOf returns what the remedy of a check adds to the given advice, or "" if that is nothing.
func (g givenAdvice) remainderOf(check checkResult) string {
	rest := check.fix
	rest.tasks = maps.Clone(rest.tasks)
	earlier := map[string]bool{}
	for t := range rest.tasks {
		if code := g.tasks[t]; code != "" {
			earlier[code] = true
			delete(rest.tasks, t)
		}
	}
	if g.hints[rest.hint] {
		rest.hint = ""
	}

	// What is left must not look complete. An unclean election, for one, is only to follow the start of the replicas.
	_, text := rest.stepsAndText()
	if text != "" && len(earlier) > 0 {
		return "Follow the remedy of " + english.WordSeries(slices.Sorted(maps.Keys(earlier)), "and") + ". " + text
	}
	return text
}
