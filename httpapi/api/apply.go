package api

import "yakt/httpapi/risks"

// The limits of one request to /v1/apply or /v1/diff.
const (
	// MaxApplyBytes limits the body.
	MaxApplyBytes = 32 << 20
	// MaxApplyObjects limits the topics, users, ACLs and quota entities together.
	MaxApplyObjects = 200_000
)

// Objects are the topics, users, ACLs and quotas that a cluster has, or is to have.
type Objects struct {
	Topics     []TopicSpec     `json:"topics,omitempty" doc:"The topics."`
	Users      []UserSpec      `json:"users,omitempty" doc:"The SCRAM users."`
	Principals []PrincipalSpec `json:"principals,omitempty" doc:"The ACLs, by principal."`
	Quotas     []QuotaSpec     `json:"quotas,omitempty" doc:"The quotas, by entity."`
}

// TopicSpec is the state that a topic is to have.
type TopicSpec struct {
	Name              string            `json:"name"`
	NumPartitions     *int32            `json:"numPartitions,omitempty" doc:"Without it, a new topic gets the cluster's default, and an existing one keeps its own."`
	ReplicationFactor *int16            `json:"replicationFactor,omitempty" doc:"Without it, a new topic gets the cluster's default, and an existing one keeps its own."`
	Configs           map[string]string `json:"configs,omitempty" doc:"The configs that the topic sets."`
	Unmanaged         bool              `json:"unmanaged,omitempty" doc:"If true, the owner gives up the topic, which stays as it is."`
}

// UserSpec is the state that a SCRAM user is to have.
type UserSpec struct {
	Name       string             `json:"name"`
	Mechanisms []string           `json:"mechanisms" doc:"The mechanisms with which the user can log in: SCRAM-SHA-256, SCRAM-SHA-512 or both."`
	Salted     []SaltedCredential `json:"salted,omitempty" doc:"The password for each mechanism. Without it, an existing credential stays. It is unchanged only if it has the stored salt."`
	Unmanaged  bool               `json:"unmanaged,omitempty" doc:"If true, the owner gives up the user, which stays as it is."`
}

// PrincipalSpec has the ACLs that one principal is to have.
type PrincipalSpec struct {
	Principal string    `json:"principal" doc:"The principal, such as User:alice."`
	ACLs      []ACLSpec `json:"acls,omitempty" doc:"Its ACLs. Those that the owner has listed before, and no longer does, are removed."`
	Unmanaged bool      `json:"unmanaged,omitempty" doc:"If true, the owner gives up the principal's ACLs, which stay as they are."`
}

// ACLSpec is an ACL without its principal.
type ACLSpec struct {
	ResourceType   string `json:"resourceType" doc:"The type of the resources that the ACL applies to."`
	ResourceName   string `json:"resourceName" doc:"A name or a prefix. A literal * stands for all resources, and the cluster is called kafka-cluster."`
	PatternType    string `json:"patternType,omitempty" doc:"Whether resourceName is a whole name or a prefix. The default is LITERAL."`
	Host           string `json:"host,omitempty" doc:"The client's IP address, a range such as 10.0.0.0/8, or the default * for any."`
	Operation      string `json:"operation" doc:"What the ACL allows or denies. ALL stands for each operation."`
	PermissionType string `json:"permissionType" doc:"Whether the ACL allows or denies. A denial wins."`
}

// QuotaSpec has the quotas that one entity is to have.
type QuotaSpec struct {
	Entity
	Quotas    map[string]float64 `json:"quotas,omitempty" doc:"Its quotas by key. Those that the owner has listed before, and no longer does, are removed."`
	Unmanaged bool               `json:"unmanaged,omitempty" doc:"If true, the owner gives up the entity's quotas, which stay as they are."`
}

// ApplyRequest is the body of POST /v1/apply and POST /v1/diff.
type ApplyRequest struct {
	Objects
	Owner    string `json:"owner,omitempty" doc:"The name under which the cluster stores what is listed. Without it, nothing is removed, and no owned object changes."`
	Prune    bool   `json:"prune,omitempty" doc:"If true, the owner's objects that are not listed are deleted."`
	TakeOver bool   `json:"takeOver,omitempty" doc:"If true, listed objects of other owners pass to this one."`

	Plan        string       `json:"plan,omitempty" doc:"The plan of a reviewed diff. The request is refused if it or its objects have changed since."`
	AcceptRisks []risks.Code `json:"acceptRisks,omitempty" doc:"The codes of the risks that the caller accepts."`
	Yes         bool         `json:"yes,omitempty" doc:"If true, all risks are accepted except lockouts and MANY_TOPICS_PRUNED."`
	PruneTopics []string     `json:"pruneTopics,omitempty" doc:"The names of all topics that are pruned. They accept MANY_TOPICS_PRUNED, as a plan does."`
}

// The kinds of objects in a diff.
const (
	KindTopic     = "topic"
	KindUser      = "user"
	KindPrincipal = "principal"
	KindQuota     = "quota"
)

// ObjectName names an entry of Objects, or an object that an owner has listed before.
type ObjectName struct {
	Kind   string  `json:"kind" enum:"topic,user,principal,quota" doc:"The type of the object. A principal stands for its ACLs."`
	Name   string  `json:"name" doc:"The name of the topic, user or principal, or the entity of the quotas in words."`
	Entity *Entity `json:"entity,omitempty" doc:"The entity, if the kind is quota."`
}

// The actions of an ObjectChange.
const (
	ActionCreate = "create"
	ActionUpdate = "update"
	ActionDelete = "delete"
)

// ObjectChange says what an apply does to one object.
type ObjectChange struct {
	ObjectName
	Action      string        `json:"action" enum:"create,update,delete" doc:"What happens to the object."`
	Fields      []FieldChange `json:"fields,omitempty" doc:"The values that change."`
	AddedACLs   []ACLSpec     `json:"addedAcls,omitempty" doc:"The ACLs that a principal gets."`
	RemovedACLs []ACLSpec     `json:"removedAcls,omitempty" doc:"The ACLs that a principal loses."`
	Risks       []risks.Risk  `json:"risks,omitempty" doc:"The risks of this change. Those of ACLs are judged together, and stand in the list of the whole diff."`
}

// The names of the fields that are no config, quota or mechanism.
const (
	FieldPartitions = "numPartitions"
	FieldFactor     = "replicationFactor"
	FieldOwner      = "owner"
)

// FieldChange has a value before and after an apply.
type FieldChange struct {
	Name   string  `json:"name" doc:"numPartitions, replicationFactor, owner, the name of a config, a quota or a SCRAM mechanism, or owner of and such a name or a number of ACLs."`
	Before *string `json:"before" doc:"Null if it was not set. A password is never shown."`
	After  *string `json:"after" doc:"Null if it is no longer set. A password is never shown."`
}

// ObjectNote says what an apply leaves alone, although it is not listed or could not be compared.
type ObjectNote struct {
	ObjectName
	Message string    `json:"message" doc:"What stays, and why. Its wording may change."`
	ACLs    []ACLSpec `json:"acls,omitempty" doc:"The ACLs that stay."`
}

// ObjectRefusal says why an object keeps the whole apply from being made.
type ObjectRefusal struct {
	ObjectName
	Error  string `json:"error" doc:"The name of Kafka's error, such as INVALID_CONFIG."`
	Detail string `json:"detail" doc:"What is wrong, and what to do."`
}

// Diff is the response to POST /v1/apply and POST /v1/diff.
type Diff struct {
	// Offset must come first: a node that forwards the response reads only its beginning.
	Offset    int64           `json:"offset" doc:"Responses whose offset is at least this value include the change."`
	Applied   bool            `json:"applied" doc:"True if the changes have been made. It is false after a dry run."`
	Plan      string          `json:"plan" doc:"Identifies the request and the state of its objects. It is empty if there are refusals."`
	Changes   []ObjectChange  `json:"changes" doc:"The objects that change. There is drift unless it is empty."`
	Unchanged int             `json:"unchanged" doc:"The number of listed objects that stay as they are."`
	Notes     []ObjectNote    `json:"notes" doc:"What stays although it is not listed, and the passwords that were not compared."`
	Refusals  []ObjectRefusal `json:"refusals" doc:"After a dry run, the first 100 objects for which the apply would be refused."`
	Risks     []risks.Risk    `json:"risks" doc:"The risks of the ACLs, and of the apply as a whole."`
	// Unaccepted is empty after a real apply, which is refused otherwise.
	Unaccepted []risks.Code `json:"unaccepted" doc:"After a dry run, the codes of the risks for which the apply would be refused, because the request does not accept them."`
}

// SaltsRequest is the body of POST /v1/diff/salts.
type SaltsRequest struct {
	Users []string `json:"users" doc:"The names of the users."`
}

// Salts is the response to POST /v1/diff/salts.
type Salts struct {
	Salts []StoredSalt `json:"salts" doc:"One entry for each credential of those users."`
}

// StoredSalt has what a client needs to salt a password so that it can be compared with the stored one.
type StoredSalt struct {
	User string `json:"user" doc:"The name of the user."`
	Credential
	Salt []byte `json:"salt" doc:"The stored salt, in base64."`
}
