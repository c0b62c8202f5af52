package records

// UserScramCredential sets a user's credential for one mechanism (KIP-554). The salt and the keys
// are secrets.
type UserScramCredential struct {
	Name       string
	Mechanism  int8 // 1: SCRAM-SHA-256, 2: SCRAM-SHA-512
	Salt       []byte
	StoredKey  []byte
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

// DelegationToken sets a delegation token (KIP-900). Times are milliseconds since the Unix epoch.
type DelegationToken struct {
	Owner               string
	Requester           string
	Renewers            []string
	IssueTimestamp      int64
	MaxTimestamp        int64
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
