package api

// The kinds that GET /v1/manifests selects. A user comes with its ACLs and quotas.
const (
	SelectTopics = "topic"
	SelectUsers  = "user"
	SelectACLs   = "acl"
	SelectQuotas = "quota"
)

// Manifests is the response to GET /v1/manifests.
type Manifests struct {
	Offset  int64        `json:"offset" doc:"The response shows the metadata up to this offset."`
	Objects Objects      `json:"objects" doc:"The selected objects, without passwords. They are a valid body for POST /v1/apply."`
	Notes   []ObjectNote `json:"notes" doc:"The configs that are left out because they may be secret."`
}
