package api

// Credential has the parts of a credential that are no secret.
type Credential struct {
	Mechanism  string `json:"mechanism" enum:"SCRAM-SHA-256,SCRAM-SHA-512" doc:"The SASL mechanism that the credential is for."`
	Iterations int32  `json:"iterations" doc:"How often the password is hashed."`
}

// User is a user with its credentials.
type User struct {
	Name        string       `json:"name"`
	Credentials []Credential `json:"credentials" doc:"One entry for each mechanism with which the user can log in."`
}

// UserPage is the response to GET /v1/users.
type UserPage struct {
	Page
	Users []User `json:"users" doc:"The users of this page, sorted by name."`
}

// UserDetail is the response to GET /v1/users/{name}.
type UserDetail struct {
	User
	Offset int64 `json:"offset" doc:"The response shows the metadata up to this offset."`
}

// PutUserRequest is the body of PUT /v1/users/{name}.
type PutUserRequest struct {
	Password   *string            `json:"password" doc:"The password. It is not normalized, as in Kafka."`
	Mechanism  *string            `json:"mechanism" enum:"SCRAM-SHA-256,SCRAM-SHA-512" doc:"Sets the password only for this mechanism. The default is those that the user has, or both for a new user."`
	Iterations *int32             `json:"iterations" doc:"How often the password is hashed. The default is the credential's present number, or 4096."`
	Salted     []SaltedCredential `json:"salted" doc:"Instead of the other fields: credentials that the client has salted itself, as in Kafka's protocol."`
}

// SaltedCredential is a credential as Kafka's AlterUserScramCredentials has it.
type SaltedCredential struct {
	Mechanism      string `json:"mechanism" enum:"SCRAM-SHA-256,SCRAM-SHA-512" doc:"The SASL mechanism that the credential is for."`
	Iterations     int32  `json:"iterations" doc:"How often the password was hashed, from 4096 to 16384."`
	Salt           []byte `json:"salt" doc:"Random bytes, in base64."`
	SaltedPassword []byte `json:"saltedPassword" doc:"PBKDF2 of the password with the mechanism's hash, in base64."`
}

// ChangedUser is the response to a change or the deletion of a user.
type ChangedUser struct {
	Name        string       `json:"name"`
	Credentials []Credential `json:"credentials" nullable:"true" doc:"The user's credentials after the change. Null if the caller lacks Describe."`
	Offset      int64        `json:"offset" doc:"Responses whose offset is at least this value include the change."`

	Warnings []string `json:"warnings,omitempty" doc:"The credentials that keep their previous password. Missing if there are none."`
	Validation
}
