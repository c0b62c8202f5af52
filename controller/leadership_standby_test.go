package controller

import "testing"

// TestStandbyKeepsNoOldImage loses the leadership. A head from before would keep all metadata of
// that time in memory.
func TestStandbyKeepsNoOldImage(t *testing.T) {
	c, l := start(t)
	register(t, c, 101)
	l.depose()
	onLoop(c, c.leadershipChanged)
	onLoop(c, func() {
		if c.writer.Head().NumBrokers() != 0 {
			t.Error("the head still has a broker")
		}
	})
}
