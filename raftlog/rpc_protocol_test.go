package raftlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
	"syscall"
	"testing"

	"yakt/integration/harness"
	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/records"
)

func decodeRequest(message []byte) (any, error) {
	r := bytes.NewReader(message)
	kind, err := readHead(r)
	if err != nil {
		return nil, err
	}
	return readRequest(r, kind)
}

func decodeReply(message []byte) (any, error) { return readReply(bytes.NewReader(message)) }

func TestOnlyAWholeMessageOfAKnownKindIsRead(t *testing.T) {
	request := quorum.Request{Kind: quorum.Bootstrap, Address: "a:1", Voters: []string{"1", "2"}}
	short := quorum.Request{Kind: quorum.Readmit, Address: "a:1"}
	reply := quorum.Reply{Outcome: quorum.Waiting, Why: "why", Leader: records.ReplicaKey{ID: 1}, Address: "a:1", Cluster: "c"}
	for _, test := range []struct {
		message []byte
		decode  func([]byte) (any, error)
		want    any
	}{
		{appendRequest(nil, request), decodeRequest, request},
		{appendRequest(nil, short), decodeRequest, short},
		{appendReply(nil, reply), decodeReply, reply},
	} {
		if got, err := test.decode(test.message); err != nil || !reflect.DeepEqual(got, test.want) {
			t.Errorf("%+v is read as %+v with %v", test.want, got, err)
		}
		for length := range len(test.message) {
			if got, err := test.decode(test.message[:length]); err == nil {
				t.Errorf("the first %d bytes are read as %+v", length, got)
			}
		}
		for position := range 2 { // the version and the kind
			unknown := bytes.Clone(test.message)
			unknown[position] = 99
			if got, err := test.decode(unknown); err == nil {
				t.Errorf("% x is read as %+v", unknown, got)
			}
		}
	}

	if got, err := readRequest(bytes.NewReader([]byte{0}), byte(quorum.MayJoin-1)); err == nil {
		t.Errorf("a kind before the first is read as %+v", got)
	}
	noKey := link.AppendStrings([]byte{requestVersion, byte(quorum.Done)}, "", "no key", "")
	if got, err := decodeReply(noKey); err == nil {
		t.Errorf("a reply with an invalid leader is read as %+v", got)
	}
}

func TestRequestNeedsItsOwnPermission(t *testing.T) {
	stranger := errors.New("no controller")
	undecided := fmt.Errorf("%w: later", ErrUndecided)
	for name, test := range map[string]struct {
		sender Sender
		kind   quorum.RequestKind
		want   quorum.Outcome
	}{
		"a client transfers":           {Sender{Stranger: stranger}, quorum.Transfer, quorum.Refused},
		"an undecided one transfers":   {Sender{Stranger: undecided}, quorum.Transfer, quorum.Refused},
		"an operator readmits":         {Sender{Stranger: stranger, Operator: true}, quorum.Readmit, quorum.Refused},
		"an operator joins":            {Sender{Stranger: stranger, Operator: true, Trusted: true}, quorum.MayJoin, quorum.Refused},
		"an undecided controller does": {Sender{Stranger: undecided}, quorum.MayJoin, quorum.NotNow},
	} {
		reply := new(Log).answerRequest(t.Context(), link.Hello{Sender: test.sender}, quorum.Request{Kind: test.kind})
		if reply.Outcome != test.want || reply.Why == "" {
			t.Errorf("%s: the reply is %+v", name, reply)
		}
	}
	if why := whyDenied(Sender{Stranger: stranger, Operator: true}, quorum.Transfer); why != "" {
		t.Errorf("an operator may not transfer: %s", why)
	}
	if why := whyDenied(Sender{Stranger: stranger, Operator: true, Trusted: true}, quorum.Readmit); why != "" {
		t.Errorf("a super user may not readmit: %s", why)
	}
}

// A node that only seems absent may have the log, so no other may start a new quorum in its place.
func TestOnlyADefiniteAnswerProvesANodeAbsent(t *testing.T) {
	for err, want := range map[error]bool{
		syscall.ECONNREFUSED: true, syscall.Errno(10061): true, link.ErrItself: true, &net.DNSError{IsNotFound: true}: true,
		&net.DNSError{IsTimeout: true}: false, syscall.EHOSTUNREACH: false, io.EOF: false,
	} {
		if provesNodeAbsent(err) != want {
			t.Errorf("%#v proves it: %v", err, !want)
		}
	}
}

func TestOnlyAKnownQuestionIsAnswered(t *testing.T) {
	const kind = 200
	for message, want := range map[string]bool{"\x01\xc8": true, "\x01\xc9": false, "\x02\xc8": false, "": false} {
		answered := false
		answer := func(context.Context, net.Conn, Sender) { answered = true }
		a, b := net.Pipe()
		go func() {
			defer a.Close()
			io.WriteString(a, message)
		}()
		ServeRPCs(map[byte]Answerer{kind: answer, 0: answer})(t.Context(), b, link.Hello{})
		if b.Close(); answered != want {
			t.Errorf("%q is answered: %v", message, answered)
		}
	}
}

// scriptedNode returns a connection to node 0, which reads one request and sends a reply. With nil it hangs up instead.
func scriptedNode(t *testing.T, reply []byte, got *quorum.Request) net.Conn {
	serve := func(_ context.Context, c net.Conn, _ link.Hello) {
		if kind, err := beginRequest(c); err == nil {
			*got, _ = readRequest(c, kind)
			c.Write(reply)
		}
	}
	listener := harness.NewPipeListener()
	conns := link.Listen(listener, nil, link.Hello{Cluster: "c", From: serverID(records.ReplicaKey{})}, serve, link.Anyone, discard)
	t.Cleanup(func() { conns.Close() })
	return listener.Dial()
}

func TestToolReportsSuccessOnlyAfterTheRightNodeHasConfirmedIt(t *testing.T) {
	done := appendReply(nil, quorum.Reply{Outcome: quorum.Done})
	for name, test := range map[string]struct {
		node  int32
		reply []byte
		want  string // a part of the error
	}{
		"it confirms":         {0, done, ""},
		"it is another node":  {1, done, "node 0 runs at that address"},
		"it refuses":          {0, appendReply(nil, quorum.Reply{Outcome: quorum.Refused, Why: "no"}), "no"},
		"it hangs up":         {0, nil, "EOF"},
		"its reply is broken": {0, []byte{9, 9}, "version 9"},
	} {
		err := AskReadmit(scriptedNode(t, test.reply, new(quorum.Request)), test.node)
		if (err == nil) != (test.want == "") || (err != nil && !mentions(err, test.want)) {
			t.Errorf("%s: the error is %v", name, err)
		}
	}

	var got quorum.Request
	if result, err := AskTransfer(scriptedNode(t, nil, &got), 0); err == nil || result.Done || got.Address != "0" {
		t.Errorf("a transfer to node 0 without a reply sends %+v, and returns %+v with %v", got, result, err)
	}

	closed, other := net.Pipe()
	other.Close()
	_, transferErr := AskTransfer(closed, 0)
	_, identifyErr := Identify(closed)
	for i, err := range []error{transferErr, identifyErr, AskReadmit(closed, 0)} {
		if !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("call %d on a closed connection returns %v", i, err)
		}
	}
}
