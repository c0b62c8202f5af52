// Package access checks the permissions of the senders of requests (KIP-11).
//
//	access.go      Caller: the sender of a request
//	resources.go   operations and resources, with Kafka's numbers
//	authorizer.go  Authorizer: super users and ACLs
//	requests.go    Permits: the permissions that requests accept in place of others
//	hosts.go       addresses of clients and hosts of ACLs
//	filters.go     Filter: the ACLs for a request
//
// It is pure, like plans and queries: a decision depends on the authorizer's settings, the caller
// and the metadata image.
package access

// Anonymous is the principal of a client without authentication.
const Anonymous = "User:ANONYMOUS"

// Caller is the sender of a request. A client may send it directly, or through a broker that forwards it.
type Caller struct {
	// Principal is the authenticated identity, such as "User:alice".
	Principal string
	// TokenAuthenticated reports that the client authenticated with a delegation token.
	TokenAuthenticated bool
	// Host is the sender's IP address. In a request that a broker forwards, the principal, the host
	// and the client id are those of the broker's client.
	Host string
	// Port is the sender's port, which tells its connections apart.
	Port uint16
	// Forwarder is the IP address of the broker that forwarded the request. Port is then that of
	// the broker. It is empty without a broker.
	Forwarder string
	// ForwarderPrincipal is the principal of that broker. Principal and Host are then only what the
	// broker claims. ForwarderPrincipal is empty if the forwarder has proved to be a controller.
	ForwarderPrincipal string
	// ForwardedOverHTTP says that the forwarder is no broker, but a node that has passed on an HTTP request. Unlike
	// a broker, it has not checked what the request asks for.
	ForwardedOverHTTP bool
	// ClientID is the name that the client gives itself. It proves nothing.
	ClientID string
	// Listener is the name of this node's listener that received the request.
	Listener string
	// Internal marks requests of this node itself or of another controller. They need no
	// permissions, because a controller could also write to the log.
	Internal bool
}

// MayUseTokens reports whether the caller may send requests for delegation tokens (KIP-48).
func (c Caller) MayUseTokens() bool {
	// A token does not give access to further tokens.
	if c.TokenAuthenticated {
		return false
	}

	// A broker that forwards a request has already refused clients without authentication.
	forwarded := c.Forwarder != ""
	return forwarded || c.Principal != Anonymous
}
