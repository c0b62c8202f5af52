package httpapi

import (
	"context"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/httpapi/internal/rest"
)

// idleAdmin has the methods of Admin that fakeController does not model. It fails each change, and knows no goal and no broker.
type idleAdmin struct{}

var (
	errIdle     = rest.NewProblem(http.StatusInternalServerError, "The test's controller does not do this.")
	idleRefusal = &plan.Refusal{Err: kerr.UnknownServerError, Message: errIdle.Detail}
)

func (idleAdmin) PreviewRequest(context.Context, access.Caller, kmsg.Request) (controller.Preview, error) {
	return controller.Preview{}, errIdle
}

func (idleAdmin) PreviewApply(context.Context, access.Caller, plan.Apply) (controller.ApplyPreview, error) {
	return controller.ApplyPreview{}, errIdle
}

func (idleAdmin) ElectionsByLogs(context.Context, *kmsg.ElectLeadersRequest, *int32) *controller.Elections {
	return new(controller.Elections)
}

func (idleAdmin) ElectionsAfterRestore(*kmsg.ElectLeadersRequest, bool) *controller.Elections {
	return new(controller.Elections)
}

func (idleAdmin) AcceptLoss(context.Context, access.Caller) error { return errIdle }

func (idleAdmin) ChangeGoals(context.Context, access.Caller, report.GoalChange) (report.Preview, *plan.Refusal, error) {
	return report.Preview{}, nil, errIdle
}

func (idleAdmin) ChangePolicies(_ context.Context, _ access.Caller, _ plan.PolicyChange, done func(*plan.Refusal)) {
	done(idleRefusal)
}

func (idleAdmin) TryPolicies(context.Context, access.Caller, report.TrialAssumptions) (report.PolicyTrial, *plan.Refusal) {
	return report.PolicyTrial{}, idleRefusal
}

func (idleAdmin) ForecastReassignments(context.Context, []report.PartitionOrder) report.Forecast {
	return report.Forecast{}
}

func (idleAdmin) GoalProgress() *report.Progress                           { return new(report.Progress) }
func (idleAdmin) BrokerLoads() []report.BrokerLoad                         { return nil }
func (idleAdmin) ReplicaSizes(context.Context, *image.Topic) *report.Sizes { return new(report.Sizes) }
func (idleAdmin) BrokerSize(context.Context, int32) *report.Sizes          { return new(report.Sizes) }
func (idleAdmin) BrokerConfigs(context.Context, []int32) *report.ConfigAnswers {
	return new(report.ConfigAnswers)
}
func (idleAdmin) BrokersWithoutAuthorizer() []int32 { return nil }
