package httpapi

// These are the responses that commands decode, beside those in status.go. A command that prints one as JSON thus has all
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
