package health

// checkPanics warns of controllers on which a request has met a bug lately. Each controller decides by
// its own clock what is recent.
func (c *cluster) checkPanics(all *checkList) {
	var f finding
	c.eachNode(func(id int32, n *Node) {
		if n.Panics != "" {
			f.addNode("controller", id, n.Panics)
		}
	})

	summary := f.subjectWith("has", "have") + " failed on a request because of a bug. Other requests are served."
	all.add("REQUEST_PANICKED", Warning, f, summary,
		f.remedyForAll(ReportPanic).withHint("The warning ends an hour after the last panic, or when the controller restarts."))
}
