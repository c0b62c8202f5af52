package httpapi

// This file forwards requests to the active controller, which is called the leader here. Only the leader can change
// metadata, and clients need not know which node that is. So any other node forwards a change, once. If the node that
// gets it is not the leader either, it refuses. Otherwise two nodes that take each other for the leader would forward a
// request forever.
//
// A client can read its own change: a node waits until its own metadata has it before it passes on the response.
//
// If forwarding fails, the status tells the client whether a retry is safe: 503 means that nothing was changed, and 504
// that the outcome is unknown.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// forwardedByHeader is the header with the id of the node that forwarded a request.
	forwardedByHeader = "Yakt-Forwarded-By"
	// forwardedForHeader is the header with the principal of that node's client, escaped like a path.
	forwardedForHeader = "Yakt-Forwarded-For"
	// dialTimeout limits the time to connect to the leader.
	dialTimeout = 3 * time.Second
	// maxIdleToLeader is how many idle connections to the leader a node keeps.
	maxIdleToLeader = 16
	// maxForwardedResponse is how many bytes of the leader's response a node inspects. Any response to a change is
	// shorter, unless it has a long list, such as that of deleted ACLs.
	maxForwardedResponse = 1 << 20
	// catchUpTimeout limits the wait for a committed change to reach this node. The node may have lost the leader
	// meanwhile, and the change still counts.
	catchUpTimeout = 5 * time.Second
)

// forward passes a request to the leader and writes the leader's response. The body has been read from r already.
func (s *Server) forward(w http.ResponseWriter, r *http.Request, body []byte) {
	leader, addr, p := s.forwardingTarget(r)
	if p != nil {
		writeProblem(w, p)
		return
	}

	proxy := httputil.ReverseProxy{
		Rewrite:        func(request *httputil.ProxyRequest) { s.addressToLeader(request, addr) },
		Transport:      &s.leaderTransport,
		ModifyResponse: s.catchUp,
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			s.config.Logger.Warn("no response from the leader",
				"leader", leader, "address", addr, "method", r.Method, "path", r.URL.Path, "err", err)
			writeProblem(w, noResponse(r, leader, err))
		},
		ErrorLog: slog.NewLogLogger(s.config.Logger.Handler(), slog.LevelDebug),
	}

	// The proxy reads the body from the request, so it is put back, now with a known length.
	r.Body = io.NopCloser(bytes.NewReader(body))
	r.ContentLength = int64(len(body))
	r.TransferEncoding = nil
	proxy.ServeHTTP(w, r)
}

// forwardingTarget returns the leader and its address, or the reason why a request cannot be forwarded now.
func (s *Server) forwardingTarget(r *http.Request) (leader int32, addr string, p *problem) {
	leader, _ = s.config.Controller.Leader()
	switch {
	case wasForwarded(r): // A second hop could begin a loop.
		return 0, "", noLeader("The leader has just changed.")
	case leader < 0:
		return 0, "", noLeader("No leader is known; an election is running or a majority of the voters is missing.")
	case leader == s.config.NodeID:
		return 0, "", noLeader("This node has won the election, but is not active yet.")
	}

	addr, ok := s.config.Voters().Address(leader)
	if !ok {
		return 0, "", noLeader("The address of the leader is not known yet.")
	}
	return leader, addr, nil
}

// wasForwarded reports whether a request says that another node has forwarded it.
func wasForwarded(r *http.Request) bool { return r.Header.Get(forwardedByHeader) != "" }

// addressToLeader turns a client's request into this node's request to the leader, which names the client.
func (s *Server) addressToLeader(request *httputil.ProxyRequest, addr string) {
	request.SetURL(&url.URL{Scheme: "http", Host: addr}) // Config.Dial adds TLS where it is needed.

	// The leader checks the client's permissions, so it gets the client's IP address and principal.
	request.SetXForwarded()
	header := request.Out.Header
	header.Set(forwardedByHeader, strconv.Itoa(int(s.config.NodeID)))
	header.Set(forwardedForHeader, url.PathEscape(senderOf(request.In).Principal))

	// This node has checked a browser's headers. The leader would compare them with its own address, and refuse.
	header.Del("Origin")
	header.Del("Sec-Fetch-Site")
}

// errOlderLeader means that the leader lacks a route of this node. Its 404 must not reach the
// client, which would take it to mean that a topic is gone.
var errOlderLeader = errors.New("the leader does not know the route")

// catchUp holds back the leader's response to a success until the image of this node contains the change. If it
// returns an error, the client gets the problem of noResponse instead of the leader's response.
func (s *Server) catchUp(response *http.Response) error {
	status := response.StatusCode
	succeeded := status >= http.StatusOK && status < http.StatusMultipleChoices
	mayLackRoute := status == http.StatusNotFound || status == http.StatusMethodNotAllowed
	if !succeeded && !mayLackRoute {
		return nil
	}

	body, err := peekBody(response)
	if err != nil {
		return err
	}
	var outcome struct {
		Offset int64  `json:"offset"`
		Error  string `json:"error"`
	}
	if len(body) == maxForwardedResponse {
		body = firstFieldOf(body) // The rest is cut off. A response that can be so long begins with its offset.
	}
	if err := json.Unmarshal(body, &outcome); err != nil {
		return nil // The client gets the response as it is.
	}

	// A 404 for a missing topic or broker names a Kafka error. One for a missing route does not.
	if outcome.Error != "" {
		return nil
	}
	if mayLackRoute {
		return errOlderLeader
	}

	// The change is committed, so the client learns of its success even if this wait fails.
	ctx, cancel := context.WithTimeout(response.Request.Context(), catchUpTimeout)
	defer cancel()
	if err := s.config.Controller.WaitFor(ctx, outcome.Offset); err != nil {
		s.config.Logger.Info("committed change has not reached this node yet", "offset", outcome.Offset, "err", err)
	}
	return nil
}

// firstFieldOf returns a JSON object with only the first field of another one. Its value must contain no comma.
func firstFieldOf(object []byte) []byte {
	beginning, _, _ := bytes.Cut(object, []byte(","))
	return slices.Concat(beginning, []byte("}"))
}

// peekBody returns up to maxForwardedResponse bytes of a response's body. It replaces the body with one that still
// yields those bytes.
func peekBody(response *http.Response) ([]byte, error) {
	original := response.Body
	beginning, err := io.ReadAll(io.LimitReader(original, maxForwardedResponse))
	if err != nil {
		return nil, err
	}

	type readCloser struct {
		io.Reader
		io.Closer
	}
	response.Body = readCloser{Reader: io.MultiReader(bytes.NewReader(beginning), original), Closer: original}
	return beginning, nil
}

// noLeader returns the response to a change that was not made because there is no leader now.
func noLeader(reason string) *problem {
	p := newProblem(http.StatusServiceUnavailable, "%s Nothing was changed; retry in a moment.", reason)
	p.Name = kerr.NotController.Message
	return p
}

// noResponse returns the response to a request that the leader has not answered.
func noResponse(r *http.Request, leader int32, err error) *problem {
	var netErr *net.OpError
	neverSent := errors.As(err, &netErr) && netErr.Op == "dial"

	// In these cases it is certain that nothing was changed.
	switch {
	case neverSent:
		return noLeader("The leader cannot be reached.")
	case errors.Is(err, errOlderLeader):
		return newProblem(http.StatusServiceUnavailable,
			"Node %d, the leader, runs an older version without this route. Nothing was changed; upgrade it.", leader)
	case onlyReads(r):
		return noLeader("The leader does not answer; it is stopping or overloaded, or runs with --http=off.")
	}

	// Otherwise the leader may have made the change, and a blind retry might make it twice.
	if errors.Is(err, context.DeadlineExceeded) {
		return unknownOutcome()
	}
	p := newProblem(http.StatusGatewayTimeout, "Node %d, the leader, closed the connection without a response. "+
		"If it runs with --http=off, nothing was changed; restart it with --http=full. Otherwise it is stopping. "+
		checkOutcome, leader)
	p.Name = kerr.NetworkException.Message
	return p
}

// readOnly returns the response to a change on a node with --http=read.
func (s *Server) readOnly(r *http.Request) *problem {
	// Asking another node would not help the client of a forwarded request: each one sends it here.
	if wasForwarded(r) {
		return newProblem(http.StatusForbidden,
			"Node %d, the leader, runs with --http=read; restart it with --http=full.", s.config.NodeID)
	}
	return newProblem(http.StatusForbidden,
		"Node %d runs with --http=read; ask another node, or restart this one with --http=full.", s.config.NodeID)
}
