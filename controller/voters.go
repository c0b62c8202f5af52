package controller

// The voters of the quorum are kept in two places. Raft's own configuration decides who votes. Brokers and Kafka's tools
// never see that, and read the KRaftVoters record in the metadata log instead (KIP-853). This file keeps the record in
// step with raft. quorumchanges.go has the requests that add and remove voters.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/writer"
	"yakt/records"
)

// reportVoters queues a KRaftVoters record if raft has other voters or endpoints than the latest such
// record, committed or not. Only the run loop calls it. It does so at each tick, so a lost record is repeated.
func (c *Controller) reportVoters() {
	w := c.writer
	voters := c.votersToRecord(w.Head())
	if !w.Active() || c.reportingVoters {
		return
	}
	if sameVoters(w.Head().Voters(), voters) {
		return
	}

	c.reportingVoters = true
	w.Schedule(&writer.Operation{
		Name:    "KRaftVoters",
		Control: []records.ControlRecord{&records.KRaftVoters{Voters: voters}},
		Done:    func(writer.Outcome) { c.reportingVoters = false },
	})
}

// votersToRecord returns the voters that the KRaftVoters record of an image should have: those of raft, and the recorded
// ones whose directories are being replaced. Without the latter, the rest would look like a whole quorum, and a tool
// such as Strimzi's operator would stop the next controller. Such a voter keeps its old directory id until the new
// one votes.
func (c *Controller) votersToRecord(img *image.Image) []records.Voter {
	voters := slices.Clone(c.log.Voters())
	log, hasSeats := c.log.(interface{ Seats() []records.Voter })
	if !hasSeats || img.Voters() == nil {
		return c.withAllEndpoints(voters, img)
	}

	for _, recorded := range img.Voters().Voters {
		if hasVoter(voters, recorded.ID) {
			continue
		}
		for _, seat := range log.Seats() {
			if seat.ID == recorded.ID {
				seat.DirectoryID = recorded.DirectoryID
				voters = append(voters, seat)
			}
		}
	}
	return c.withAllEndpoints(voters, img)
}

// voters returns the voters from the committed KRaftVoters record, or from raft before there is such a
// record.
func (c *Controller) voters() []records.Voter {
	img := c.Image()
	recorded := img.Voters()
	if recorded == nil {
		return c.raftVoters(img)
	}
	return recorded.Voters
}

// isController reports whether this node or a voter has a node id.
func (c *Controller) isController(id int32) bool {
	return id == c.nodeID || hasVoter(c.voters(), id)
}

// hasVoter reports whether one of the voters has a node id.
func hasVoter(voters []records.Voter, id int32) bool {
	return slices.ContainsFunc(voters, func(v records.Voter) bool { return v.ID == id })
}

// sameVoters reports whether a record lists exactly the present voters, in any order. A nil record does not.
func sameVoters(recorded *records.KRaftVoters, present []records.Voter) bool {
	if recorded == nil {
		return false
	}
	return slices.EqualFunc(sortedVoters(recorded.Voters), sortedVoters(present), sameVoter)
}

// sameVoter reports whether two entries agree in identity, supported kraft.version and endpoints.
func sameVoter(a, b records.Voter) bool {
	sameKey := a.ID == b.ID && a.DirectoryID == b.DirectoryID
	sameVersions := a.MinKRaft == b.MinKRaft && a.MaxKRaft == b.MaxKRaft
	return sameKey && sameVersions && slices.Equal(a.Endpoints, b.Endpoints)
}

// sortedVoters returns a copy of the voters in the order of their ids.
func sortedVoters(voters []records.Voter) []records.Voter {
	byID := func(a, b records.Voter) int { return int(a.ID) - int(b.ID) }
	return slices.SortedFunc(slices.Values(voters), byID)
}
