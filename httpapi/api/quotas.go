package api

// Entity is an entity, with the names of the parameters that select it.
type Entity struct {
	User            *string `json:"user,omitempty" doc:"The entity's user, such as alice for the principal User:alice."`
	DefaultUser     bool    `json:"defaultUser,omitempty" doc:"If true, the entity stands for each user without a quota of its own."`
	ClientID        *string `json:"clientId,omitempty" doc:"The entity's client id."`
	DefaultClientID bool    `json:"defaultClientId,omitempty" doc:"If true, the entity stands for each client id without a quota of its own."`
	IP              *string `json:"ip,omitempty" doc:"The entity's IP address."`
	DefaultIP       bool    `json:"defaultIp,omitempty" doc:"If true, the entity stands for each IP address without a quota of its own."`
}

// EntityQuotas is an entity with its quotas.
type EntityQuotas struct {
	Entity
	Quotas map[string]float64 `json:"quotas" doc:"The entity's quotas by key, such as producer_byte_rate."`
}

// QuotaPage is the response to GET /v1/quotas.
type QuotaPage struct {
	Page
	Entities []EntityQuotas `json:"entities" doc:"The entities of this page, each with its quotas."`
	Notes    []string       `json:"notes,omitempty" doc:"With the parameter about: which entities were included, and which of them decides."`
}

// PatchQuotasRequest is the body of PATCH /v1/quotas.
type PatchQuotasRequest struct {
	Quotas map[string]*float64 `json:"quotas" doc:"Quotas to set: producer_byte_rate, consumer_byte_rate, request_percentage and controller_mutation_rate, or connection_creation_rate for an IP address. The value null removes one, and all others stay."`
}

// ChangedQuotas is the response to PATCH /v1/quotas.
type ChangedQuotas struct {
	Entity
	Quotas map[string]float64 `json:"quotas" nullable:"true" doc:"All quotas of the entity after the change. Null if the caller lacks DescribeConfigs."`
	Offset int64              `json:"offset" doc:"Responses whose offset is at least this value include the change."`

	Warnings []string `json:"warnings,omitempty" doc:"Why the saved quotas have no effect. Missing if no reason is known."`
	Validation
}

// DeletedQuotas is the response to DELETE /v1/quotas.
type DeletedQuotas struct {
	Entity
	Deleted map[string]float64 `json:"deleted" nullable:"true" doc:"The quotas that the entity had when the request arrived. Null if the caller lacks DescribeConfigs."`
	Offset  int64              `json:"offset" doc:"Responses whose offset is at least this value include the change."`
	Validation
}
