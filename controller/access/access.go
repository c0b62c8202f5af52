// Package access checks the permissions of the senders of requests (KIP-11).
//
//	access.go      Caller: the sender of a request
//	resources.go   operations and resources, with Kafka's numbers
//	authorizer.go  Authorizer: super users and ACLs
//	requests.go    Permits: the permissions that requests accept in place of others
//	rights.go      what records revoke that are not known to be committed
//	hosts.go       addresses of clients and hosts of ACLs
//	filters.go     Filter: the ACLs for a request
//
// It is pure, like plans and queries: a decision depends on the authorizer's settings, the caller
// and the metadata image.
package access

import (
	"cmp"

	"yakt/controller/image"
)

// Anonymous is the principal of a client without authentication.
const Anonymous = "User:ANONYMOUS"

// Caller is the sender of a request. A client may send it directly, or through a broker that forwards it.
//
// The order of the fields keeps it within 128 bytes. Go would move a larger value to the heap wherever a closure uses it.
type Caller struct {
	// Principal is the authenticated identity, such as "User:alice".
	Principal string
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
	// TokenAuthenticated reports that the client authenticated with a delegation token.
	TokenAuthenticated bool
	// Internal marks requests of this node itself or of another controller. They need no
	// permissions, because a controller could also write to the log.
	Internal bool
	// Rights has the ACLs that count for this request in place of those of the image, or is nil. A node without a leader sets
	// it, because its log may revoke what its image still allows; see rights.go.
	Rights *image.Image
}

// aclsIn returns the image whose ACLs count for the caller, given the one that the request is answered from.
func (c Caller) aclsIn(i *image.Image) *image.Image { return cmp.Or(c.Rights, i) }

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
