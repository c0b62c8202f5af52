package api

// Caller is the response to GET /v1/caller.
type Caller struct {
	Principal string `json:"principal" doc:"The principal whose ACLs apply to your requests. Without a login it is User:ANONYMOUS."`
}
