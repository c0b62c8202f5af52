package httpapi

// This file has the route with which an operator ends the suspension of the controller's queries to a broker.

import (
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
)

// resumeQueries clears the mark of a broker. The controller checks the permission.
func (s *Server) resumeQueries(r *changeRequest, _ noBody) (api.ResumedQueries, error) {
	id, failure := parseBrokerID(pathParameter(r.Request, "id"))
	if failure != nil {
		return api.ResumedQueries{}, failure
	}

	response, err := s.config.Admin.Run(r.ctx, r.caller, plan.QueryResumption(id))
	if err != nil {
		return api.ResumedQueries{}, err
	}
	if refusal := response.Refusal; refusal != nil {
		return api.ResumedQueries{}, rest.KafkaProblem(refusal.Err, refusal.Message)
	}
	return api.ResumedQueries{BrokerID: id, Offset: response.Offset}, nil
}
