package health

// This file reports what keeps a voter from reading the brokers' logs, and how to end that.

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/health/guarantee"
	"yakt/records"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// WithoutRecoveryHint is the remedy for an operator who gives the controllers no access to the brokers.
const WithoutRecoveryHint = "Or set yakt.unclean.recovery.enable=false on each controller, to elect as Apache's controller does: " +
	"without comparing the logs, at the risk of acknowledged messages."

// accessWaits collects the topics that an outage could leave offline, because a voter cannot read their logs.
type accessWaits struct {
	// exist says that there is such a topic, whether the caller may see it or not.
	exist bool
	// denied has those for which a permission is missing, and firstDenied the first of them.
	denied      finding
	firstDenied []namedAnswer
}

func (w *accessWaits) add(topic string, answer *guarantee.Answer, sight Sight) {
	if !answer.MayWaitForAccess() {
		return
	}
	w.exist = true

	switch {
	case !answer.Lacks.Has(guarantee.ReadPermission):
	case sight.ClusterConfigs && sight.seesGuarantee(topic) && len(w.denied.objects) < MaxListed:
		w.denied.add("topic", topic, "a controller lacks the permission to read its logs")
		w.firstDenied = append(w.firstDenied, namedAnswer{topic, *answer})
	default:
		w.denied.total++
	}
}

var brokerLogsUncheckedCheck = definition{
	code: "BROKER_LOGS_UNCHECKED", severity: Warning,
	except: exception{Note, "if no partition could come to wait"},
	meaning: `A voter cannot read the logs of a broker, or lacks the permission for those of a topic. If all replicas of a partition crash,
		[unclean recovery](reference/failures.md#unclean-recovery) needs those logs, and the partition stays offline until the
		controller can read them or you elect a leader.
		Each controller [tests its own access](reference/failures.md#how-the-controllers-test-their-access) while the broker runs.

		A partition with one replica or with unclean elections does not wait. Neither does any partition if
		{yakt.unclean.recovery.enable} is false. Such an election may skip the most complete replica.`,
	action: `[Connect the controllers to the brokers](operate/security.md#connect-the-controllers-to-the-brokers). Restart a controller
		after you correct its file. The check clears in about a minute. After a refused login, it stays while the brokers are down.

		Or set {yakt.unclean.recovery.enable=false} on each controller, and restart them one at a time. They then elect as
		Apache's controller does, and all topics are outside the guarantee.`,
}

// checkLogsUnchecked reports that the active controller does not compare logs, or what some voter cannot read. It warns if a
// partition could come to wait for that, so that nobody learns of it in an outage.
func (c *cluster) checkLogsUnchecked(checks *checkList) {
	const effect = ", so if all replicas crash, the election could skip the most complete one."

	var found finding
	if c.active.RecoveryOff && c.hasRealReplicas() {
		found.add("setting", "yakt.unclean.recovery.enable", "it is false")
		checks.add(brokerLogsUncheckedCheck.exceptIf(true), found, "Unclean recovery is off"+effect, newRemedy(EnableRecovery, noNode))
	}
	if c.active.Recoveries == nil {
		return
	}

	for id, reason := range byNode(c.unaskableBrokers()) {
		found.addNode(kindBroker, id, fmt.Sprintf("%.500s", reason))
	}
	waits := &c.accessWaits
	fix := newRemedy(AllowSizes, noNode)
	subject := "The logs of " + printed.Amount(found.total, "broker")
	if !waits.exist {
		checks.add(brokerLogsUncheckedCheck.exceptIf(true), found, subject+" cannot be compared"+effect, fix)
		return
	}

	// The permissions on topics come second, because a test shows them only once it can connect.
	if found.total == 0 {
		found, fix = waits.denied, remedy{}
		subject = "The logs of " + printed.Amount(found.total, "topic")
		if len(waits.firstDenied) == 0 {
			fix.add(GrantRead, noNode)
		}
	}
	c.addStepsToGrantRead(&fix, waits.firstDenied)
	summary := subject + " cannot be read by a controller, so if all replicas of a partition crash, it stays offline until an operator acts."
	checks.add(brokerLogsUncheckedCheck, found, summary, fix.withHint(WithoutRecoveryHint))
}

// deniesTopic reports whether a broker denies the active controller the logs of a topic.
func (c *cluster) deniesTopic(broker int32, t *image.Topic) bool {
	result, isChecked := c.active.LogAccess[broker]
	return isChecked && result.Error == "" && result.Denies(c.img, t)
}

// mayBecomeActive reports whether the member is a voter that runs. One that has not answered this node counts too, if the leader
// still hears from it.
func (m Member) mayBecomeActive() bool {
	runs := m.Node != nil || m.Reachable || m.LoginFails || m.CaughtUp
	return runs && m.votes() && !m.isQuarantined()
}

// logAccessOfVoters returns guarantee.Facts.LogAccess.
func (f Facts) logAccessOfVoters() map[int32]map[int32]report.LogAccess {
	byVoter := map[int32]map[int32]report.LogAccess{}
	for _, m := range f.Members {
		switch {
		case !m.mayBecomeActive():
		case m.Node == nil:
			byVoter[m.ID] = nil
		default:
			byVoter[m.ID] = m.Node.LogAccess
		}
	}
	return byVoter
}

// unaskableBrokers returns the brokers with replicas that some voter cannot ask for their logs, with the reasons.
func (c *cluster) unaskableBrokers() map[int32]string {
	reasons := map[int32]string{}
	for b := range c.img.Brokers() {
		replicas, _ := c.img.NumReplicas(b.ID)
		if reason := c.whyVoterCannotAsk(b.ID); reason != "" && replicas > 0 {
			reasons[b.ID] = reason
		}
	}
	return reasons
}

// whyVoterCannotAsk names the voters that can read no log of a broker, with the reason of the first. It returns "" if there is none.
func (c *cluster) whyVoterCannotAsk(broker int32) string {
	var ids []int32
	var reason string
	for _, m := range c.facts.Members {
		if m.Node == nil || !m.mayBecomeActive() || m.Node.LogAccess[broker].Error == "" {
			continue
		}
		ids = append(ids, m.ID)
		if reason == "" {
			reason = m.Node.LogAccess[broker].Error
		}
	}
	if len(ids) == 0 {
		return ""
	}
	return nameAll(kindController, ids) + " cannot query it: " + reason
}

// addStepsToGrantRead gives the controllers the permission to read some topics.
func (c *cluster) addStepsToGrantRead(fix *remedy, topics []namedAnswer) {
	facts := GuaranteeFacts(c.facts)
	deniesOpenTopics := facts.DeniesOpenTopics(c.img)
	for _, named := range topics {
		topic, _ := c.img.TopicByName(named.topic)
		for _, client := range facts.DeniedClients(c.img, topic) {
			decision := client.Decision(c.img, topic.Name)
			if decision.Basis == access.ByACL && !decision.Allowed {
				fix.add(RemoveDenial, noNode)
				c.addCommandsToRemoveDenial(fix, client, decision.ACL)
				continue
			}

			// The first ACL on a topic ends a default that may admit its users. So the grant reuses a pattern that has ACLs already.
			fix.add(GrantRead, noNode)
			pattern := widestPattern(c.img, topic.Name)
			if deniesOpenTopics {
				pattern = &records.AccessControlEntry{PatternType: image.ACLLiteral, ResourceName: "*"}
			}
			if pattern != nil && client.Principal != "" && !decision.Allowed {
				fix.addCommand(GrantRead, grantCommand(client, pattern))
			} else {
				fix.addObstacle(GrantRead, "for topic %s, because the controller does not know which ACL the brokers miss", topic.Name)
			}
		}
	}
}

// addCommandsToRemoveDenial prints commands only for a denial that concerns no other user. The grant comes first, because a topic
// may be open to everybody once it has no ACL.
func (c *cluster) addCommandsToRemoveDenial(fix *remedy, client report.BrokerClient, denial *records.AccessControlEntry) {
	if denial.Principal != client.Principal || client.Principal == access.Anonymous {
		fix.addObstacle(RemoveDenial, "for an ACL that also denies other users")
		return
	}
	fix.addCommand(RemoveDenial, grantCommand(client, denial))

	flags := []string{"--deny-principal=" + denial.Principal, "--deny-host=" + denial.Host,
		"--operation=" + access.Operation(denial.Operation).String()}
	flags = append(flags, patternFlags(denial)...)
	if denial.PatternType == image.ACLLiteral {
		flags = append(flags, "--resource-pattern-type=literal") // By default, a prefix with the same name would match too.
	}
	fix.addCommand(RemoveDenial, shell.Command("acls delete", nil, append(flags, "--yes")...))
}

// widestPattern returns the ACL on a topic whose pattern matches the most names, or nil if the topic has none.
func widestPattern(img *image.Image, topic string) (widest *records.AccessControlEntry) {
	for acl := range img.MatchingACLs(int8(kmsg.ACLResourceTypeTopic), topic) {
		switch {
		case acl.PatternType == image.ACLPrefixed, acl.ResourceName == "*":
			return acl // The wildcard comes before the prefixes, and a short prefix before a long one.
		case widest == nil:
			widest = acl
		}
	}
	return widest
}

// grantCommand returns the command that lets a controller read the topics of an ACL's pattern. Anybody can be anonymous, so that
// user gets the permission only at the controller's address.
func grantCommand(client report.BrokerClient, pattern *records.AccessControlEntry) string {
	flags := []string{"--allow-principal=" + client.Principal}
	if client.Principal == access.Anonymous {
		flags = append(flags, "--allow-host="+client.Host)
	}
	flags = append(flags, "--operation=read")
	flags = append(flags, patternFlags(pattern)...)
	return shell.Command("acls create", nil, append(flags, "--yes")...)
}

func patternFlags(acl *records.AccessControlEntry) []string {
	flags := []string{fmt.Sprint("--topic=", acl.ResourceName)}
	if acl.PatternType == image.ACLPrefixed {
		flags = append(flags, "--resource-pattern-type=prefixed")
	}
	return flags
}
