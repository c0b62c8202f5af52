package httpapi

// This file has the route with which an operator ends the suspension of the controller's queries to a broker.

// resumedQueriesJSON is the response to POST /v1/brokers/{id}/resume-queries.
type resumedQueriesJSON struct {
	BrokerID int32 `json:"brokerId"`
	Offset   int64 `json:"offset" doc:"Responses whose offset is at least this value include the change."`
}

// resumeQueries clears the mark of a broker. The controller checks the permission.
func (s *Server) resumeQueries(r *changeRequest, _ noBody) (resumedQueriesJSON, error) {
	id, failure := parseBrokerID(pathParameter(r.Request, "id"))
	if failure != nil {
		return resumedQueriesJSON{}, failure
	}

	response, err := s.config.Admin.ResumeQueries(r.ctx, r.caller, id)
	if err != nil {
		return resumedQueriesJSON{}, err
	}
	if refusal := response.Refusal; refusal != nil {
		return resumedQueriesJSON{}, kafkaProblem(refusal.Err, refusal.Message)
	}
	return resumedQueriesJSON{BrokerID: id, Offset: response.Offset}, nil
}
