package httpapi

// These are the bodies that commands send. They omit unset fields, which a controller of an earlier release may not know.
type (
	// ElectionsRequest is the body of POST /v1/elections.
	ElectionsRequest = electBody
	// GoalsRequest is the body of POST /v1/goals.
	GoalsRequest = goalsBody
	// PoliciesRequest is the body of POST /v1/policies.
	PoliciesRequest = policiesBody
	// TrialRequest is the body of POST /v1/policies/try.
	TrialRequest = trialBody
)

// These are the responses that commands decode, beside those in route_status.go. A command that prints one as JSON thus has all
// fields that the route has.
type (
	// ElectionsResponse is the response to POST /v1/elections.
	ElectionsResponse = electionsJSON
	// GoalsResponse is the response to GET /v1/goals.
	GoalsResponse = goalsJSON
	// PoliciesResponse is the response to GET and POST /v1/policies.
	PoliciesResponse = policiesJSON
	// RetiredBrokerResponse is the response to DELETE /v1/brokers/{id}.
	RetiredBrokerResponse = retiredBrokerJSON
)
