package brokerinfo

import "yakt/controller/image"

// Properties returns the Configs.Static of each registered broker whose present process has answered. The caller must not
// change the inner maps.
func (c *ConfigCache) Properties(img *image.Image) map[int32]map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()

	all := map[int32]map[string]string{}
	for b := range img.Brokers() {
		if e := c.entries[process{b.ID, b.Epoch}]; e != nil && e.configs != nil {
			all[b.ID] = e.configs.Static
		}
	}
	return all
}
