package install

import (
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/apache"
	"yakt/integration/harness"
)

// propertiesOf returns the properties file of one of Apache's controllers.
func propertiesOf(old *apache.Controllers, i int) string {
	return filepath.Join(filepath.Dir(old.Dirs[i]), "controller.properties")
}

// stopApache ends one of Apache's controllers as a service manager does.
func stopApache(t *testing.T, old *apache.Controllers, i int) {
	t.Helper()
	if err := old.Process(i).Stop(patience); err != nil && !strings.Contains(err.Error(), "exit status 143") {
		t.Fatal(err)
	}
}

func TestDropInTakesOverAsKafkasUser(t *testing.T) {
	onDemand(t)
	m := newMachine(t)
	m.sh(t, "dpkg --no-triggers --path-include='/usr/share/doc/*' --install "+artifact(t, platform+".deb"))
	old := apache.Apache{Version: apache.Current, Voters: 1}.Start(t)
	old.WaitInSync(t)
	stopApache(t, old, 0)

	m.sh(t, `getent passwd kafka || useradd --system --user-group kafka
		rm -rf /var/lib/kafka; mkdir -p /etc/kafka
		cp -a `+old.Dirs[0]+` /var/lib/kafka
		sed 's#^log.dirs=.*#log.dirs=/var/lib/kafka#' `+propertiesOf(old, 0)+` >/etc/kafka/controller.properties
		chown -R kafka: /var/lib/kafka /etc/kafka; chmod -R go= /var/lib/kafka /etc/kafka
		install -D -m 644 /usr/share/doc/yakt/deploy/take-over.conf `+dropIns+`/take-over.conf`)
	m.checkUnit(t)
	if y := m.startService(t, old.Addrs[0]); y.ClusterID != old.ClusterID {
		t.Errorf("the service runs the cluster %s instead of Apache's", y.ClusterID)
	}
	if strays := m.sh(t, "find /var/lib/kafka ! -user kafka; find /var/lib/yakt -mindepth 1"); strays != "" {
		t.Errorf("these files are not Kafka's:\n%s", strays)
	}
}

func TestImageTakesOverTheVolumesOfApachesControllers(t *testing.T) {
	onDemand(t)
	containers := newContainers(t, 3)
	old := apache.Apache{
		Version: apache.Current, Network: containers[0].network,
		Properties: []string{"listeners=CONTROLLER://:5010"}, // as in Apache's image, without a host
	}.Start(t)
	broker := old.StartBroker(t, 101)
	broker.WaitServing(t)
	old.WaitInSync(t)

	for i, c := range containers {
		for line := range strings.Lines(read(t, propertiesOf(old, i))) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			c.env["KAFKA_"+strings.ToUpper(strings.ReplaceAll(key, ".", "_"))] = value
		}
		c.env["KAFKA_LOG_DIRS"], c.env["CLUSTER_ID"], c.mounts[dataDir] = dataDir, old.ClusterID, old.Dirs[i]
		stopApache(t, old, i)
		run(t, "", "chown", "-R", "1000:1000", old.Dirs[i])
		mustContain(t, c.refusal(t), "YAKT_TAKE_OVER=true")
		c.env["YAKT_TAKE_OVER"] = "true"
		c.start(t)
		c.waitHealthy(t) // a rolling update waits for this
		broker.WaitServing(t)
	}

	containers[0].process.Kill() // the variable can stay
	containers[0].start(t)
	var q harness.Quorum
	for i, c := range containers {
		c.waitHealthy(t)
		q.Nodes = append(q.Nodes, harness.Attach(t, c.process, old.Addrs[i], dataDir))
		if _, ok := q.Nodes[i].MustMetadata(t).Topic("served-by-101"); !ok {
			t.Errorf("node %d lacks Apache's topic", i+1)
		}
	}
	q.WaitVoters(t, 3)
	broker.WaitServing(t)
}
