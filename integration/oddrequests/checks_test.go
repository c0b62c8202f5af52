package oddrequests

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The kinds of findings.
const (
	processEnded      = "the process has ended"
	panicCaught       = "a panic was caught"
	errorLogged       = "an error was logged"
	noResponse        = "a valid request got no response"
	malformedResponse = "a response is malformed"
	stoppedServing    = "the controller has stopped serving"
	notReplayed       = "Kafka cannot replay or apply the log"
)

// finding is harm that a request has done.
type finding struct {
	kind, detail string
	// request describes the latest odd request. The log is written in the background, so the cause of a
	// line in it may be an earlier one.
	request string
}

func (f finding) String() string {
	return fmt.Sprintf("%s after %s:\n%.3000s", f.kind, f.request, f.detail)
}

// endsRound reports whether further requests to the same controller are pointless.
func (f finding) endsRound() bool { return f.kind == processEnded || f.kind == stoppedServing }

// message is an encoded request.
type message struct {
	// outer has the key and the version of the request in data.
	outer kmsg.Request
	// inner has those of the request that it forwards, or is nil.
	inner kmsg.Request
	// data is the request with its header.
	data []byte
	// valid is set if the protocol allows data. Otherwise the controller may close the connection.
	valid bool
}

// checkExchange sends a message, and returns what is wrong with the controller's reaction, or nil.
func (c *cluster) checkExchange(m message) *finding {
	exchange := c.exchange
	if m.valid {
		exchange = c.exchangeValid
	}
	data, err := exchange(m.data)
	if err == nil {
		return checkResponse(m, data)
	}

	if _, again := c.request(kmsg.NewPtrApiVersionsRequest()); again != nil {
		return c.whyNotServing(again)
	}
	if m.valid || !errors.Is(err, errClosed) {
		return &finding{kind: noResponse, detail: err.Error()}
	}
	return nil
}

// checkResponse finds a response that the client, or the broker in between, could not read.
func checkResponse(m message, data []byte) *finding {
	resp, err := decodeResponse(m.outer, data)
	if err != nil {
		return &finding{kind: malformedResponse, detail: err.Error()}
	}
	if m.inner == nil {
		return nil
	}

	forwarded := resp.(*kmsg.EnvelopeResponse)
	switch forwarded.ErrorCode {
	case kerr.UnknownServerError.Code:
		return &finding{kind: noResponse, detail: "the Envelope has the error UNKNOWN_SERVER_ERROR"}
	case 0:
		if _, err := decodeResponse(m.inner, forwarded.ResponseData); err != nil {
			return &finding{kind: malformedResponse, detail: "inside the Envelope: " + err.Error()}
		}
	}
	return nil
}

// whyNotServing returns the finding for a harmless request that has failed.
func (c *cluster) whyNotServing(err error) *finding {
	process := c.yakt.Process()
	select {
	case <-process.Exited():
		output := process.Output().String()
		lastWords := output[max(0, len(output)-2000):]
		if at := strings.Index(output, "\npanic: "); at >= 0 {
			lastWords = output[at+1:]
		}
		return &finding{kind: processEnded, detail: lastWords}
	case <-time.After(10 * time.Second):
		return &finding{kind: stoppedServing, detail: err.Error()}
	}
}

// checkLog finds the errors in lines of the controller's log.
func checkLog(lines string) []finding {
	var all []finding
	for line := range strings.Lines(lines) {
		_, rest, _ := strings.Cut(line, " ") // after the time
		switch {
		case strings.HasPrefix(rest, `level=ERROR msg="request panicked"`):
			all = append(all, finding{kind: panicCaught, detail: strings.ReplaceAll(rest, `\n`, "\n")})
		case strings.HasPrefix(rest, `level=ERROR msg="broker's metadata log is ahead of the quorum's;`):
			// A Fetch with an odd offset claims just that, and the controller has to take its word.
		case strings.HasPrefix(rest, "level=ERROR "):
			all = append(all, finding{kind: errorLogged, detail: rest})
		}
	}
	return all
}

// pages are the HTTP routes that show what requests have stored.
var pages = []string{
	"/readyz", "/metrics", "/v1/health", "/v1/brokers", "/v1/topics", "/v1/why/" + stableTopic, "/v1/events",
	"/get_metadata", "/broker_mgmt/0",
}

// checkServing finds a controller that no longer commits a change, or cannot show its state.
func (c *cluster) checkServing() *finding {
	resp, err := c.request(quota("user", "probe", "producer_byte_rate", float64(time.Now().Unix())))
	if err == nil {
		err = kerr.ErrorForCode(resp.(*kmsg.AlterClientQuotasResponse).Entries[0].ErrorCode)
	}
	if err != nil {
		return c.whyNotServing(err)
	}

	for _, page := range pages {
		if _, err := c.yakt.Get(page); err != nil {
			return c.whyNotServing(fmt.Errorf("%s: %w", page, err))
		}
	}
	return nil
}
