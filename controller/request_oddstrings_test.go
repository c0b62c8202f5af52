package controller

import (
	"bytes"
	"encoding/binary"
	"log/slog"
	"math"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// longestString has as many bytes as the protocol allows.
var longestString = strings.Repeat("a", math.MaxInt16)

// errorLog collects the lines that a controller logs as errors.
type errorLog struct {
	mu    sync.Mutex
	lines strings.Builder
}

func (l *errorLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lines.Write(line)
}

func (l *errorLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lines.String()
}

func (l *errorLog) attach(cfg *Config) {
	cfg.Logger = slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelError}))
}

// lengthened returns encoded bytes in which longestString has one byte more.
func lengthened(encoded []byte) []byte {
	allowed := append(binary.AppendUvarint(nil, math.MaxInt16+1), longestString...)
	tooLong := append(binary.AppendUvarint(nil, math.MaxInt16+2), longestString+"a"...)
	return bytes.Replace(encoded, allowed, tooLong, 1)
}

func TestEnvelopeRefusesStringsBeyondTheLimit(t *testing.T) {
	c, _ := start(t)
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Version = 5
	req.TopicNames = []string{longestString}

	env := forward(req)
	if resp := send(t, c, env); resp.ErrorCode != 0 || resp.ResponseData == nil {
		t.Errorf("the longest name: error %d, %d bytes of response", resp.ErrorCode, len(resp.ResponseData))
	}

	env.RequestData = lengthened(env.RequestData)
	if resp := send(t, c, env); resp.ErrorCode != kerr.UnsupportedVersion.Code {
		t.Errorf("a longer name: error %d, want UNSUPPORTED_VERSION", resp.ErrorCode)
	}

	env = forward(req)
	principal := append(binary.AppendUvarint([]byte("\x00\x00\x05User"), math.MaxInt16+1), longestString+"\x00\x00"...)
	env.RequestPrincipal = lengthened(principal)
	if resp := send(t, c, env); resp.ErrorCode != kerr.PrincipalDeserializationFailure.Code {
		t.Errorf("a longer principal: error %d, want PRINCIPAL_DESERIALIZATION_FAILURE", resp.ErrorCode)
	}
}

// A program that calls Handle passes no decoder.
func TestQueryForAnOverlongNameHasNoEncoding(t *testing.T) {
	var log errorLog
	c, _ := startWith(t, log.attach)
	name := longestString + "a"

	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version = 12
	metadata.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	describe := kmsg.NewPtrDescribeTopicPartitionsRequest()
	describe.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}

	for _, req := range []kmsg.Request{metadata, describe} {
		resp, err := c.Handle(t.Context(), access.Caller{}, req)
		if err != nil {
			t.Fatal(err)
		}
		if encoded := resp.AppendTo(nil); encoded != nil {
			t.Errorf("%s: %d bytes, want none", kmsg.NameForKey(req.Key()), len(encoded))
		}
	}
	if log.String() != "" {
		t.Errorf("logged an error: %.500s", log.String())
	}
}

func TestTextThatCannotBeStoredIsAnOrdinaryRefusal(t *testing.T) {
	var log errorLog
	c, _ := startWith(t, log.attach)

	for _, user := range []string{"caf\xe9", longestString + "a"} {
		code := handleAs[*kmsg.AlterClientQuotasResponse](t, c, userQuota(user)).Entries[0].ErrorCode
		if code != kerr.InvalidRequest.Code {
			t.Errorf("user %.10q: error %d, want INVALID_REQUEST", user, code)
		}
	}
	if log.String() != "" {
		t.Errorf("logged an error: %.500s", log.String())
	}
}
