package health

// This file checks that the controllers authorize if the brokers do, and the reverse. A broker forwards requests such as
// DeleteTopics and CreateAcls unchecked (KIP-590), so its own authorizer does not protect them.

import (
	"yakt/controller/report"
)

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
	checks.add("AUTHORIZER_MISSING", Warning, found, summary, fix)
}

// checkBrokerAuthorizerMissing reports the brokers that enforce no ACLs, although the active controller does.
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
	checks.add("BROKER_AUTHORIZER_MISSING", Note, found, summary, fix)
}
