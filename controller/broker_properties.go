package controller

// BrokerProperties returns what the controller knows of each broker's properties file. Only the active controller keeps that
// up to date.
func (c *Controller) BrokerProperties() map[int32]map[string]string {
	return c.brokerConfigs.cache.Properties(c.Image())
}
