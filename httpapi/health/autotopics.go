package health

// This file checks that automatic topics get the controller's default replication factor.

// checkAutomaticTopics notes the brokers that ask for one replica themselves. The controller cannot tell that from a user's choice.
func (c *cluster) checkAutomaticTopics(checks *checkList) {
	if !c.sight.ClusterConfigs {
		return
	}

	var found finding
	for _, id := range c.active.BrokersWithOwnDefaultFactor {
		found.addNode(kindBroker, id, "it runs a release before Kafka 4.3, and is not known to set default.replication.factor")
	}
	summary := found.subjectWith("gives", "give") + " automatically created topics only one replica, so one failure can lose their messages."
	checks.add("AUTO_TOPICS_UNREPLICATED", Note, found, summary, found.remedyForAll(SetDefaultFactor))
}
