package api

// ACLBinding is one ACL.
type ACLBinding struct {
	ResourceType   string `json:"resourceType" doc:"The type of the resources that the ACL applies to."`
	ResourceName   string `json:"resourceName" doc:"The name or the prefix of those resources. A literal * stands for all."`
	PatternType    string `json:"patternType" doc:"Whether resourceName is a whole name or a prefix."`
	Principal      string `json:"principal" doc:"The principal that the ACL applies to, such as User:alice. User:* stands for everybody."`
	Host           string `json:"host" doc:"The client's IP address, a range such as 10.0.0.0/8, or * for any."`
	Operation      string `json:"operation" doc:"What the ACL allows or denies. ALL stands for each operation."`
	PermissionType string `json:"permissionType" doc:"Whether the ACL allows or denies. A denial wins."`
}

// ACLPage is the response to GET /v1/acls.
type ACLPage struct {
	Page
	ACLs  []ACLBinding `json:"acls" doc:"The ACLs of this page."`
	Notes []string     `json:"notes,omitempty" doc:"With patternType MATCH for one resource, how clients get around its ACLs. With about, what the name was taken for."`
}

// CreateACLRequest is the body of POST /v1/acls. An entry of a list is a valid one.
type CreateACLRequest struct {
	ResourceType   string  `json:"resourceType" doc:"The type of the resources that the ACL applies to."`
	ResourceName   string  `json:"resourceName" doc:"A name or a prefix. A literal * stands for all resources, and the cluster is called kafka-cluster."`
	PatternType    *string `json:"patternType" doc:"Whether resourceName is a whole name or a prefix. The default is LITERAL."`
	Principal      string  `json:"principal" doc:"The principal that the ACL applies to, such as User:alice. User:* stands for everybody."`
	Host           *string `json:"host" doc:"The client's IP address, a range such as 10.0.0.0/8, or the default * for any. Write an IPv6 address in Java's format, such as 0:0:0:0:0:0:0:1, which all brokers read."`
	Operation      string  `json:"operation" doc:"What the ACL allows or denies. ALL stands for each operation."`
	PermissionType string  `json:"permissionType" doc:"Whether the ACL allows or denies. A denial wins."`
}

// CreatedACL is the response to POST /v1/acls.
type CreatedACL struct {
	ACLBinding
	Offset   int64    `json:"offset" doc:"Responses whose offset is at least this value include the change."`
	Warnings []string `json:"warnings,omitempty" doc:"Why the ACL never applies, although it is stored. Missing if no reason is known."`
	Validation
}

// CreateACLsRequest is the body of POST /v1/acls/batch.
type CreateACLsRequest struct {
	ACLs []CreateACLRequest `json:"acls" doc:"The ACLs, each as in the body of POST /v1/acls."`
}

// CreatedACLs is the response to POST /v1/acls/batch.
type CreatedACLs struct {
	// Offset must come first: a node that forwards the response reads only its beginning.
	Offset   int64        `json:"offset" doc:"Responses whose offset is at least this value include the change."`
	Created  []ACLBinding `json:"created" doc:"The ACLs of the request, with their defaults."`
	Warnings []string     `json:"warnings,omitempty" doc:"Why some of the ACLs never apply, although they are stored. Missing if no reason is known."`
	Validation
}

// DeleteACLsRequest is the optional body of DELETE /v1/acls.
type DeleteACLsRequest struct {
	Filters []string `json:"filters" doc:"Instead of the parameters: filters whose matches are deleted together. Each is a query string, such as principal=User:alice&operation=READ."`
}

// DeletedACLs is the response to DELETE /v1/acls.
type DeletedACLs struct {
	// Offset must come first: a node that forwards the response reads only its beginning.
	Offset  int64        `json:"offset" doc:"Responses whose offset is at least this value include the change."`
	Deleted []ACLBinding `json:"deleted" doc:"All ACLs that were deleted. Each is a valid body to create it again."`
	Validation
}

// AccessCheck is the response to GET /v1/acls/check.
type AccessCheck struct {
	Offset      int64       `json:"offset" doc:"The response shows the metadata up to this offset."`
	Allowed     bool        `json:"allowed" doc:"Whether this node's authorizer allows the requests, by this permission or by one that they accept instead."`
	Substituted bool        `json:"substituted" doc:"True if the permission itself is denied, but another one, such as DELETE on the cluster, is enough."`
	Reason      string      `json:"reason" enum:"ACL,NO_MATCHING_ACL,SETTING,OWNER" doc:"What decides. NO_MATCHING_ACL means that the resource has only other ACLs, and OWNER that the principal has a part in the delegation token."`
	ACL         *ACLBinding `json:"acl" doc:"With the reason ACL, one of the ACLs that decide."`
	Setting     *string     `json:"setting" doc:"With the reason SETTING, its key. Null if the caller lacks DescribeConfigs on the cluster."`
	Explanation string      `json:"explanation" doc:"The reason, for people."`
	Notes       []string    `json:"notes" doc:"Why a real request may get another answer."`
}
