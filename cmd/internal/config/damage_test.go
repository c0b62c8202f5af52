package config_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
)

// node1 begins the file of a controller. Its next line is the fifth.
const node1 = "process.roles=controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\nlisteners=CONTROLLER://127.0.0.1:9091\n"

const (
	voters  = "controller.quorum.voters="
	servers = "controller.quorum.bootstrap.servers="
)

// dirWithData returns a directory in which a node seems to have run.
func dirWithData(t *testing.T) string {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "raft"), 0o700); err != nil {
		t.Fatal(err)
	}
	return dir
}

// damagedLists has files whose list of controllers is damaged, each with a part of its error.
var damagedLists = map[string]string{
	voters:                                      ":5: controller.quorum.voters: the list is empty",
	servers:                                     ":5: controller.quorum.bootstrap.servers: the list is empty",
	voters + ",,":                               "empty entry",
	voters + "1@127.0.0.1:9091,,":               "empty entry",
	servers + "127.0.0.1:9091,":                 "empty entry",
	voters + "1@127.0.0.1:9091\n" + voters:      ":6: controller.quorum.voters: the list is empty",
	voters + "\n 1@127.0.0.1:9091,\n 2@b:1":     "controller.quorum.voters: the list is empty",
	voters + "1@127.0.0.1:9091,\n 2@b:1":        "empty entry",
	voters + "1@127.0.0.1:9091\n 2@b:1":         "names the voter 2",
	servers + "127.0.0.1:9091\n 127.0.0.1:9092": "controller.quorum.bootstrap.servers: the next line",
	servers + "127.0.0.1:9091\n ,b:9091,c:9091": "controller.quorum.bootstrap.servers: the next line",

	voters + "1@127.0.0.1:9091,2@b:1,\n 3@c:1":               ":6: 3@c: this line names the voter 3",
	"export " + voters + "1@127.0.0.1:9091,2@b:1":            "names the voter 2",
	"controller.voters=1@127.0.0.1:9091,2@b:1":               "names the voter 2",
	"controller.quorum.bootstrap.server=127.0.0.2:9091":      "write controller.quorum.bootstrap.servers",
	"KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=127.0.0.2:99": "write controller.quorum.bootstrap.servers",
}

// damagedValues has files with other damage, each with a part of its error.
var damagedValues = map[string]string{
	"offsets.topic.replication.factor=3 default.replication.factor=3 min.insync.replicas=2": "default.replication.factor and min.insync.replicas",

	"listener.security.protocol.map=\n CONTROLLER:SSL":                                 ":5: listener.security.protocol.map: the key has no value",
	"authorizer.class.name=\n org.apache.kafka.metadata.authorizer.StandardAuthorizer": "not read as the value of authorizer.class.name",

	"authorizer.class.name＝org.apache.kafka.metadata.authorizer.StandardAuthorizer": ":5: the line of authorizer.class.name is not read as a setting",

	"delegation.token.secret.key＝hunter2": "U+FF1D",
	"min.insync.replicas：2":               "U+FF1A",
	"min.insync.replicas\xa3\xbd2":        "the line of min.insync.replicas",
	"min.insync.replicas\u3000=2":         "U+3000",
	"\u00a0\u00a0min.insync.replicas=2":   "U+00A0",
	"log.dirs ＝ /data":                    "the line of log.dirs",

	"broker.rack=a\\\nmin.insync.replicas=2":                     "the setting of min.insync.replicas",
	`broker.rack=a\nmin.insync.replicas=2`:                       "the setting of min.insync.replicas",
	"broker.rack: a min.insync.replicas: 2":                      "the setting of min.insync.replicas",
	"broker.rack=a KAFKA_MIN_INSYNC_REPLICAS=2":                  "the setting of min.insync.replicas",
	"broker.rack=${env:RACK} min.insync.replicas = 2":            "the setting of min.insync.replicas",
	"broker.rack=a\\\nnode.id=2":                                 "the setting of node.id",
	"plugin.name=a node.id=2":                                    "the setting of node.id",
	"plugin.name=a\\\nyakt.early.fencing.enable=false":           "the setting of yakt.early.fencing.enable",
	"- num.partitions=3":                                         "the setting of num.partitions",
	"log.dirs=/data " + servers + "127.0.0.2:9091":               "the setting of controller.quorum.bootstrap.servers",
	"delegation.token.secret.key=hunter2 min.insync.replicas=2":  "the setting of min.insync.replicas",
	"num.io.threads=8 listener.name.a.ssl.key.password=hunter2":  "a.ssl.key.password",
	"num.io.threads=8 # for the big machines":                    "num.io.threads: the value is not a whole number of 32 bits",
	"num.io.threads=3000000000":                                  "32 bits",
	"offsets.topic.replication.factor=70000":                     "16 bits",
	"log.cleaner.dedupe.buffer.size=1G":                          "64 bits",
	"log.cleaner.io.buffer.load.factor=0,9":                      "a decimal number",
	"auto.create.topics.enable=no":                               "true or false",
	"listener.name.controller.num.network.threads=hunter2 other": "32 bits",
}

func TestDamagedFileStopsOnlyANodeWithoutData(t *testing.T) {
	used := dirWithData(t)
	for _, files := range []map[string]string{damagedLists, damagedValues} {
		for file, want := range files {
			_, err := cmdtest.ParseSettings(t, node1+file, "-d", t.TempDir())
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%s\nwant an error with %q and without the secret, got %v", file, want, err)
			}

			s, err := cmdtest.ParseSettings(t, node1+file, "-d", used)
			if err != nil || !strings.Contains(strings.Join(s.Values.Warnings, "\n"), want) {
				t.Errorf("%s\na node with data warns %q, and fails with %v", file, s.Values.Warnings, err)
			}
		}
	}
}

func TestInterruptedFirstStartDoesNotExcuseADamagedList(t *testing.T) {
	s := cmdtest.Settings(t, node1+voters, "-d", dirWithData(t))
	cmdtest.CheckRefused(t, s.CheckFirstStart(), "controller.quorum.voters: the list is empty")
}

func TestDamagedListIsHarmlessIfItDecidesNothing(t *testing.T) {
	for _, args := range [][]string{
		{"--standalone"},
		{"-e", "2/127.0.0.2:9091"},
		{"--override", voters, "--override", servers + "127.0.0.2:9091"},
		{"--take-over"},
	} {
		for _, file := range []string{voters, servers, voters + "\n 1@127.0.0.1:9091,\n 2@b:1"} {
			s, err := cmdtest.ParseSettings(t, node1+file, append(args, "-d", t.TempDir())...)
			if err != nil || s.CheckFirstStart() != nil {
				t.Errorf("%s\nwith %q: %v, %v", file, args, err, s.CheckFirstStart())
			}
		}
	}
}

func TestIntactFilesAreNotTakenForDamaged(t *testing.T) {
	for _, file := range []string{
		"",
		voters + "1@127.0.0.1:9091\n" + servers,
		voters + "\n" + servers + "127.0.0.1:9091",
		voters + "1@127.0.0.1:9091,\\\n 2@b:1,",
		servers + "127.0.0.1:9091\nplugin.port=8080",
		voters + "1@127.0.0.1:9091,2@b:1\ninitial.controllers=1@127.0.0.1:9091:x,2@b:1:y",
		"authorizer.class.name=",
		"num.io.threads＝8\n＃ 注释\nplugin.größe=1",
		"plugin.url=jdbc://user:123@db:5432",
		"plugin.labels=service.name=kafka,k8s.node.id=1",
		"plugin.opts=-Dlog.dir=/var/log",
		"num.io.threads=${THREADS}\nnum.network.threads=\nlog.cleaner.io.buffer.load.factor=0.9d\nauto.create.topics.enable=TRUE",
		"broker.rack=${rack:broker.rack=a}",
		`listener.name.a.oauthbearer.sasl.jaas.config=Module required oauth.ssl.truststore.location="a" ssl.protocol="b";`,
		"listener.name.a.num.network.threads=many",
	} {
		s, err := cmdtest.ParseSettings(t, node1+file, "-d", t.TempDir())
		if err != nil || s.CheckFirstStart() != nil {
			t.Errorf("%s\n%v, %v", file, err, s.CheckFirstStart())
		}
	}
}

func TestDamagedVariablesAndOverridesAreRefused(t *testing.T) {
	for variable, want := range map[string]string{
		"KAFKA_CONTROLLER_QUORUM_VOTERS=":                                  "KAFKA_CONTROLLER_QUORUM_VOTERS: controller.quorum.voters: the list is empty",
		"KAFKA_CONTROLLER_QUORUM_VOTERS=1@127.0.0.1:5010\n2@b:1":           "names the voter 2",
		"KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=127.0.0.1:5010\nb:5010": "the next line",
		"KAFKA_NUM_IO_THREADS=8 KAFKA_CONTROLLER_QUORUM_VOTERS=2@b:9093":   "the setting of controller.quorum.voters",
	} {
		flags := config.NewFlags()
		flags.Environment, flags.Environ = true, []string{"KAFKA_LOG_DIRS=" + filepath.ToSlash(t.TempDir()), variable}
		_, err := config.Load(flags)
		cmdtest.CheckRefused(t, err, want)
	}

	_, err := cmdtest.ParseSettings(t, node1+voters+"1@127.0.0.1:9091,2@b:1", "--override", voters, "-d", t.TempDir())
	cmdtest.CheckRefused(t, err, "--override: controller.quorum.voters: the list is empty")
}

func TestEmptyPathDoesNotMeanTheDefault(t *testing.T) {
	t.Chdir(t.TempDir())
	for want, args := range map[string][]string{
		"--config is empty":                  {"--config", ""},
		"--data-dir is empty":                {"-d", "", "--override", "log.dirs=data"},
		"log.dirs: the key has no value":     {"--override", "log.dirs="},
		"metadata.log.dir: the key has no v": {"--override", "metadata.log.dir="},
	} {
		_, err := cmdtest.ParseSettings(t, "", args...)
		cmdtest.CheckRefused(t, err, want)
	}

	for _, args := range [][]string{{"-d", "data"}, {"--override", "metadata.log.dir=data"}} {
		if s := cmdtest.Settings(t, "log.dirs=", args...); s.DataDir != "data" || slices.Contains(s.Ignored, "log.dirs") {
			t.Errorf("with %q, the directory is %s", args, s.DataDir)
		}
	}
}
