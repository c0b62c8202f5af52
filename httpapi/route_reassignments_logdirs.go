package httpapi

// This file carries out the log_dirs of a plan. A reassignment cannot choose directories, so they become a goal of the balancer,
// which moves each replica within its broker.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
)

// placementsOf returns the replicas for which some entries name a directory.
func placementsOf(entries []api.Assignment) (placements []report.Placement) {
	for _, a := range entries {
		for i, dir := range a.LogDirs {
			if dir != report.AnyLogDir {
				placements = append(placements, report.Placement{Topic: a.Topic, Partition: a.Partition, Broker: a.Replicas[i], Dir: dir})
			}
		}
	}
	return placements
}

// checkLogDirs returns report.Preview.Placed for a plan, or refuses it if its log_dirs cannot be carried out. It changes nothing.
func (s *Server) checkLogDirs(
	r *changeRequest, req *kmsg.AlterPartitionAssignmentsRequest, entries []api.Assignment,
) ([]report.Placement, error) {
	mayMove, p := booleanParameter(r.URL.Query(), "logDirs", false)
	if p != nil {
		return nil, p
	}
	wanted := placementsOf(entries)
	if len(wanted) == 0 {
		return nil, nil
	}

	// The balancer relies on partitions and brokers that exist.
	checked, err := s.config.Admin.Preview(r.ctx, r.caller, plan.Reassignments{Request: req})
	if err := manualError(checked.ManualResponse, err); err != nil {
		return nil, err
	}
	preview, refusal, err := s.config.Admin.ChangeGoals(r.ctx, r.caller, report.GoalChange{Place: wanted})
	switch {
	case err != nil:
		return nil, err
	case refusal != nil:
		return nil, rest.KafkaProblem(refusal.Err, refusal.Message)
	case len(preview.Placed) > 0 && !mayMove:
		// A client that only watches the reassignments would call the plan completed while replicas still have to move.
		return nil, rest.BadRequest("The plan moves replicas to other log directories, which goes on after its reassignments have ended. " +
			"Use `yakt reassign start` of this release, or add logDirs=true and wait for the goal log-dirs in /v1/goals.")
	}
	return preview.Placed, nil
}

// storeLogDirs hands the log_dirs of reassignments that have started to the balancer, and returns the offset of that change.
func (s *Server) storeLogDirs(r *changeRequest, entries []api.Assignment) (offset int64, _ error) {
	preview, refusal, err := s.config.Admin.ChangeGoals(r.ctx, r.caller, report.GoalChange{Place: placementsOf(entries), Store: true})
	if refusal != nil {
		return 0, rest.KafkaProblem(refusal.Err, "The reassignments have started, but without their log_dirs; repeat the plan. "+refusal.Message)
	}
	return preview.Offset, err
}

// addPresentLogDirs makes a rollback plan take the replicas back that move within their brokers.
func addPresentLogDirs(rollback []report.PartitionOrder, placed []report.Placement) {
	rowOf := map[image.Place]*report.PartitionOrder{}
	for i, row := range rollback {
		rowOf[image.Place{Topic: row.Topic, Partition: row.Partition}] = &rollback[i]
	}
	for _, present := range placed {
		if row := rowOf[image.Place{Topic: present.Topic, Partition: present.Partition}]; row != nil && present.Dir != "" {
			row.SetLogDir(present.Broker, present.Dir)
		}
	}
}
