package takeover

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/security"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/wire"
)

// Question is the kind of question by which controllers and tools ask a node for its Standing. One
// byte follows: 1 if the caller's own standing has changed. The answer is JSON.
const Question = 200

const maxAnswerBytes = 256 << 10

// A Role says what runs at the address of a controller.
type Role = agreement.Role

// The roles.
const (
	Apache  = agreement.Apache
	Waiting = agreement.Waiting
	Running = agreement.Running
)

// Standing is the place of one controller in a migration. Of Apache's, only the Role is known.
type Standing struct {
	Role    Role   `json:"role"`
	NodeID  int32  `json:"nodeId"`
	Cluster string `json:"clusterId"`
	Epoch   int32  `json:"epoch"` // of YAKt's quorum
	// Voters are those of Apache's quorum, if this node has replaced one of them.
	Voters []agreement.Voter `json:"voters"`
	// Places are those at which the log of YAKt's quorum was continued. Older releases show none.
	Places []agreement.Place `json:"continued,omitempty"`
	// Replaying means that the node does not know them yet, so it is no guide to its quorum.
	Replaying bool `json:"replaying,omitempty"`

	// Only a waiting node has these.
	State     agreement.State  `json:"state,omitzero"`
	Rehearsed bool             `json:"rehearsed"`
	WhyNot    string           `json:"whyNot"` // empty: the next controller may be replaced
	Reason    agreement.Reason `json:"reason,omitempty"`
}

// Answer returns the answerer of Question. It calls changed, unless that is nil, if the caller has
// news.
func Answer(standing func() Standing, changed func()) raftlog.Answerer {
	return func(_ context.Context, c net.Conn, from raftlog.Sender) {
		var news [1]byte
		if _, err := io.ReadFull(c, news[:]); err != nil || from.Unknown {
			return
		}
		if news[0] == 1 && changed != nil {
			changed()
		}
		_ = json.NewEncoder(c).Encode(standing()) // the caller asks again
	}
}

func ask(c net.Conn, self link.Hello, news bool) (s Standing, err error) {
	if _, err := link.Greet(c, self); err != nil {
		return s, err
	}
	flag := []byte{0}
	if news {
		flag[0] = 1
	}
	if err = raftlog.BeginQuestion(c, Question); err == nil {
		_, err = c.Write(flag)
	}
	if err == nil {
		err = json.NewDecoder(io.LimitReader(c, maxAnswerBytes)).Decode(&s)
	}
	if wire.HungUp(err) {
		return s, fmt.Errorf("it runs a release of YAKt without --take-over, or is stopping: %w", err)
	}
	return s, err
}

// Ask returns the standing of the controller at an address, for a tool.
func Ask(ctx context.Context, c *client.Client, addr string) (s Standing, err error) {
	if isApache, err := security.FindsApache(ctx, addr, c.TLS); isApache || err != nil {
		return Standing{Role: Apache, NodeID: -1}, err
	}
	err = c.WithConnection(ctx, addr, func(conn net.Conn) error {
		s, err = ask(conn, link.Hello{}, false)
		return err
	})
	return s, err
}
