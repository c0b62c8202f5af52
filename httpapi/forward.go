package httpapi

// This file forwards requests to the active controller, which is called the leader here. Only the leader can change
// metadata, and clients need not know which node that is. So any other node forwards a change, over one hop. If the node
// that gets it is not the leader either, it refuses. Otherwise two nodes that take each other for the leader would forward
// a request forever.
//
// A client can read its own change: a node waits until its own metadata has it before it passes on the response.
//
// If forwarding fails, the status tells the client whether a retry is safe: 503 means that nothing was changed, and 504
// that the outcome is unknown. forward_failover.go has the retries of this node.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/httpapi/internal/rest"
	"yakt/wire/minrate"
)

const (
	// forwardedByHeader is the header with the id of the node that forwarded a request.
	forwardedByHeader = "Yakt-Forwarded-By"
	// forwardedForHeader is the header with the principal of that node's client, escaped like a path.
	forwardedForHeader = "Yakt-Forwarded-For"
	// readFromHeader is the header with which a client has a read forwarded like a change. Its value is readFromLeader.
	readFromHeader = "Yakt-Read-From"
	readFromLeader = "leader"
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
//
// If there is no response to pass on, forward writes nothing and returns the problem. mayRetry then says that the request
// has certainly changed nothing, and that an election may remove the cause.
func (s *Server) forward(w http.ResponseWriter, r *http.Request, body []byte) (_ *rest.Problem, mayRetry bool) {
	leader, addr, p := s.forwardingTarget(r)
	if p != nil {
		return p, true
	}

	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	request := s.requestToLeader(r, addr).WithContext(ctx)
	held := holdBody(request, body)

	var watcher sync.WaitGroup
	watching, stopWatching := context.WithCancel(ctx)
	watcher.Go(func() {
		// A leader that hangs or is cut off never closes its connections.
		if s.awaitOtherLeader(watching, leader) && held.withdraw() {
			cancel()
		}
	})
	response, err := s.leaderTransport.RoundTrip(request)
	stopWatching()
	watcher.Wait()

	var beginning []byte
	if err == nil {
		defer response.Body.Close()
		beginning, err = io.ReadAll(io.LimitReader(minrate.MeterReader(ctx, response.Body), maxForwardedResponse))
	}
	if err != nil {
		if held.withdraw() {
			s.config.Logger.Debug("cannot forward a request to the leader", "leader", leader, "address", addr, "err", err)
			return notDelivered(leader, addr, err), true
		}
		s.config.Logger.Warn("no response from the leader",
			"leader", leader, "address", addr, "method", r.Method, "path", r.URL.Path, "err", err)
		return noResponse(leader, err), false
	}

	if p, mayRetry := refusalToServe(leader, response.StatusCode, beginning); p != nil {
		return p, mayRetry
	}
	succeeded := response.StatusCode >= http.StatusOK && response.StatusCode < http.StatusMultipleChoices
	if succeeded && !onlyReads(r) {
		s.catchUp(ctx, beginning)
	}

	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	whole := io.MultiReader(bytes.NewReader(beginning), response.Body)
	if _, err := io.Copy(minrate.MeterWriter(ctx, w), whole); err != nil {
		panic(http.ErrAbortHandler) // It closes the connection, so the client cannot take a part for the whole.
	}
	return nil, false
}

// forwardingTarget returns the leader and its address, or the reason why a request cannot be forwarded now.
func (s *Server) forwardingTarget(r *http.Request) (leader int32, addr string, p *rest.Problem) {
	leader, _ = s.config.Controller.Leader()
	switch {
	case wasForwarded(r): // A second hop could begin a loop.
		return 0, "", noLeader("The active controller has just changed.")
	case leader < 0:
		return 0, "", noLeader("There is no active controller: an election is in progress, or the quorum is lost.")
	case leader == s.config.NodeID:
		return 0, "", noLeader("This node has won the election, but is not active yet.")
	}

	addr, ok := s.config.Voters().Address(leader)
	if !ok {
		return 0, "", noLeader("The address of the active controller is not known yet.")
	}
	return leader, addr, nil
}

// wasForwarded reports whether a request says that another node has forwarded it.
func wasForwarded(r *http.Request) bool { return r.Header.Get(forwardedByHeader) != "" }

// readsFromLeader reports whether a client wants the leader's answer to a read, because a standby may lag.
func readsFromLeader(r *http.Request) bool { return r.Header.Get(readFromHeader) == readFromLeader }

// requestToLeader turns a client's request into this node's request to the leader, still without a body.
//
// It passes on no other header of the client. This node has checked the credentials and a browser's headers already,
// and Idempotency-Key would allow net/http to send a change twice.
func (s *Server) requestToLeader(r *http.Request, addr string) *http.Request {
	target := *r.URL
	target.Scheme = "http" // Config.Dial adds TLS where it is needed.
	target.Host = addr

	// The leader checks the client's permissions, so it gets the client's IP address and principal.
	header := http.Header{}
	if clientIP, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
		header.Set("X-Forwarded-For", clientIP)
	}
	header.Set(forwardedByHeader, strconv.Itoa(int(s.config.NodeID)))
	header.Set(forwardedForHeader, url.PathEscape(senderOf(r).Principal))
	header.Set("User-Agent", r.UserAgent())
	if readsFromLeader(r) {
		header.Set(readFromHeader, readFromLeader) // A node that has lost its leadership must refuse the read.
	}
	return &http.Request{Method: r.Method, URL: &target, Header: header}
}

// refusalToServe returns a problem if the response of the supposed leader says that it has not run the route at all.
// The results are those of forward. Any other response is for the client.
func refusalToServe(leader int32, status int, body []byte) (_ *rest.Problem, mayRetry bool) {
	var p rest.Problem
	if json.Unmarshal(body, &p) != nil {
		return nil, false
	}
	hasKafkaError := p.Name != ""

	switch status {
	case http.StatusServiceUnavailable:
		// The node is not active, or is starting. All releases answer with this status only if nothing was changed; a
		// leader that loses its leadership during a change answers 504.
		if !hasKafkaError || p.Name == kerr.NotController.Message {
			p.Status = status
			return &p, true
		}

	case http.StatusBadRequest:
		// This node has accepted the query string, so the client has made no mistake.
		if strings.HasPrefix(p.Detail, unknownParameter) {
			refusal, _, _ := strings.Cut(p.Detail, ";")
			return rest.BadRequest("%s; node %d, the active controller, runs an older version. Nothing was changed; upgrade it.",
				refusal, leader), false
		}

	case http.StatusNotFound, http.StatusMethodNotAllowed:
		// A 404 for a missing topic or broker names a Kafka error. One for a missing route does not. It must not reach
		// the client, which would take it to mean that a topic is gone. The commands recognize this text.
		if !hasKafkaError {
			return rest.NewProblem(http.StatusServiceUnavailable,
				"Node %d, the active controller, runs an older version without this route. Nothing was changed; upgrade it.", leader), false
		}
	}
	return nil, false
}

// catchUp waits until the image of this node contains a change, given the beginning of the leader's response to it.
func (s *Server) catchUp(ctx context.Context, response []byte) {
	if len(response) == maxForwardedResponse {
		response = firstFieldOf(response) // The rest is cut off. A response that can be so long begins with its offset.
	}
	var outcome struct {
		Offset int64 `json:"offset"`
	}
	if err := json.Unmarshal(response, &outcome); err != nil {
		return
	}

	// The change is committed, so the client learns of its success even if this wait fails.
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if err := s.config.Admin.WaitFor(ctx, outcome.Offset); err != nil {
		s.config.Logger.Info("committed change has not reached this node yet", "offset", outcome.Offset, "err", err)
	}
}

// firstFieldOf returns a JSON object with only the first field of another one. Its value must contain no comma.
func firstFieldOf(object []byte) []byte {
	beginning, _, _ := bytes.Cut(object, []byte(","))
	return slices.Concat(beginning, []byte("}"))
}

// noLeader returns the response to a change that was not made because there is no leader now.
func noLeader(reason string) *rest.Problem {
	p := rest.NewProblem(http.StatusServiceUnavailable, "%s Nothing was changed; retry in a moment.", reason)
	p.Name = kerr.NotController.Message
	return p
}

// notDelivered returns the response to a request on which the leader cannot have acted.
func notDelivered(leader int32, addr string, err error) *rest.Problem {
	if netErr, ok := errors.AsType[*net.OpError](err); ok && netErr.Op == "dial" {
		return noLeader(fmt.Sprintf("Node %d, the active controller, cannot be reached at %s.", leader, addr))
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return noLeader(fmt.Sprintf("Node %d, the active controller, does not answer.", leader))
	}
	return noLeader(fmt.Sprintf("Node %d, the active controller, closes connections; it is stopping, or runs with --http=off.", leader))
}

// noResponse returns the response to a change that the leader may have received, but has not answered. A blind retry
// might make it twice.
func noResponse(leader int32, err error) *rest.Problem {
	if errors.Is(err, context.DeadlineExceeded) {
		return unknownOutcome()
	}
	p := rest.NewProblem(http.StatusGatewayTimeout,
		"The connection to node %d, the active controller, was lost during the request. "+rest.CheckOutcome, leader)
	p.Name = kerr.NetworkException.Message
	return p
}

// readOnly returns the response to a change on a node with --http=read.
func (s *Server) readOnly(r *http.Request) *rest.Problem {
	// Asking another node would not help the client of a forwarded request: each one sends it here.
	if wasForwarded(r) {
		return rest.NewProblem(http.StatusForbidden,
			"Node %d, the active controller, runs with --http=read; restart it with --http=full.", s.config.NodeID)
	}
	return rest.NewProblem(http.StatusForbidden,
		"Node %d runs with --http=read; ask another node, or restart this one with --http=full.", s.config.NodeID)
}
