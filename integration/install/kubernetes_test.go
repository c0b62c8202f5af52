package install

// This file follows the sections of docs/install/kubernetes.md, with real pods.

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v2"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestChartFormsAQuorumThatSurvivesALostVolume(t *testing.T) {
	tier.Soak(t, "kubernetes")
	cases := []struct{ name, values string }{
		{"PlainText", "logFormat=json,metadataVersion=4.0-IV3"},
		{"TLS", "tls.secretName=tls,exposeMetrics=true"},
		{"CombinedPEM", "tls.secretName=tls,tls.combinedKey=both.pem,exposeMetrics=true"},
	}
	for _, test := range cases {
		t.Run(test.name, func(t *testing.T) {
			c := startCluster(t, 1)
			if strings.Contains(test.values, "tls.") {
				c.useTLS()
			}
			notes := c.install(test.values)
			c.checkQuorum(3)
			c.retry(c.commands("Kubernetes", 1))
			mustContain(t, c.retry(regexp.MustCompile(`kubectl exec .*`).FindString(notes)), "yakt-3"+podDomain)
			c.checkScrape()

			report := c.follow("Back up", 0)
			mustContain(t, report, " topics, ", "complete")
			if lines := strings.Count(report, "\n") + 1; lines > 3 {
				t.Errorf("the check of a backup prints %d lines:\n%s", lines, report)
			}

			const volume = "kubectl get pvc data-yakt-2 -o jsonpath={.spec.volumeName}"
			lost := c.sh(volume)
			c.follow("Replace a lost volume", 0)
			c.checkQuorum(3)
			if c.sh(volume) == lost {
				t.Error("the pod still has its old volume")
			}
		})
	}
}

// checkScrape follows the chart's ServiceMonitor through the Service to the metrics of a pod, as Prometheus would.
func (c *cluster) checkScrape() {
	c.t.Helper()
	var monitor struct {
		Spec struct {
			Selector struct {
				Labels map[string]string `yaml:"matchLabels"`
			}
			Endpoints []struct{ Path, Port string }
		}
	}
	text := c.sh("helm template yakt docs/deploy/chart --set insecure=true,serviceMonitor.enabled=true --show-only templates/servicemonitor.yaml")
	err := yaml.Unmarshal([]byte(text), &monitor)
	if err != nil || len(monitor.Spec.Selector.Labels) == 0 || len(monitor.Spec.Endpoints) != 1 {
		c.t.Fatalf("the ServiceMonitor is\n%s\n%v", text, err)
	}

	var labels []string
	for name, value := range monitor.Spec.Selector.Labels {
		labels = append(labels, name+"="+value)
	}
	endpoint := monitor.Spec.Endpoints[0]
	service := c.sh("kubectl get services -o jsonpath={.items[0].metadata.name} -l " + strings.Join(labels, ","))
	url := fmt.Sprintf("%s/api/v1/namespaces/kafka/services/%s:%s/proxy%s", apiProxy, service, endpoint.Port, endpoint.Path)
	mustContain(c.t, c.page(url), "kafka_controller_kafkacontroller_activecontrollercount")
}

// drain returns the command that drains the node of a pod, with a time limit.
func (c *cluster) drain(pod, timeout string) string {
	c.t.Helper()
	command := inlineCommand(c.t, "install/kubernetes.md", "kubectl drain")
	return strings.Replace(command, "NODE", c.pod(pod).Spec.NodeName, 1) + " --timeout=" + timeout
}

const uncordon = "kubectl uncordon --selector kubernetes.io/hostname"

func TestRolloutsKeepTheMajority(t *testing.T) {
	tier.Soak(t, "kubernetes")
	c := startCluster(t, 1)
	first := filepath.Join(c.dir, "yakt-first")
	if out, err := harness.GoIn(t, harness.PreviousRelease(), "build", "-o", first, "./cmd/yakt").CombinedOutput(); err != nil {
		t.Fatalf("build commit %s: %v\n%s", harness.PreviousRelease(), err, out)
	}
	c.rig.BuildYakt(t, "local/yakt:first", first)
	// This image runs, but opens no port.
	c.sh(`printf '%s\n' 'FROM busybox' 'ENTRYPOINT ["tini", "--", "sh", "-c", "exec sleep 1d"]' | docker build -t local/yakt:broken -`)
	c.rig.Load(t, "local/yakt:first", "local/yakt:broken")
	c.install("", "docs/deploy/chart", previousChart(t), "TAG", "first")
	check := c.keepChanging()

	c.refused(c.commands("Upgrade", 0, "TAG", "1,insecure=false"), "--set insecure=true")
	upgradeOpenCluster := c.commands("Upgrade", 0, "TAG", "1")

	c.cutOff("yakt-1")
	c.waitFor(state, "Running Ready Ready")
	c.refused(upgradeOpenCluster, "until these pods are ready: yakt-1")
	c.commit()
	c.reconnect("yakt-1")
	c.waitFor(state, "Ready Ready Ready")
	c.sh(upgradeOpenCluster)
	c.waitFor(image, "local/yakt:1 local/yakt:1 local/yakt:1")
	c.checkQuorum(3)

	c.sh(upgrade + "image.tag=broken")
	c.waitFor(image, "local/yakt:1 local/yakt:1 local/yakt:broken")
	c.refused("kubectl rollout status statefulset/yakt --timeout=15s", "timed out")
	c.refused(c.drain("yakt-1", "15s"), "disruption budget")
	c.sh(uncordon)
	c.commit()
	c.follow("Upgrade", 0, "TAG", "1")
	c.checkQuorum(3)

	// One pod is down, and needs the new image.
	c.cutOff("yakt-1")
	c.waitFor(state, "Running Ready Ready")
	c.sh(upgrade + "backup.schedule=@yearly") // This restarts no pod.
	c.sh(upgrade + "image.tag=2,updateStrategy=OnDelete")
	c.refused(c.commands("Restart the pods yourself", 0), "NO")
	c.sh("kubectl delete pod yakt-1")
	c.waitFor(image, "local/yakt:2 local/yakt:1 local/yakt:1")
	c.checkQuorum(3)

	c.retry(c.commands("Restart the pods yourself", 0))
	c.checkQuorum(3)
	c.sh(upgrade + "updateStrategy=RollingUpdate")
	c.waitFor(image, "local/yakt:2 local/yakt:2 local/yakt:2")
	c.checkQuorum(3)
	check()
}

func TestDrainsPowerLossAndScalingKeepTheMajority(t *testing.T) {
	tier.Soak(t, "kubernetes")
	c := startCluster(t, 3)
	c.install("")
	forward := inlineCommand(t, "install/kubernetes.md", "kubectl port-forward")
	harness.StartProcess(t, forward, c.rig.Command(strings.Fields(forward)...))
	mustContain(t, c.page("http://localhost:9093/"), "<title>")
	check := c.keepChanging()

	c.sh(c.drain("yakt-1", "5m"))
	c.waitFor(state, "Pending Ready Ready")
	c.refused(c.drain("yakt-2", "15s"), "disruption budget")
	c.commit()
	c.sh(uncordon)
	c.checkQuorum(3)

	node := c.nodeOf(c.pod("yakt-3"))
	c.rig.PowerOff(t, node)
	c.commit()
	c.rig.PowerOn(t, node)
	c.checkQuorum(3)

	c.follow("Grow and shrink", 0)
	c.checkQuorum(5)
	c.refused(upgrade+"replicas=3,shrinkFrom=5", "yakt quorum remove 5")
	c.follow("Grow and shrink", 1)
	c.checkQuorum(3)
	check()

	c.sh("kubectl exec yakt-1 -- yakt quorum remove 3")
	c.waitFor(state, "Ready Ready Running")
	c.sh(upgrade + "replicas=2,shrinkFrom=3")
	c.checkQuorum(2)
	c.refused(c.drain("yakt-2", "15s"), "disruption budget")

	// Without a majority a pod is alive but not ready, and can be evicted.
	c.cutOff("yakt-2")
	c.waitFor(state, "Running Running")
	probe := c.sh("kubectl get pod yakt-1 -o jsonpath={.spec.containers[0].livenessProbe.httpGet.path}")
	c.page("http://" + c.pod("yakt-1").Status.PodIP + ":8080" + probe)
	c.sh(c.drain("yakt-2", "5m"))
}

func TestQuorumSurvivesTheLossOfItsVolumes(t *testing.T) {
	tier.Soak(t, "kubernetes")
	c := startCluster(t, 1)
	c.useTLS()
	c.install("tls.secretName=tls")
	c.checkQuorum(3)

	c.cutOff("yakt-1")
	c.cutOff("yakt-3")
	c.waitFor(state, "Running Running Running")
	const section = "Recover from one surviving node"
	c.follow(section, 0)
	c.waitFor(state, "Running Running Running")
	mustContain(t, c.follow(section, 1), "Nothing has changed")
	c.follow(section, 2)
	c.checkQuorum(3)

	c.follow("Back up", 0)
	c.restore()

	c.follow("Back up", 1, "keep=14", "keep=2")
	const wait = "kubectl wait --for=condition=Complete --timeout=5m job --all"
	c.sh(wait)
	for _, job := range []string{"second", "third"} {
		c.commit()
		c.sh("kubectl create job " + job + " --from=cronjob/yakt-backups; " + wait)
	}
	files := regexp.MustCompile(`\S+\.backup`).FindAllString(c.follow("Back up", 2), -1)
	if len(files) != 2 {
		t.Fatalf("the volume has %v", files)
	}
	c.follow("Back up", 3, "FILE", files[1])
	c.restore()
}

// restore replaces all volumes by the file metadata.backup. A part of that file must not do.
func (c *cluster) restore() {
	c.t.Helper()
	const section = "Restore the metadata"
	c.follow(section, 0)
	c.waitFor(state, "Running Running Running")

	write(c.t, filepath.Join(c.dir, "cut.backup"), read(c.t, filepath.Join(c.dir, "metadata.backup"))[:3000])
	c.refused(c.commands(section, 1, "metadata.backup", "cut.backup"), "its end is missing")
	c.follow(section, 1)
	c.checkQuorum(3)
}

// checkApache waits until Apache's controllers run in all pods, and have all topics.
func (c *cluster) checkApache() {
	c.t.Helper()
	c.waitFor(image, kafkaImage+" "+kafkaImage+" "+kafkaImage)
	c.waitFor(state, "Ready Ready Ready")
	report := c.retry("kubectl exec tool -- yakt backup /tmp/backup --server yakt-3" + podDomain + ":9093")
	mustContain(c.t, report, fmt.Sprintf("\n%d topics", len(c.acknowledged())))
}

func TestChartHandsBackAndUndoesASeal(t *testing.T) {
	tier.Soak(t, "kubernetes")
	c := startCluster(t, 1)
	c.buildKafka()
	c.rig.Load(t, kafkaImage)
	c.install("")
	c.sh(`kubectl run tool --image=local/yakt:1 --overrides='{"spec": {"enableServiceLinks": false}}' -- idle`)

	const section = "Roll back to Apache"
	c.refused(upgrade+"apacheImage="+kafkaImage, "yakt migrate out")
	c.follow(section, 0)
	c.checkApache()

	c.follow(section, 1, "takeOver=true", "takeOver=true,updateStrategy=OnDelete") // to stop in the middle
	c.sh("kubectl delete pod yakt-3")
	c.waitFor(image, kafkaImage+" "+kafkaImage+" local/yakt:1")
	c.waitFor(state, "Ready Ready Ready")
	c.follow("Undo a seal", 0)
	c.waitFor(state, "Ready Ready Running")
	mustContain(t, c.follow("Undo a seal", 1), "a controller can start on it again")
	c.checkApache()

	c.follow(section, 1, "takeOver=true", "takeOver=true,updateStrategy=")
	c.waitFor(image, "local/yakt:1 local/yakt:1 local/yakt:1")
	c.register(102) // Apache has fenced the first one, which sends no heartbeats.
	c.checkQuorum(3)
}
