package observers

// A node with an empty directory and no peers starts a new cluster. It does so too if it has lost
// its disk, or was given the wrong directory. Then the nodes of the real cluster soon turn up. They
// are believed only while the new cluster is unused, so no client can stop a real one by posing as
// one of them.

// Unused reports whether this node leads, alone, a cluster that it has started and that holds nothing
// yet: no topic, no ACL and no broker in service.
func (s *Server) Unused() bool {
	img := s.node.Image()
	if !s.node.Active() || img.NumTopics() > 0 || img.ContinuationAfter(0) != nil || len(s.log.Voters()) > 1 {
		return false
	}
	for range img.ACLs() {
		return false
	}
	for b := range img.Brokers() {
		if !b.Fenced {
			return false
		}
	}
	return true
}

// reportOlderCluster tells Config.OlderCluster of a node that belongs to an older cluster, and
// reports whether this one is unused.
func (s *Server) reportOlderCluster(node string) bool {
	unused := s.Unused()
	if unused && s.olderCluster != nil {
		s.olderCluster(node)
	}
	return unused
}
