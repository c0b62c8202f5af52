package httpapi

// This file has the routes behind `yakt accept-loss`. They cannot list what a loss costs, since only the brokers have the lost
// metadata. The command compares that with the controllers' own.

import (
	"errors"
	"net/http"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/records/collections"
)

// lossRoutes returns the routes of /v1/loss.
func (s *Server) lossRoutes() []route {
	return []route{{
		method:        "GET",
		pattern:       "/v1/loss",
		summary:       "Show which brokers may have metadata that the controllers have lost",
		needsDescribe: true,
		read:          s.readLoss,
		responses:     jsonOf[api.Loss](),
	}, {
		method:  "POST",
		pattern: "/v1/loss/accept",
		summary: "Agree to lose the metadata that only brokers have",
		description: "It needs the permission Alter on the cluster, and changes nothing unless a loss is open. " +
			"Brokers that then discard their metadata log can delete messages by older configs, and stop serving newer topics.",
		change: changeBy(s.acceptLoss),
	}}
}

func (s *Server) readLoss(w http.ResponseWriter, _ *http.Request) error {
	rest.WriteJSON(w, http.StatusOK, describeMetadataLoss(s.config.Controller.Image()))
	return nil
}

func (s *Server) acceptLoss(r *changeRequest, _ noBody) (api.Loss, error) {
	// AcceptLoss trusts its caller.
	if p := s.checkPermission(r.Request, access.Alter, access.Cluster); p != nil {
		return api.Loss{}, p
	}

	err := s.config.Admin.AcceptLoss(r.ctx, r.caller)
	if refusal, ok := errors.AsType[*plan.Refusal](err); ok {
		return api.Loss{}, rest.KafkaProblem(refusal.Err, refusal.Message)
	}
	return describeMetadataLoss(s.config.Controller.Image()), err
}

func describeMetadataLoss(img *image.Image) api.Loss {
	described := api.Loss{Ahead: []int32{}, Awaited: []int32{}, Offset: img.EndOffset()}
	loss := img.Loss()
	if loss == nil {
		return described
	}

	described.Open, described.Accepted, described.Followed = loss.IsOpen(), loss.Accepted, loss.Followed
	described.Ahead = append(described.Ahead, collections.Union(loss.Ahead, loss.Leftovers)...)
	described.Awaited = append(described.Awaited, collections.Without(loss.Awaited, described.Ahead...)...)
	if newest := loss.Newest; newest != nil {
		described.Newest = &api.BrokerLog{BrokerID: newest.Broker, EndOffset: newest.End.EndOffset, Epoch: newest.End.Epoch}
	}
	return described
}
