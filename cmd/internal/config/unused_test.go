package config_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
)

func TestKeysWithoutAnEffectOnlyGetAWarning(t *testing.T) {
	for _, line := range []string{
		"ssl.keystore.location=/k",
		"ssl.keystore.filename=k.p12",
		"listener.name.controller.ssl.keystore.location=/k",
		"listener.name.controller.sasl.enabled.mechanisms=none",
		"listener.name.controller.plain.sasl.jaas.config=x",
		"listener.name.client.oauthbearer.sasl.server.callback.handler.class=x.Y",
		"listener.name.client.principal.builder.class=x.Y",
		"sasl.enabled.mechanisms=GSSAPI",
		"sasl.login.class=x.Y",
		"connections.max.reauth.ms=1000",
		"super.users=User:admin",
		"allow.everyone.if.no.acl.found=true",
		"security.protocol=SSL",
		"security.inter.broker.protocol=SSL",
		"confluent.metrics.reporter.ssl.truststore.location=/t",
		"num.partition=3",
	} {
		key, _, _ := strings.Cut(line, "=")
		if s := cmdtest.Settings(t, line); !slices.Equal(s.Ignored, []string{key}) {
			t.Errorf("%s: the ignored keys are %q", line, s.Ignored)
		}
	}
}

func TestKeysWithAnEffectAreNotCalledIgnored(t *testing.T) {
	s := cmdtest.Settings(t, `
broker.id=7
delete.topic.enable=false
remote.log.storage.system.enable=true
group.consumer.max.session.timeout.ms=90000
group.share.record.lock.duration.ms=20000
max.connections.per.ip=10
log.cleanup.policy=
controller.quorum.voters=
controller.quorum.bootstrap.servers=127.0.0.1:5010
connections.max.idle.ms=-1
delegation.token.max.lifetime.ms=9223372036854775807
`)
	const years = 50 * 365 * 24 * time.Hour
	if len(s.Ignored) > 0 || s.NodeID != 7 || s.IdleTimeout < years || s.TokenMaxLifetime < years {
		t.Errorf("%+v", s)
	}
}

func TestTypingErrorsInSecurityKeysStopTheStart(t *testing.T) {
	for key, meant := range map[string]string{
		"authorizer.class.nam":                            "authorizer.class.name",
		"Authorizer.Class.Name":                           "authorizer.class.name",
		"authoriser.class_name":                           "authorizer.class.name",
		`\u200bauthorizer.class.name`:                     "authorizer.class.name",
		"super.user":                                      "super.users",
		"ssl.client.auht":                                 "ssl.client.auth",
		"listener.security.protocol.maps":                 "listener.security.protocol.map",
		"listener.name.controler.ssl.client.auth":         "listener.name.controller.ssl.client.auth",
		"listener.name.CONTROLLER.ssl.client.auth":        "listener.name.controller.ssl.client.auth",
		"listeners.name.controller.ssl.client.auth":       "listener.name.controller.ssl.client.auth",
		"listener.name.controller.plian.sasl.jaas.config": "listener.name.controller.plain.sasl.jaas.config",
	} {
		_, err := cmdtest.ParseSettings(t, "\n"+key+"=x")
		t.Run(key, func(t *testing.T) { cmdtest.CheckRefused(t, err, "server.properties:2", "write "+meant+",") })
	}
	// A listener of brokers may have a similar name.
	cmdtest.Settings(t, "listener.security.protocol.map=CONTROLLER:PLAINTEXT,CONTROLLER2:SSL\n"+
		"listener.name.controller2.ssl.client.auth=required")
}

func TestWhatCannotBeHonouredIsRefusedWithAnAlternative(t *testing.T) {
	const sasl = "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\nsasl.enabled.mechanisms="
	for file, want := range map[string]string{
		"authorizer.class.name=x.Y":                            "StandardAuthorizer",
		"principal.builder.class=x.Y":                          "ssl.principal.mapping.rules",
		"listener.name.controller.principal.builder.class=x.Y": "ssl.principal.mapping.rules",
		"create.topic.policy.class.name=x.Y":                   "`yakt policy`",
		"client.quota.callback.class=x.Y":                      "yakt quotas set",
		"listener.security.protocol.map=CONTROLLER:SSL3":       "map it to",
		"delete.topic.enable=no":                               "true or false",
		"node.id=1\nbroker.id=2":                               "remove one",
		sasl + "GSSAPI":                                        "SCRAM",
		sasl + "SCRAM-SHA-512\nlistener.name.controller.scram-sha-512.sasl.server.callback.handler.class=x.Y": "Java",
	} {
		_, err := cmdtest.ParseSettings(t, file)
		t.Run(file, func(t *testing.T) { cmdtest.CheckRefused(t, err, want) })
	}
}

func TestPastedOrSwallowedSecurityKeysStopTheStart(t *testing.T) {
	const class = "=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	for _, file := range []string{
		"KAFKA_AUTHORIZER_CLASS_NAME" + class,
		"cfg.authorizer.class.name" + class,
		"authorizer.class" + class,
		"export authorizer.class.name" + class,
		"num.io.threads=8\\\nauthorizer.class.name" + class,
		"\u00a0\u00a0ssl.client.auth=required",
		"num.partitions=1\\\nssl.key.password=hush",
	} {
		if _, err := cmdtest.ParseSettings(t, file); err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v", file, err)
		}
	}
}

func TestDoubtfulKeysGetAWarning(t *testing.T) {
	for file, want := range map[string]string{
		"num.partition=3":                                             "did you mean num.partitions?",
		"cluster.id=abc":                                              "use --cluster-id",
		"broker.session.timeout.ms=3000":                              "broker.session.timeout.ms to at least 4000",
		"broker.heartbeat.interval.ms=6000":                           "broker.session.timeout.ms to at least 12000",
		"yakt.unclean.recovery.startup.timeout.ms=0":                  "does not mean no limit",
		"ssl.client.auth=required":                                    "add listener.security.protocol.map=CONTROLLER:SSL",
		cmdtest.WithAuthorizer + "super.users=User:a,User:b":          "semicolons",
		cmdtest.WithAuthorizer + "allow.everyone.if.no.acl.found=yes": "counts as false",
	} {
		if got := cmdtest.Settings(t, file).Values.Warnings; len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%s: %q", file, got)
		}
	}
}

func TestValueWithoutAKeyOnlyGetsAWarning(t *testing.T) {
	for _, line := range []string{"=x", "=org.apache.kafka.metadata.authorizer.StandardAuthorizer"} {
		s := cmdtest.Settings(t, "node.id=1\n"+line)
		warnings := strings.Join(s.Values.Warnings, "\n")
		if !slices.Equal(s.Ignored, []string{""}) || !strings.Contains(warnings, ":2: the value has no key") {
			t.Errorf("%s: the ignored keys are %q, and the warnings %q", line, s.Ignored, warnings)
		}
	}
}

func TestStrimzisPrincipalBuilderIsAcceptedWithoutKeycloaksAuthorizer(t *testing.T) {
	const builder = "principal.builder.class=io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder\n"
	cmdtest.Settings(t, builder)

	_, err := cmdtest.ParseSettings(t, builder+"authorizer.class.name=io.strimzi.kafka.oauth.server.authorizer.KeycloakAuthorizer")
	cmdtest.CheckRefused(t, err, "authorizer.class.name", "StandardAuthorizer")
}
