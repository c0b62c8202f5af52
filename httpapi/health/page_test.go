package health

// This file generates docs/health.md from the definitions of the checks.

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"yakt/integration/harness"
)

var rewrite = flag.Bool("rewrite", false, "write docs/health.md")

const pageIntro = `# Health checks

	[{yakt status}](operate/operations.md#check-the-health) and {yakt can-stop} print a code for each problem, such as {BROKER_FENCED}.
	Start with the remedy in their output, which lists the affected nodes. Most partition checks clear automatically once the
	nodes are back. This page is generated from {httpapi/health}.

	- A *failure* means that some requests fail. With the [alert rules](operate/monitoring.md), it pages someone after two minutes.
	- A *warning* means that someone should act.
	- A *note* may be intended, and leaves the verdict *ok*.`

// pageSection is a group of codes under one heading of the page.
type pageSection struct {
	title string
	intro string
	// againstStop says that only `yakt can-stop` raises these codes.
	againstStop bool
	checks      []definition
}

// pageSections has all checks, in the order of the page.
var pageSections = []pageSection{
	{title: "Controllers", checks: []definition{
		noQuorumCheck, controllerNotAdmittedCheck, controllerFilesLostCheck, controllerSetAsideCheck, logsDifferCheck,
		otherClusterCheck, controllerDownCheck, controllerStuckCheck, controllerCutOffCheck, controllerOtherDirectoryCheck,
		controllerOutdatedCheck, controllerMovedCheck, controllerCopyCheck, credentialRefusedCheck, certificateNotLoadedCheck,
		nameUnresolvedCheck, controllerBehindCheck, controllerJoiningCheck, controllerUncheckedCheck,
		nextControllerFailureCheck, staleAnswerCheck, quorumUnknownCheck, controllerUnknownCheck, shadowUncheckedCheck,
		diskFullCheck, diskLowCheck, certificateExpiredCheck, certificateExpiringCheck, taskFailingCheck, oldControllerCheck,
		requestPanickedCheck,
	}},
	{title: "Brokers", checks: []definition{
		brokerFencedCheck, brokerCrashedCheck, brokerSilentCheck, brokerStalledCheck, leaderIsolatedCheck, brokerLaggingCheck,
		brokerStoppingCheck, brokerUnknownCheck, brokerUnresponsiveCheck, brokerQueriesSuspendedCheck, brokerSlowCheck,
		brokerThrottlesControllerCheck, brokerMonitoringOffCheck, brokerAddressSharedCheck, brokerDiskFailedCheck,
		brokerCopyAbandonedCheck, brokerRefusedCheck, brokerOnlyFetchesCheck, brokerCutOffCheck, brokerLoginFailedCheck,
		brokerLoginOutdatedCheck, metadataLostCheck, brokerKnowsLostRecordsCheck, nextBrokerFailureCheck, earlyFencingOffCheck,
		elrOffCheck, topicsOutsideGuaranteeCheck, brokerLogsUncheckedCheck, noBrokersCheck,
	}},
	{
		title: "Clients",
		checks: []definition{
			internalTopicRefusedCheck, internalTopicExpandedCheck, internalTopicMisconfiguredCheck, internalTopicDeletedCheck,
			topicNeedsBrokersCheck, autoTopicsUnreplicatedCheck, brokersMixedCheck, listenersDifferCheck, brokerAddressLocalCheck,
			brokerAddressReusedCheck, brokersCordonedCheck, featuresBehindCheck, loginsFailingCheck,
		},
		intro: `These problems affect clients even when all brokers are healthy.`,
	},
	{
		title: "Settings",
		checks: []definition{
			authorizerMissingCheck, minISRNotAppliedCheck, brokerConfigsNotAppliedCheck, brokerConfigsUncheckedCheck,
			minISRPendingCheck, replicasPendingCheck, settingsDifferCheck, settingOverriddenCheck, settingOnBrokersCheck,
			brokersWithoutACLCheck, brokerAuthorizerMissingCheck, legacyConfigsCheck, rulesWithoutEffectCheck,
		},
		intro: `Most of these checks are notes, so a rolling config change blocks neither {can-stop} nor {status --wait}.
			Values are shown only to callers with DescribeConfigs on the cluster. Secrets and values from a config provider are
			never compared.`,
	},
	{
		title: "Partitions",
		checks: []definition{
			partitionsOfflineCheck, restoreAwaitsLogsCheck, partitionsBelowMinISRCheck, partitionsUnderReplicatedCheck,
			reassignmentStuckCheck, reassignmentRunningCheck, recordsMayBeLostCheck,
		},
		intro: `Each partition is counted only under its worst state. {yakt why TOPIC} explains individual partitions.`,
	},
	{title: "The balancer", checks: []definition{
		goalsRunningCheck, goalsBlockedCheck, goalsSlowCheck, goalsRateTooLowCheck, goalsPausedCheck, goalsReachedCheck,
		brokersUnevenCheck, leadersAwayCheck, leadersOverdueCheck, partitionsInOneRackCheck, brokerWithoutRackCheck,
	}},
	{title: "Disks and policies", checks: []definition{
		brokerDiskFillingCheck, brokerDisksUncheckedCheck, repairPendingCheck, reliefPendingCheck, policyHeldBackCheck,
		shutdownDelayedCheck, brokerDemotedCheck, demotionPendingCheck, demotionBlockedCheck, policiesPausedCheck,
		policiesUnknownCheck,
	}},
	{
		title: "Reasons against a stop",
		checks: []definition{
			stopLosesMajorityCheck, stopTakesOfflineCheck, copyBlocksRestartCheck, stopBelowMinISRCheck, isrUncertainCheck,
			stopNeedsFailoverCheck, stopNeedsFollowerCheck, stopNeedsMinISRCheck, stopNeedsLoginCheck, stopDuringMoveCheck,
			minISRUnknownCheck,
		},
		againstStop: true,
		intro: `{yakt can-stop} answers *no* or *unknown* for the reasons below. It can also report {NO_QUORUM},
			{CONTROLLER_NOT_ADMITTED}, {QUORUM_UNKNOWN}, {CONTROLLER_UNKNOWN}, {CERTIFICATE_NOT_LOADED} and {STALE_ANSWER}.`,
	},
}

func TestReferencePageHasTheDefinitions(t *testing.T) {
	var contents, body []string
	for _, section := range pageSections {
		contents = append(contents, fmt.Sprintf("[%s](#%s)", section.title, strings.ReplaceAll(strings.ToLower(section.title), " ", "-")))
		body = append(body, "## "+section.title)
		if section.intro != "" {
			body = append(body, section.intro)
		}
		for _, entry := range section.checks {
			body = append(body, "### "+entry.code, severityLabel(section, entry)+" "+entry.meaning, entry.action)
		}
	}
	page := pageIntro + "\n\n" + strings.Join(contents, " ·\n") + "\n\n" + strings.Join(body, "\n\n") + "\n"
	harness.CheckGenerated(t, "../../docs/health.md", asMarkdown(page), *rewrite)
}

// againstStop has the names of the severities among the reasons against a stop.
var againstStop = map[Severity]string{
	Failure: string(No), Warning: string(Unknown), Note: string(Note),
}

// severityLabel returns the words with which an entry begins, such as "*Note*, or *warning* if the user was deleted."
func severityLabel(section pageSection, entry definition) string {
	name := func(severity Severity) string {
		if section.againstStop {
			return againstStop[severity]
		}
		return string(severity)
	}
	usual := name(entry.severity)
	usual = strings.ToUpper(usual[:1]) + usual[1:]
	if entry.except == (exception{}) {
		return "*" + usual + ".*"
	}
	return fmt.Sprintf("*%s*, or *%s* %s.", usual, name(entry.except.severity), entry.except.when)
}

// asMarkdown removes the indentation of the definitions' texts, and turns their braces into code spans and links.
func asMarkdown(text string) string {
	entries := entriesByCode()
	return regexp.MustCompile(`\{[^{}]+\}`).ReplaceAllStringFunc(strings.ReplaceAll(text, "\t", ""), func(braced string) string {
		name := strings.Trim(braced, "{}")
		if _, isCode := entries[name]; isCode {
			return fmt.Sprintf("[`%s`](#%s)", name, strings.ToLower(name))
		}
		return "`" + name + "`"
	})
}

func entriesByCode() map[string]definition {
	entries := map[string]definition{}
	for _, section := range pageSections {
		for _, entry := range section.checks {
			entries[entry.code] = entry
		}
	}
	return entries
}

// SeveritiesOf returns the usual severity of a check and that of its exception, or nil for an unknown code.
func SeveritiesOf(code string) []Severity {
	if entry, exists := entriesByCode()[code]; exists {
		return []Severity{entry.severity, entry.except.severity}
	}
	return nil
}

func TestPageHasEachCheckOnce(t *testing.T) {
	unlisted := map[string]bool{}
	for _, match := range regexp.MustCompile(`\bcode: +"(\w+)"`).FindAllStringSubmatch(sourceOfChecks(t), -1) {
		if unlisted[match[1]] {
			t.Errorf("%s is defined twice", match[1])
		}
		unlisted[match[1]] = true
	}
	for _, section := range pageSections {
		for _, entry := range section.checks {
			if !unlisted[entry.code] {
				t.Errorf("%s is listed twice", entry.code)
			}
			if entry.severity == "" || entry.meaning == "" || entry.action == "" {
				t.Errorf("%s needs a severity, a meaning and an action", entry.code)
			}
			delete(unlisted, entry.code)
		}
	}
	for code := range unlisted {
		t.Errorf("%s is not on the page; add it to pageSections", code)
	}
}

// The compiler takes a definition for used once the page lists it.
func TestEachCheckIsRaisedWithTheSeveritiesOfItsDefinition(t *testing.T) {
	source := sourceOfChecks(t)
	entries := entriesByCode()
	for _, match := range regexp.MustCompile(`var (\w+) = definition\{\s+code: +"(\w+)"`).FindAllStringSubmatch(source, -1) {
		name, entry := match[1], entries[match[2]]
		if !regexp.MustCompile(`(\.add\(|\.addAlways\(|\t\{)` + name + `\b`).MatchString(source) {
			t.Errorf("nothing raises %s", entry.code)
		}
		hasException := entry.except != exception{}
		if raisesException := strings.Contains(source, name+".exceptIf("); raisesException != hasException {
			t.Errorf("%s has an exception: %t, but calls exceptIf: %t", entry.code, hasException, raisesException)
		}
	}
}

// sourceOfChecks returns the text of this package, without its tests.
func sourceOfChecks(t *testing.T) string {
	t.Helper()
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var source []byte
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		source = append(source, text...)
	}
	return string(source)
}
