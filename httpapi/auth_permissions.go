package httpapi

// This file finds out whose request it is, and checks permissions against Kafka's ACLs. The *sender* of a request is
// the other end of its connection. The *caller* is the one whose permissions count. They differ if another controller
// has forwarded the request for its client (docs/design/raft-quorum.md#who-counts-as-a-controller).
//
// Changes need the permissions of the Kafka requests that they resemble, and the controller checks them. Reads are
// checked here: most routes need permission to describe the cluster. Responses also leave out the topics and configs
// that the caller may not describe; see auth_viewer.go.

import (
	"net/http"
	"net/netip"
	"net/url"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/httpapi/internal/rest"
)

// Sender is what a connection has proved about its other end. With the credentials and headers of a
// request, it becomes the access.Caller of that request.
type Sender struct {
	// Principal is the authenticated identity, such as "User:alice". It counts only if Logins is nil.
	Principal string
	// Controller says that the sender has proved to be a controller, and may forward requests of others.
	Controller bool
	// Logins is set if the connection has proved nothing, and each request has to be authenticated instead.
	Logins *Logins
	// Cleartext says that others could read the connection, so the body of a request must not contain a password.
	Cleartext bool
	// Rights is asked at each request. It is optional.
	Rights RightsSource
}

// A RightsSource returns the value for access.Caller.Rights.
type RightsSource interface {
	ProvisionalRights() *image.Image
}

// senderKey is the key of a Sender in the context of its requests.
type senderKey struct{}

// senderOf returns the sender of a request.
func senderOf(r *http.Request) Sender {
	if sender, ok := r.Context().Value(senderKey{}).(Sender); ok {
		return sender
	}
	return Sender{Principal: access.Anonymous} // Only the requests of tests have no connection.
}

// maxClientIDBytes is how much of the header User-Agent becomes the client id of a caller.
const maxClientIDBytes = 100

// callerOf returns whose request this is. If another controller forwarded it, that is the client of
// the other controller. Otherwise it is the sender.
func (s *Server) callerOf(r *http.Request) access.Caller {
	direct := senderAsCaller(r)
	if rights := senderOf(r).Rights; rights != nil && s.config.Authorizer != nil {
		direct.Rights = rights.ProvisionalRights()
	}

	clientAddr, err := netip.ParseAddr(r.Header.Get("X-Forwarded-For"))
	claimsToForward := err == nil && wasForwarded(r)
	if !claimsToForward {
		return direct
	}

	// Anybody can set these headers. If they were believed without a check, any client could act as any user.
	isController := direct.Internal
	if !isController && !s.mayForward(direct) {
		return direct
	}

	client := direct
	client.Principal = forwardedPrincipal(r)
	client.Host = clientAddr.Unmap().String()
	client.Internal = false // The client does not inherit the controller's freedom from ACLs.
	client.Forwarder = direct.Host
	client.ForwardedOverHTTP = true
	if !isController {
		client.ForwarderPrincipal = direct.Principal // The history names it beside the client.
	}
	return client
}

// senderAsCaller returns the caller of a request, on the assumption that nobody has forwarded it.
func senderAsCaller(r *http.Request) access.Caller {
	clientID := r.UserAgent()
	if len(clientID) > maxClientIDBytes {
		clientID = clientID[:maxClientIDBytes]
	}

	addr, _ := netip.ParseAddrPort(r.RemoteAddr) // It is always valid on a TCP connection.
	sender := senderOf(r)
	return access.Caller{
		Principal: sender.Principal,
		Host:      addr.Addr().Unmap().String(),
		Port:      addr.Port(),
		ClientID:  clientID,
		Listener:  "HTTP",
		Internal:  sender.Controller,
	}
}

// mayForward reports whether a sender may speak for others although it has not proved to be a
// controller. It needs the permission CLUSTER_ACTION, like a broker that forwards a request in an Envelope.
func (s *Server) mayForward(sender access.Caller) bool {
	// Without an authorizer everybody has that permission, and one user could pass for another. So the sender must
	// be anonymous: it has then come by a listener on which no controller can prove anything.
	if s.config.Authorizer == nil {
		return sender.Principal == access.Anonymous
	}
	return s.config.Authorizer.Allowed(s.config.Controller.Image(), sender, access.ClusterAction, access.Cluster)
}

// forwardedPrincipal returns the principal that a forwarding controller has named as its client. Without a valid one, the client
// counts as anonymous.
func forwardedPrincipal(r *http.Request) string {
	principal, err := url.PathUnescape(r.Header.Get(forwardedForHeader))
	if err != nil || principal == "" {
		return access.Anonymous
	}
	return principal
}

// checkPermission returns a problem, and logs a warning, if the caller of a request lacks a permission.
func (s *Server) checkPermission(r *http.Request, op access.Operation, on access.Resource) *rest.Problem {
	v := s.viewerOf(r)
	if v.may(op, on) {
		return nil
	}
	return s.deny(r, v.caller, op, on)
}

// deny logs that a caller lacks a permission, and returns the response.
func (s *Server) deny(r *http.Request, caller access.Caller, op access.Operation, on access.Resource) *rest.Problem {
	s.config.Logger.Warn("request denied", "principal", caller.Principal, "host", caller.Host,
		"path", r.URL.Path, "operation", op, "resource", on)
	return permissionDenied(op, on)
}

// permissionDenied returns the response to a caller that lacks a permission, with the controller's error and words.
func permissionDenied(op access.Operation, on access.Resource) *rest.Problem {
	denied := plan.Denied(access.Denial{Operation: op, Resource: on})
	return rest.KafkaProblem(denied.Err, denied.Message)
}

// requireDescribe passes a request on only if its caller may describe the cluster.
func (s *Server) requireDescribe(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if p := s.checkPermission(r, access.Describe, access.Cluster); p != nil {
			rest.WriteProblem(w, p)
			return
		}
		next(w, r)
	}
}
