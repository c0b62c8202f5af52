package httpapi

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
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Only the active controller can change metadata, and clients need not know which node that is. So
// any other node forwards a change, once. If that node is not the active controller either, it
// refuses. Otherwise two nodes that take each other for the leader would forward a request forever.
//
// A client can read its own change: a node waits for it in its image before it passes on the
// response.

const (
	// forwardedByHeader is the header with the id of the node that forwarded a request.
	forwardedByHeader = "Yakt-Forwarded-By"
	// forwardedForHeader is the header with the principal of its client, escaped like a path.
	forwardedForHeader = "Yakt-Forwarded-For"
	// dialTimeout limits the time to connect to the leader.
	dialTimeout = 3 * time.Second
	// maxIdleToLeader is the number of idle connections to the leader.
	maxIdleToLeader = 16
	// maxForwardedResponse is above the length of any response to a change, unless it lists moves.
	maxForwardedResponse = 1 << 20
	// catchUpTimeout limits the wait for a change to reach this node. It may have lost the leader
	// meanwhile, and the change still counts.
	catchUpTimeout = 5 * time.Second
)

// forward passes a request to the leader and writes the leader's response.
func (s *Server) forward(w http.ResponseWriter, r *http.Request, body []byte) {
	leader, _ := s.config.Controller.Leader()
	switch {
	case r.Header.Get(forwardedByHeader) != "":
		writeProblem(w, noLeader("The leader has just changed."))
		return
	case leader < 0:
		writeProblem(w, noLeader("No leader is known; an election is running or a majority of the voters is missing."))
		return
	case leader == s.config.NodeID:
		writeProblem(w, noLeader("This node has won the election and is taking over."))
		return
	}
	addr, ok := s.config.Voters().Address(leader)
	if !ok {
		writeProblem(w, noLeader("The address of the leader is not known yet."))
		return
	}
	proxy := httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(&url.URL{Scheme: "http", Host: addr}) // Config.Dial adds TLS
			p.SetXForwarded()
			p.Out.Header.Set(forwardedByHeader, strconv.Itoa(int(s.config.NodeID)))
			p.Out.Header.Set(forwardedForHeader, url.PathEscape(senderOf(p.In).Principal))
			// This node has checked them. The leader would compare them with its own address.
			p.Out.Header.Del("Origin")
			p.Out.Header.Del("Sec-Fetch-Site")
		},
		Transport:      &s.leaderTransport,
		ModifyResponse: s.catchUp,
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			s.config.Logger.Warn("no response from the leader",
				"leader", leader, "address", addr, "method", r.Method, "path", r.URL.Path, "err", err)
			writeProblem(w, noResponse(r, leader, err))
		},
		ErrorLog: slog.NewLogLogger(s.config.Logger.Handler(), slog.LevelDebug),
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	r.ContentLength = int64(len(body))
	r.TransferEncoding = nil
	proxy.ServeHTTP(w, r)
}

// errOlderLeader means that the leader lacks a route of this node. Its 404 must not reach the
// client, which would take it to mean that a topic is gone.
var errOlderLeader = errors.New("the leader does not know the route")

// catchUp holds back the leader's response until the image of this node contains the change.
func (s *Server) catchUp(response *http.Response) error {
	missing := response.StatusCode == http.StatusNotFound || response.StatusCode == http.StatusMethodNotAllowed
	if response.StatusCode/100 != 2 && !missing {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxForwardedResponse))
	if err != nil {
		return err
	}
	response.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(body), response.Body), response.Body}
	var change struct {
		Offset int64  `json:"offset"`
		Error  string `json:"error"`
	}
	switch {
	case json.Unmarshal(body, &change) != nil || change.Error != "":
		return nil // the client gets the response as it is
	case missing:
		return errOlderLeader
	}
	ctx, cancel := context.WithTimeout(response.Request.Context(), catchUpTimeout)
	defer cancel()
	if err := s.config.Controller.WaitFor(ctx, change.Offset); err != nil {
		s.config.Logger.Info("committed change has not reached this node yet", "offset", change.Offset, "err", err)
	}
	return nil
}

// noLeader returns the response to a change that was not made because there is no leader now.
func noLeader(reason string) *problem {
	p := newProblem(http.StatusServiceUnavailable, "%s Nothing was changed; retry in a moment.", reason)
	p.Name = kerr.NotController.Message
	return p
}

// noResponse returns the response to a request that the leader has not answered.
func noResponse(r *http.Request, leader int32, err error) *problem {
	var op *net.OpError
	switch {
	case errors.As(err, &op) && op.Op == "dial":
		return noLeader("The leader cannot be reached.")
	case errors.Is(err, errOlderLeader):
		return newProblem(http.StatusServiceUnavailable,
			"Node %d, the leader, runs an older version without this route. Nothing was changed; upgrade it.", leader)
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		return noLeader("The leader does not answer; it is stopping or overloaded, or runs with --http=off.")
	case errors.Is(err, context.DeadlineExceeded):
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
	if r.Header.Get(forwardedByHeader) != "" {
		return newProblem(http.StatusForbidden,
			"Node %d, the leader, runs with --http=read; restart it with --http=full.", s.config.NodeID)
	}
	return newProblem(http.StatusForbidden,
		"Node %d runs with --http=read; ask another node, or restart this one with --http=full.", s.config.NodeID)
}
