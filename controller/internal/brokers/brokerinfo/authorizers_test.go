package brokerinfo

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

func TestEvidenceOfABrokersAuthorizer(t *testing.T) {
	unreachable := errors.New("no such listener")
	for name, test := range map[string]struct {
		class         string
		err           error
		hasACLs, want bool
	}{
		"its config":                 {class: "example.Authorizer", want: true},
		"a denial":                   {err: kerr.ClusterAuthorizationFailed, want: true},
		"ACLs, and no answer":        {err: unreachable, hasACLs: true, want: true},
		"no answer":                  {err: unreachable},
		"ACLs, but it has no config": {hasACLs: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := &watchedBroker{t: t, img: new(image.Image)}
			w.cache = NewConfigCache(func(context.Context, *image.Broker) (Configs, error) {
				entries := []kmsg.DescribeConfigsResponseResourceConfig{{Name: authorizerKey, Value: &test.class}}
				return ReadConfigs(entries, ConfigNames()), test.err
			}, slog.New(slog.DiscardHandler))
			w.start()
			if test.hasACLs {
				w.replay(&records.AccessControlEntry{
					ID: records.UUID{1}, ResourceType: int8(kmsg.ACLResourceTypeTopic), ResourceName: "orders",
					PatternType: int8(kmsg.ACLResourcePatternTypeLiteral), Principal: "User:alice", Host: "*",
					Operation: int8(kmsg.ACLOperationRead), PermissionType: int8(kmsg.ACLPermissionTypeAllow),
				})
			}

			w.expect("without a stored min.insync.replicas", time.Minute, throughout, isFine)
			if got := w.cache.Authorizers(w.img); (got[101] != "") != test.want {
				t.Errorf("%s: got %v", name, got)
			}
			saysItHasNone := test.class == "" && test.err == nil
			if got := w.cache.WithoutAuthorizer(w.img); (len(got) > 0) != saysItHasNone {
				t.Errorf("%s: the brokers without an authorizer are %v", name, got)
			}
		})
	}
}

func TestOmittedOrHiddenAuthorizerIsNotKnownToBeMissing(t *testing.T) {
	for _, entries := range [][]kmsg.DescribeConfigsResponseResourceConfig{nil, {{Name: authorizerKey, IsSensitive: true}}} {
		if ReadConfigs(entries, ConfigNames()).LacksAuthorizer {
			t.Errorf("%v counts as no authorizer", entries)
		}
	}
}
