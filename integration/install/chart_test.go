package install

// This file tests the chart without pods: what Helm renders, and what Kubernetes' API server says to that.

import (
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const chart = "../../docs/deploy/chart"

// secured is the flag of Helm for the least values with which the chart renders a cluster that is not open.
const secured = "--set=tls.secretName=tls"

// previousChart returns the chart of the previous release.
func previousChart(t *testing.T) string {
	return filepath.Join(harness.KeptSourceOf(t, harness.PreviousRelease()), "docs/deploy/chart")
}

func TestChartPassesLintAndRefusesMistakes(t *testing.T) {
	tier.Soak(t, "packages")
	run(t, "", "helm", "lint", "--strict", chart, secured)
	for values, advice := range map[string]string{
		"tls.secret=x":                      "secret",
		"tls.secretName=,tls.combinedKey=x": "name that with tls.secretName",
		"resources.limit.memory=1Gi":        "limit",
		"replicas=5,shrinkFrom=5":           "shrinkFrom=0",
		"port=8080":                         "healthPort",
		"backup.keep=0":                     "keep",
	} {
		_, stderr, _ := try(t, "", "helm", "template", chart, secured, "--set", values)
		mustContain(t, stderr, advice)
	}
}

// render runs `helm template` with the text of a file of values.
func render(t *testing.T, values string, flags ...string) (stdout, stderr string) {
	t.Helper()
	file := filepath.Join(harness.TempDir(t), "values.yaml")
	write(t, file, values)
	stdout, stderr, _ = try(t, "", append([]string{"helm", "template", chart, "--values", file}, flags...)...)
	return stdout, stderr
}

func TestChartRendersAnOpenClusterOnlyIfItIsToldTo(t *testing.T) {
	tier.Soak(t, "packages")
	const (
		tls         = "tls: {secretName: tls}\n"
		anyClient   = "tls: {secretName: tls, clientAuth: requested}\n"
		protocolMap = "listener.security.protocol.map"
		twoNames    = `controller.listener.names=CONTROLLER,ADMIN\n`
	)
	for _, test := range []struct{ values, opening string }{
		{"", "CONTROLLER has no TLS"},
		{anyClient, "CONTROLLER demands neither"},
		{`properties: ` + protocolMap + `=CONTROLLER:SASL_PLAINTEXT`, "CONTROLLER has no TLS"},
		{`properties: "#` + protocolMap + `=CONTROLLER:SASL_SSL"`, "CONTROLLER has no TLS"},
		{tls + `properties: ` + protocolMap + `=CONTROLLER:PLAINTEXT`, "CONTROLLER has no TLS"},
		{tls + `properties: " ssl.client.auth : none"`, "CONTROLLER demands neither"},
		{tls + `properties: listener.name.controller.ssl.client.auth=none`, "CONTROLLER demands neither"},
		{tls + `properties: yakt.accept.plaintext=TRUE`, "yakt.accept.plaintext"},
		{tls + `properties: "` + twoNames + protocolMap + `=CONTROLLER:SSL,ADMIN:PLAINTEXT"`, "ADMIN has no TLS"},
		{tls + `env: [{name: KAFKA_SSL_CLIENT_AUTH, value: none}]`, "CONTROLLER demands neither"},
		{tls + `env: [{name: KAFKA_YAKT_ACCEPT_PLAINTEXT, valueFrom: {secretKeyRef: {name: a, key: b}}}]`, "yakt.accept.plaintext"},

		{tls, ""},
		{tls + `properties: yakt.accept.plaintext=false`, ""},
		{tls + `properties: "` + twoNames + protocolMap + `=CONTROLLER:SSL, \\\n  ADMIN:SASL_SSL"`, ""},
		{tls + `env: [{name: KAFKA_SSL_KEY_PASSWORD, valueFrom: {secretKeyRef: {name: a, key: b}}}]`, ""},
		{anyClient + `properties: ` + protocolMap + `=CONTROLLER:SASL_SSL`, ""},
		{anyClient + `env: [{name: KAFKA_SSL_CLIENT_AUTH, value: required}]`, ""},
	} {
		objects, refusal := render(t, test.values)
		if test.opening != "" {
			mustContain(t, refusal, test.opening, "tls.secretName", "insecure=true")
			objects, refusal = render(t, test.values, "--set=insecure=true")
		}
		if !strings.Contains(objects, "kind: StatefulSet") {
			t.Errorf("the chart does not render with\n%s\n%s", test.values, refusal)
		}
	}
}

func TestChartRefusesBackupsThatCouldNotLogIn(t *testing.T) {
	tier.Soak(t, "packages")
	const (
		backups = "tls: {secretName: tls}\nbackup: {schedule: '@daily'}\n"
		single  = backups + "replicas: 1\n"
		sasl    = "listener.security.protocol.map=CONTROLLER:SASL_SSL"
	)
	for values, isRefused := range map[string]bool{
		single:                          false,
		single + "properties: " + sasl:  true,
		backups + "properties: " + sasl: false, // Those controllers refuse to start.
		single + "properties: authorizer.class.name=any":                                true,
		single + `properties: "` + sasl + `\nyakt.controller.principals=User:CN=yakt"`:  false,
		single + `properties: "` + sasl + `\nsasl.mechanism.controller.protocol=PLAIN"`: false,
	} {
		objects, refusal := render(t, values)
		if isRefused {
			mustContain(t, refusal, "yakt.controller.principals")
		} else {
			mustContain(t, objects, "kind: CronJob")
		}
	}
}

func TestChartOpensTheMetricsOnlyOnRequest(t *testing.T) {
	tier.Soak(t, "packages")
	for values, wantsProbesOnly := range map[string]bool{
		"tls: {secretName: tls}":                                  true,
		"tls: {secretName: tls}\ninsecure: true":                  true,
		"tls: {secretName: tls}\nexposeMetrics: true":             false,
		"tls: {secretName: tls}\nserviceMonitor: {enabled: true}": false,
		"insecure: true":                                          false,
	} {
		objects, _ := render(t, values)
		mustContain(t, objects, "kind: StatefulSet")
		if strings.Contains(objects, `{name: YAKT_HEALTH_PROBES_ONLY, value: "true"}`) != wantsProbesOnly {
			t.Errorf("with\n%s\nthe health port should serve only the probes: %t", values, wantsProbesOnly)
		}
	}
}

func TestRenderedChartStartsNoRolloutAndTakesANumericTag(t *testing.T) {
	tier.Soak(t, "packages")
	file := filepath.Join(harness.TempDir(t), "values.yaml")
	write(t, file, "image: {tag: 20261226}")
	for _, values := range []string{"--values=" + file, "--set=image.tag=20261226"} {
		mustContain(t, run(t, "", "helm", "template", chart, secured, values), `"yakt:20261226"`, "type: OnDelete")
	}
}

func TestMoreReplicasRestartNoPod(t *testing.T) {
	tier.Soak(t, "packages")
	podTemplate := func(values string) string {
		text := run(t, "", "helm", "template", chart, secured, "--show-only", "templates/statefulset.yaml", "--set", values)
		_, template, _ := strings.Cut(text, "\n  template:\n")
		return template
	}

	one, three := podTemplate("replicas=1"), podTemplate("replicas=3")
	if one == "" || one != three {
		t.Errorf("the pods of one replica:\n%s\nand of three:\n%s", one, three)
	}
}

func TestEachContainerObeysThePullPolicy(t *testing.T) {
	tier.Soak(t, "packages")
	const values = "image.pullPolicy=Never,backup.schedule=@daily,backup.readerImage=busybox"
	text := run(t, "", "helm", "template", chart, secured, "--set", values)

	images, policies := strings.Count(text, " image: "), strings.Count(text, " imagePullPolicy: Never\n")
	if images == 0 || policies != images {
		t.Errorf("%d of %d containers have the policy:\n%s", policies, images, text)
	}
}

// startAPIServer starts Kubernetes without nodes, so that no pod runs.
func startAPIServer(t *testing.T) *operator {
	t.Helper()
	o := newOperator(t)
	o.rig.StartKubernetes(t, 0)
	return o
}

func TestKubernetesAcceptsTheChart(t *testing.T) {
	tier.Soak(t, "containers")
	o := startAPIServer(t)
	o.sh("kubectl label namespace default pod-security.kubernetes.io/warn=restricted")
	for _, values := range []string{
		"replicas=1,image.tag=20261226,spreadOverNodes=ScheduleAnyway,backup.schedule=@daily,backup.className=slow",
		"maintenance=true",
		"apacheImage=apache/kafka:4.4.0,updateStrategy=RollingUpdate",
		"tls.secretName=tls,clusterId=abc,metadataVersion=4.0-IV3,storage.className=fast,priorityClassName=high," +
			"podLabels.a=b,podAnnotations.a=b,nodeSelector.a=b,env[0].name=A,env[0].value=b,properties=a=b",
	} {
		o.sh("helm template yakt docs/deploy/chart --set 'insecure=true," + values + "' >objects.yaml")
		o.sh("kubectl apply --dry-run=server --validate=strict --warnings-as-errors -f objects.yaml")
	}

	o.sh("helm install yakt docs/deploy/chart --set insecure=true,replicas=5")
	o.refused(upgrade+"replicas=3", "yakt quorum remove 5")
	o.refused(upgrade+"replicas=3,shrinkFrom=4", "shrinkFrom=5")
	o.refused(upgrade+"firstNodeId=7", "firstNodeId cannot change")
	o.sh(upgrade + "replicas=3,shrinkFrom=5")
}
