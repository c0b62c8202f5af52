package health

// This file checks that the controllers authorize if the brokers do, and the reverse. A broker forwards requests such as
// DeleteTopics and CreateAcls unchecked (KIP-590), so its own authorizer does not protect them.

import (
	"yakt/controller/report"
)

var authorizerMissingCheck = definition{
	code: "AUTHORIZER_MISSING", severity: Warning,
	meaning: `Brokers have an authorizer, but a controller has none. Brokers do not check the requests that they forward, so
		while that controller is active, any user can create and delete topics, and change configs, quotas and users.

		The active controller [reads each broker's configs](operate/security.md#connect-the-controllers-to-the-brokers). If it cannot,
		a denied request or a stored ACL counts as evidence of an authorizer.`,
	action: `[Turn on authorization](reference/access-control.md#authorization) on every controller. First add the principals of all
		brokers and controllers to {super.users}, because a broker that is denied shuts down. YAKt cannot load a plug-in: if the
		brokers use one, grant the forwarded requests with Kafka's ACLs.`,
}

// checkAuthorizerMissing warns of the controllers without an authorizer, while a broker has one. A standby counts too, because
// it may become active at any time.
func (c *cluster) checkAuthorizerMissing(checks *checkList) {
	if len(c.active.AuthorizingBrokers) == 0 {
		return
	}

	var found finding
	for id, node := range c.reports() {
		if node.NoAuthorizer {
			found.addNode(kindController, id, "it has no authorizer.class.name")
		}
	}
	if found.total == 0 {
		return
	}
	summary := found.subjectWith("has", "have") + " no authorizer, although brokers have one. While such a controller is active, " +
		"any user can delete topics and change configs, because brokers forward those requests unchecked."
	fix := found.remedyForAll(SetAuthorizer)

	for id, evidence := range byNode(c.active.AuthorizingBrokers) {
		found.addNode(kindBroker, id, evidence)
	}
	checks.add(authorizerMissingCheck, found, summary, fix)
}

var brokerAuthorizerMissingCheck = definition{
	code: "BROKER_AUTHORIZER_MISSING", severity: Note,
	meaning: `The active controller has an authorizer, but a broker reports none. That broker lets any user produce and consume,
		whatever the ACLs say. The controller still checks the requests that the broker forwards, such as DeleteTopics.

		The check names the brokers only to a caller with DescribeConfigs on the cluster.`,
	action: `[Turn on authorization](reference/access-control.md#authorization) on each broker, with the settings of the controllers, and
		restart one at a time. First create the ACLs that the applications need, and add the brokers' principals to {super.users}.`,
}

func (c *cluster) checkBrokerAuthorizerMissing(checks *checkList) {
	if c.active.NoAuthorizer || len(c.active.BrokersWithoutAuthorizer) == 0 {
		return
	}

	var found finding
	subject := "At least one broker has"
	fix := newRemedy(ProtectBrokers, noNode)
	if c.sight.ClusterConfigs && c.active.BrokersWithoutAuthorizer[0] != report.UnnamedBroker {
		for _, id := range c.active.BrokersWithoutAuthorizer {
			found.addNode(kindBroker, id, "it has no authorizer.class.name")
		}
		subject = found.subjectWith("has", "have")
	} else {
		found.add(kindSetting, "authorizer.class.name", "you need DescribeConfigs on the cluster to see which brokers lack it")
	}
	summary := subject + " no authorizer, although the active controller has one. Any user can read and write the topics there, " +
		"whatever the ACLs say."
	checks.add(brokerAuthorizerMissingCheck, found, summary, fix)
}
