package health

// This file answers `yakt status`: it runs all checks, and lists each node with whether it serves. docs/health.md
// describes the code of each check for operators.

import (
	"fmt"
	"maps"

	"yakt/controller/image"
	"yakt/records/text/printed"
)

// Status returns the health of a cluster.
func Status(img *image.Image, f Facts, sight Sight) Report {
	c := newCluster(img, f, sight)

	// The scan comes first, because it also finds the brokers with a failed disk.
	partitions := c.scanAll(maxCohorts)

	report := Report{
		ClusterID:   f.ClusterID,
		Features:    maps.Collect(img.Features()),
		Source:      c.facts.Source,
		Controllers: c.listControllers(),
		Brokers:     c.listBrokers(partitions),
		Disks:       c.listDisks(),
		Counts:      Counts{Brokers: img.NumBrokers(), Topics: img.NumTopics(), Partitions: img.NumPartitions()},
	}
	if version := img.MetadataVersion(); version.Known() {
		report.MetadataVersion = version.String()
	}
	report.Partitions, report.Counts.Troubled = worstPartitions(partitions.groups.troubled())
	report.Counts.Uncertain = partitions.groups.of(Uncertain).total
	report.Guarantee = GuaranteeCounts{Outside: partitions.guarantee.outside.total, Unknown: partitions.guarantee.unknown}
	report.Counts.SpareControllers = c.spareControllers()
	for _, b := range report.Brokers {
		if c.isDummy(b.ID) {
			report.Counts.DummyBrokers++
		}
		switch b.State {
		case Serves:
			report.Counts.ActiveBrokers++
		case MayServe:
			report.Counts.UnknownBrokers++
		}
	}

	checks := c.statusChecks(partitions).sorted()
	report.Checks, report.Verdict = checks.render()
	if report.Verdict == OK {
		report.Summary = fmt.Sprintf("The cluster is healthy, with %s, %s and %s.",
			printed.Amount(len(f.Members), "controller"),
			countedBrokers(report.Counts),
			printed.Amount(report.Counts.Partitions, "partition"))
		if loss := describeLoss(report.Checks); loss != "" {
			report.Summary = "The cluster is healthy now, but " + asClause(loss) + "."
		}
		if c.allAreCordoned() {
			report.Summary += " " + allCordonedSummary
		}
	} else {
		report.Summary = report.Checks[0].Summary
	}
	report.Overview = c.overview(&report, checks, &partitions.needs)

	// A script may show nothing but the summary, which can name a broker whose start would destroy records.
	if caution := c.describeCautionForAbsent(); caution != "" {
		report.Summary += " " + caution
	}
	return report
}

// countedBrokers returns words such as "3 brokers". Dummies beside real brokers have a check of their own.
func countedBrokers(counts Counts) string {
	if counts.DummyBrokers > 0 && counts.DummyBrokers == counts.Brokers {
		return printed.Amount(counts.Brokers, "dummy broker")
	}
	return printed.Amount(counts.Brokers, "broker")
}

// statusChecks runs all checks of the status, subject by subject. Their order matters: among equally bad checks, the first
// one becomes the summary of the report, so a cause precedes its consequences.
func (c *cluster) statusChecks(partitions *scanResult) checkList {
	var checks checkList

	c.checkQuorum(&checks)
	c.checkLosses(&checks)
	c.checkRefusals(&checks) // A refusal is the cause if the same broker does not serve, so it comes first.
	c.checkBrokers(&checks, partitions)
	c.checkMembers(&checks)
	c.checkPartitions(&checks, partitions)
	c.checkRegistrations(&checks)
	c.checkSettings(&checks, partitions)
	c.checkDisksAndPolicies(&checks)
	c.checkBalancer(&checks)
	checkLeadersAway(&checks, c.active.LeaderReturns)
	c.checkControllerRisks(&checks)
	c.checkShadowBlind(&checks)

	c.protectLastCopies(checks)
	c.adviseResets(checks)
	return c.completeRemedies(checks)
}

// canJudgeMembers reports whether it means something if a member is missing or behind. Without a leader, NO_QUORUM
// names the missing voters instead. With Facts.Led, it is this node that cannot ask the others, which may be well.
func (c *cluster) canJudgeMembers() bool { return c.hasLeader() && !c.facts.Led }

// listControllers returns the members of the quorum, each with whether it serves.
func (c *cluster) listControllers() []Controller {
	controllers := []Controller{}
	for _, m := range c.facts.Members {
		controller := m.Controller
		controller.Account = c.controllerAccount(m)
		if m.Node != nil {
			controller.Version = m.Node.Version
		}
		if controller.Role == "leader" && !c.hasLeader() {
			controller.Role = "voter" // It has lost its majority, and has not noticed yet.
		}
		controllers = append(controllers, controller)
	}
	return controllers
}

// listBrokers returns the registered brokers, each with whether it serves.
func (c *cluster) listBrokers(partitions *scanResult) []Broker {
	brokers := []Broker{}
	for b := range c.img.Brokers() {
		brokers = append(brokers, Broker{ID: b.ID, Account: c.brokerAccount(b.ID), OutOfSync: partitions.outOfSync.at(b.ID)})
	}
	return brokers
}
