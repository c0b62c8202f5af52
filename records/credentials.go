package records

// This file has the metadata records for SCRAM credentials and delegation tokens. Each type is Kafka's record of the
// same name, such as UserScramCredentialRecord.
//
// Each method fields lists a type's fields in the order of Kafka's schema, and the codec of codec.go walks that list
// to write, read, print or parse the record. Unknown keeps the tagged fields of a newer Kafka.

// UserScramCredential sets a user's credential for one mechanism (KIP-554). The salt and the keys
// are secrets.
type UserScramCredential struct {
	// Name is the name of the user.
	Name string
	// Mechanism is 1 for SCRAM-SHA-256, and 2 for SCRAM-SHA-512.
	Mechanism int8
	Salt      []byte
	// StoredKey is the key with which a server checks a client's proof.
	StoredKey []byte
	// ServerKey is the key with which a server proves itself to the client.
	ServerKey  []byte
	Iterations int32

	Unknown []UnknownTag
}

// RemoveUserScramCredential removes a user's credential for one mechanism.
type RemoveUserScramCredential struct {
	Name      string
	Mechanism int8

	Unknown []UnknownTag
}

// APIKey implements Record.
func (*UserScramCredential) APIKey() Key { return KeyUserScramCredential }

// APIKey implements Record.
func (*RemoveUserScramCredential) APIKey() Key { return KeyRemoveUserScramCredential }

func (r *UserScramCredential) fields(c *codec) {
	c.string("name", &r.Name)
	c.int8("mechanism", &r.Mechanism)
	c.bytes("salt", &r.Salt)
	c.bytes("storedKey", &r.StoredKey)
	c.bytes("serverKey", &r.ServerKey)
	c.int32("iterations", &r.Iterations)
	c.unknownTags(&r.Unknown)
}

func (r *RemoveUserScramCredential) fields(c *codec) {
	c.string("name", &r.Name)
	c.int8("mechanism", &r.Mechanism)
	c.unknownTags(&r.Unknown)
}

// DelegationToken sets a delegation token (KIP-48). Times are milliseconds since the Unix epoch.
type DelegationToken struct {
	// Owner is the principal as whom the token's holder acts.
	Owner string
	// Requester is the principal that has asked for the token.
	Requester string
	// Renewers has the principals that may renew the token.
	Renewers       []string
	IssueTimestamp int64
	// MaxTimestamp is the time beyond which the token cannot be renewed.
	MaxTimestamp int64
	// ExpirationTimestamp is the time at which the token ends, unless it is renewed.
	ExpirationTimestamp int64
	TokenID             string

	Unknown []UnknownTag
}

// RemoveDelegationToken removes a delegation token.
type RemoveDelegationToken struct {
	TokenID string

	Unknown []UnknownTag
}

// APIKey implements Record.
func (*DelegationToken) APIKey() Key { return KeyDelegationToken }

// APIKey implements Record.
func (*RemoveDelegationToken) APIKey() Key { return KeyRemoveDelegationToken }

func (r *DelegationToken) fields(c *codec) {
	c.string("owner", &r.Owner)
	c.string("requester", &r.Requester)
	c.strings("renewers", &r.Renewers)
	c.int64("issueTimestamp", &r.IssueTimestamp)
	c.int64("maxTimestamp", &r.MaxTimestamp)
	c.int64("expirationTimestamp", &r.ExpirationTimestamp)
	c.string("tokenId", &r.TokenID)
	c.unknownTags(&r.Unknown)
}

func (r *RemoveDelegationToken) fields(c *codec) {
	c.string("tokenId", &r.TokenID)
	c.unknownTags(&r.Unknown)
}
