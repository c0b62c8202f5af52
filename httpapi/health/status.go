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
		Brokers:     c.listBrokers(),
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

// statusChecks runs all checks of the status. Their order matters: among equally bad checks, the first one becomes
// the summary of the report.
func (c *cluster) statusChecks(partitions *scanResult) checkList {
	var checks checkList

	// Do the controllers form one quorum with one log, and can they work together?
	c.checkFilesLost(&checks)
	c.checkNotAdmitted(&checks)
	c.checkStaleAnswer(&checks)
	c.checkNoQuorum(&checks)
	c.checkSetAside(&checks)
	c.checkLogsDiffer(&checks)
	c.checkOtherClusters(&checks)
	c.checkStuck(&checks)
	c.checkOtherDirectories(&checks)
	c.checkOutdatedMembers(&checks)
	c.checkMoved(&checks)
	c.checkCopies(&checks)
	c.checkCredentialRefused(&checks)
	c.checkCertificateNotLoaded(&checks, func(int32) bool { return true })
	c.checkUnresolvedNames(&checks)
	c.checkCutOff(&checks)

	// Has anything been lost?
	c.checkUncleanElections(&checks)
	c.checkOpenLoss(&checks)
	c.checkLostMetadata(&checks)
	c.checkRestoreWaits(&checks)

	// Do the controllers keep refusing something? That is the cause if the same broker does not serve, so it comes first.
	c.checkBrokerLoginsFail(&checks)
	c.checkRefusedBrokers(&checks)
	c.checkOnlyFetching(&checks)
	c.checkBrokersCutOff(&checks)
	c.checkOutdatedLogins(&checks)
	c.checkClientLoginsFail(&checks)

	// Do the brokers serve?
	c.checkStalledBrokers(&checks, &partitions.blocked[leaderStalled])
	c.checkIsolatedLeaders(&checks, &partitions.blocked[leaderIsolated])
	c.checkFencedBrokers(&checks)
	c.checkUnfencedBrokers(&checks)
	c.checkFailedDisks(&checks, &partitions.blocked[leaderOnFailedDisk])
	c.checkSlowBrokers(&checks)
	c.checkEarlyFencing(&checks)
	c.checkMonitoringOff(&checks)
	c.checkELROff(&checks)
	c.checkLogsUnchecked(&checks)
	c.checkNoBrokers(&checks)

	// Does each controller keep up with the leader?
	if c.canJudgeMembers() {
		c.checkControllersDown(&checks)
		c.checkControllersUnknown(&checks)
		c.checkControllersBehind(&checks)
		c.checkControllersJoining(&checks)
		c.checkControllersUnchecked(&checks)
	}

	// Do the partitions have their replicas, and are those well placed?
	c.checkWritesUnknown(&checks)
	c.checkPartitionStates(&checks, &partitions.groups)
	c.checkNextBrokerFailure(&checks, &partitions.nextFailure)
	c.checkRefusedTopics(&checks)
	c.checkCoordinatorTopics(&checks)
	c.checkInternalTopicConfigs(&checks)
	c.checkInternalTopicsDeleted(&checks)
	c.checkUnplacedTopics(&checks)
	c.checkRacks(&checks)
	c.checkRackSpread(&checks, partitions.confined)
	c.checkUnevenBrokers(&checks, partitions)

	// Will clients trip over something that the brokers have registered?
	c.checkDummies(&checks)
	c.checkListenersDiffer(&checks)
	c.checkLocalAddresses(&checks)
	c.checkReusedAddresses(&checks)
	c.checkCordons(&checks)
	c.checkFeaturesBehind(&checks)

	// Does the cluster do what the settings say?
	c.checkAuthorizerMissing(&checks)
	c.checkBrokerAuthorizerMissing(&checks)
	c.checkMinISRNotApplied(&checks)
	c.checkConfigsNotApplied(&checks)
	c.checkConfigsUnchecked(&checks)
	c.checkSettingsDiffer(&checks)
	c.checkSettingsOverridden(&checks)
	c.checkSettingsOnBrokers(&checks)
	c.checkBrokersWithoutACL(&checks)
	c.checkIneffectiveRules(&checks)
	c.checkLegacyConfigs(&checks)
	c.checkAutomaticTopics(&checks)
	c.checkMinISRPending(&checks)
	c.checkReplicasPending(&checks)
	c.checkGuarantee(&checks, &partitions.guarantee)

	// How are the brokers' disks, the policies and the balancer?
	c.checkDisksAndPolicies(&checks)
	c.checkBalancer(&checks)
	checkLeadersAway(&checks, c.active.LeaderReturns)

	// What else threatens the controllers?
	c.checkDiskFull(&checks)
	c.checkDiskLow(&checks)
	c.checkCertificateExpired(&checks)
	c.checkCertificateExpiring(&checks)
	c.checkFailingTasks(&checks)
	c.checkOldControllers(&checks)
	c.checkPanics(&checks)
	if c.canJudgeMembers() {
		c.checkNextControllerFailure(&checks)
	}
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
func (c *cluster) listBrokers() []Broker {
	brokers := []Broker{}
	for b := range c.img.Brokers() {
		brokers = append(brokers, Broker{ID: b.ID, Account: c.brokerAccount(b.ID)})
	}
	return brokers
}
