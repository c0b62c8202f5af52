package javahome

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/migration/takeover"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// The nodes of these tests are never started, and the controllers that they name do not exist.
const (
	alone       = "controller.quorum.voters=1@127.0.0.1:1"
	threeVoters = alone + ",2@127.0.0.1:2,3@127.0.0.1:3"
	onlyItself  = "controller.quorum.bootstrap.servers=127.0.0.1:1"
	withOthers  = onlyItself + ",127.0.0.1:2"
	directoryID = ":JEXY6aqzQY-32P5TStzaFg"
)

// controller is the file and the directory of a controller, and the variables of its scripts. Its PATH has no Java.
type controller struct {
	file, dir string
	environ   []string
}

func newController(t *testing.T, properties ...string) *controller {
	t.Helper()
	root := t.TempDir()
	c := &controller{file: filepath.Join(root, "c.properties"), dir: filepath.Join(root, "data")}
	lines := append([]string{"process.roles=controller", "node.id=1", "listeners=CONTROLLER://127.0.0.1:1",
		"controller.listener.names=CONTROLLER", "log.dirs=" + filepath.ToSlash(c.dir)}, properties...)
	write(t, c.file, strings.Join(lines, "\n"))
	return c
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func (c *controller) format(options ...string) error {
	args := append([]string{"-Xmx1g", "-cp", filepath.Dir(c.file) + "/libs/*", storageClass, "format", "-c", c.file}, options...)
	_, err := Run(args, c.environ, io.Discard, io.Discard)
	return err
}

func (c *controller) mustFormat(t *testing.T, options ...string) {
	t.Helper()
	if err := c.format(options...); err != nil {
		t.Fatal(err)
	}
}

func (c *controller) load(t *testing.T, args ...string) (config.Settings, error) {
	server, err := Run(append([]string{"--add-opens", "a/b=c", serverClass, c.file}, args...), c.environ, io.Discard, io.Discard)
	if err != nil {
		return config.Settings{}, err
	}
	return server.Load(t.Context())
}

func (c *controller) mustLoad(t *testing.T, args ...string) config.Settings {
	t.Helper()
	settings, err := c.load(t, args...)
	if err != nil {
		t.Fatal(err)
	}
	return settings
}

func TestFirstStartObeysTheFormat(t *testing.T) {
	c := newController(t, withOthers)
	argumentFile := filepath.Join(t.TempDir(), "args")
	write(t, argumentFile, "--add-scram\nSCRAM-SHA-512=[name=admin,password=hunter 2]\n")
	c.mustFormat(t, "-t=-id", "--release=4.1", "-fgroup.version=0", "-s", "@"+argumentFile)

	s := c.mustLoad(t, "--override", "num.partitions=7")
	if s.ClusterID != "-id" || s.MetadataVersion.String() != "4.1-IV1" || !s.Standalone || s.TakeOver || s.NumPartitions != 7 {
		t.Errorf("the settings are %+v", s)
	}
	if level, isSet := s.FirstFeatures["group.version"]; level != 0 || !isSet {
		t.Errorf("the features are %v", s.FirstFeatures)
	}
	if len(s.FirstUsers) != 1 || s.FirstUsers[0].Name != "admin" || len(s.FirstUsers[0].StoredKey) == 0 {
		t.Errorf("the users are %v", s.FirstUsers)
	}
	if note, err := os.ReadFile(filepath.Join(c.dir, firstStartFile)); err != nil || strings.Contains(string(note), "hunter") {
		t.Errorf("the directory has %s: %v", note, err)
	}
}

func TestFormatDecidesWhoBeginsTheQuorum(t *testing.T) {
	first := "1@127.0.0.1:1" + directoryID
	second := "2@127.0.0.1:2" + directoryID
	for _, want := range []struct {
		option        string
		voters, peers int
		standalone    bool
	}{
		{option: "-I" + first + "," + second, voters: 2},
		{option: "-I" + first, peers: 1, standalone: true},
		{option: "-I" + second, peers: 1},
		{option: "-N", peers: 1},
	} {
		c := newController(t, withOthers)
		c.mustFormat(t, "-t", "id", want.option)
		if s := c.mustLoad(t); len(s.Voters) != want.voters || len(s.Peers) != want.peers || s.Standalone != want.standalone {
			t.Errorf("%s gives the voters %v, the peers %v and standalone=%t", want.option, s.Voters, s.Peers, s.Standalone)
		}
	}
}

func TestDefaultVersionIsThatOfTheKafkaOnTheClassPath(t *testing.T) {
	const refused = ""
	for release, want := range map[string]string{
		"4.0.2":              "4.0-IV3",
		"3.9.0.redhat-00003": "3.9-IV0",
		"7.9.1-ccs":          "3.9-IV0",
		"8.0.0-ce":           "4.0-IV3",
		"8.1.0-0-ccs":        "4.1-IV1",
		"4.99.0":             records.LatestMetadataVersion.String(),
		"8.0.0":              refused,
		"4.1.0-ccs":          refused,
		"2.8.2":              refused,
	} {
		c := newController(t, alone)
		write(t, filepath.Join(filepath.Dir(c.file), "libs", "kafka_2.13-"+release+".jar"), "")
		if want == refused {
			cmdtest.CheckRefused(t, c.format("-t", "id"), "add --release-version")
			c.mustFormat(t, "-t", "id", "-r", "4.0")
			continue
		}
		c.mustFormat(t, "-t", "id")
		if version := c.mustLoad(t).MetadataVersion.String(); version != want {
			t.Errorf("%s gives the version %s, want %s", release, version, want)
		}
	}
}

func TestRefusedFormatChangesNothing(t *testing.T) {
	for _, refused := range []struct{ property, options, want string }{
		{alone, "", "--cluster-id is missing"},
		{alone, "-t", "-t needs a value"},
		{alone, "-t id --new-option", "does not support the option --new-option"},
		{alone, "-t id -S SCRAM-SHA-512=[name=a,password=b hunter]", "unexpected argument"},
		{alone, "-t id -S SCRAM-SHA-512=[name=a,hunter]", "--add-scram"},
		{alone, "-t id -r 9.9", `release version "9.9" is not supported`},
		{alone, "-t id -r 4.1 -f metadata.version=27", "only --release-version"},
		{alone, "-t id -f kraft.version=0", "kraft.version=1"},
		{alone, "-t id -s", "combined with controller.quorum.voters"},
		{withOthers, "-t id", "give one of"},
		{withOthers, "-t id -s -N", "only one of"},
		{withOthers, "-t id -I 1@127.0.0.1:1", "directory id"},
		{onlyItself, "-t id -N", "lists no other controller"},
		{"controller.quorum.voters=2@127.0.0.1:2,3@127.0.0.1:3", "-t id", "does not list this node"},
		{alone + "\nclient.quota.callback.class=io.strimzi.kafka.quotas.StaticQuotaCallback", "-t id", "spec.kafka.quotas"},
		{alone + "\nauthorizer.class.name=example.Authorizer", "-t id", "cannot load example.Authorizer"},
	} {
		c := newController(t, refused.property)
		err := c.format(strings.Fields(refused.options)...)
		if err == nil || !strings.Contains(err.Error(), refused.want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%s: got %v, want %q and no password", refused.options, err, refused.want)
		}
		if _, err := os.Stat(c.dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s has created the directory", refused.options)
		}
	}
}

func TestSecondFormatKeepsTheFirst(t *testing.T) {
	c := newController(t, threeVoters)
	c.mustFormat(t, "-t", "id", "-r", "4.0")

	cmdtest.CheckRefused(t, c.format("-t", "id"), "already formatted")
	cmdtest.CheckRefused(t, c.format("-t", "other", "-g"), "belongs to node 1 of cluster id")
	c.mustFormat(t, "-t", "id", "-r", "4.2", "-g")
	if version := c.mustLoad(t).MetadataVersion.String(); version != "4.0-IV3" {
		t.Errorf("the version is %s", version)
	}
	cmdtest.CheckRefused(t, takeover.GiveBack(c.dir), "migrate out")
}

func TestStartFinishesTheSealOfAKilledFormat(t *testing.T) {
	c := newController(t, alone)
	c.mustFormat(t, "-t", "id")
	const absentNote = "absent" // Only the seal is removed.
	if err := migrate.UnsealIf(c.dir, func() error { return nil }, absentNote); err != nil {
		t.Fatal(err)
	}

	c.mustFormat(t, "-t", "id", "-g")
	c.mustLoad(t)
	if _, isSealed, err := migrate.ReadIdentity(c.dir); !isSealed {
		t.Errorf("Apache's controller could start on the directory: %v", err)
	}
}

func TestOnlyTheOwnFormatLetsANodeBeginACluster(t *testing.T) {
	const identity = "#\n#date\nversion=1\nnode.id=1\ncluster.id=id\ndirectory.id=JEXY6aqzQY-32P5TStzaFg\n"

	unformatted := newController(t, alone)
	_, err := unformatted.load(t)
	cmdtest.CheckRefused(t, err, "is not formatted")

	byApache := newController(t, alone)
	write(t, filepath.Join(byApache.dir, "meta.properties"), identity)
	byApache.mustFormat(t, "-t", "id", "-g")
	_, err = byApache.load(t)
	cmdtest.CheckRefused(t, err, byApache.dir, "Apache Kafka", "kafka-storage.sh format")

	// The note of an interrupted format does not count once Apache has a log there, whatever the operator's flags say.
	byApache.environ = []string{"YAKT_OPTS=--take-over=false -d elsewhere --http=read"}
	write(t, filepath.Join(byApache.dir, firstStartFile), `{"version":1,"content":{"metadataVersion":"4.0"}}`)
	write(t, filepath.Join(byApache.dir, "__cluster_metadata-0", "00000000000000000000.log"), "records")
	if s := byApache.mustLoad(t); !s.TakeOver || s.DataDir != filepath.Join(byApache.dir, "yakt") || s.HTTP != config.HTTPRead {
		t.Errorf("the settings are %+v", s)
	}

	ofServer := newController(t, alone)
	write(t, filepath.Join(ofServer.dir, "raft", "LOCK"), "")
	_, err = ofServer.load(t)
	cmdtest.CheckRefused(t, err, ofServer.dir, "`yakt server`", "`yakt restore`")

	ofAnotherNode := newController(t, withOthers)
	ofAnotherNode.mustFormat(t, "-t", "id", "-s")
	_, err = ofAnotherNode.load(t, "--override=node.id=2")
	cmdtest.CheckRefused(t, err, "belongs to node 1")
}

// TestDirectoryOfYaktServerCanBeConverted follows the advice for a backup that was restored before the format.
func TestDirectoryOfYaktServerCanBeConverted(t *testing.T) {
	c := newController(t, alone)
	original, _ := cmdtest.RunNode(t, cmdtest.SettingsIn(c.dir))
	cluster, directory := original.Log().ClusterID(), original.Log().DirectoryID()
	cmdtest.StopNode(t, original)

	folder := filepath.Join(c.dir, migrate.InnerFolder)
	c.mustFormat(t, "-t="+cluster, "-g")
	_, err := c.load(t)
	cmdtest.CheckRefused(t, err, "yakt restore", folder)

	elsewhere := filepath.Join(t.TempDir(), "files")
	if err := os.Rename(c.dir, elsewhere); err != nil {
		t.Fatal(err)
	}
	c.mustFormat(t, "-t="+cluster)
	if err := os.Rename(elsewhere, folder); err != nil {
		t.Fatal(err)
	}

	converted, _ := cmdtest.RunNode(t, cmdtest.SettingsIn(c.mustLoad(t).DataDir))
	if got := converted.Log().DirectoryID(); got != directory {
		t.Errorf("the node runs on directory %v instead of %v", got, directory)
	}
}

func TestMetricsAreWhereStrimziScrapesThem(t *testing.T) {
	for _, want := range []struct{ variable, property, addr string }{
		{},
		{variable: exporterVariable + "=false"},
		{variable: exporterVariable + "=true", addr: ":9404"},
		{variable: exporterVariable + "=true", property: config.HealthKey + "=:7", addr: ":7"},
		{property: reporterKey + "=http://:9404", addr: ":9404"},
		{property: reporterKey + "=http://:9404\n" + reporterKey + ".enable=false"},
	} {
		c := newController(t, alone, want.property)
		c.environ = []string{want.variable}
		c.mustFormat(t, "-t", "id")
		if addr := c.mustLoad(t).Health; addr != want.addr {
			t.Errorf("%+v gives the address %q", want, addr)
		}
	}
}

func TestAllElseIsForTheRealJava(t *testing.T) {
	dedicated := newController(t, alone).file
	broker := newController(t, "process.roles=broker").file
	combined := newController(t, "process.roles=broker,controller").file
	for _, args := range [][]string{
		{serverClass, broker},
		{serverClass, combined, "--new-option"},
		{serverClass, dedicated, "--override", "process.roles=broker"},
		{serverClass, dedicated, "--version"},
		{serverClass},
		{storageClass, "format", "--new-option", "-c", broker},
		{storageClass, "format", "-c", dedicated, "--help"},
		{storageClass, "random-uuid"},
		{"-cp", serverClass, "Other", serverClass, dedicated},
		{"-jar", serverClass, dedicated},
		{},
	} {
		_, err := Run(args, nil, io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), realHomeVariable) {
			t.Errorf("%q: got %v, want a search for Java", args, err)
		}
	}

	var said strings.Builder
	if _, err := Run([]string{"-version"}, nil, io.Discard, &said); err != nil || !slices.Contains(strings.Fields(said.String()), "yakt") {
		t.Errorf("-version prints %q: %v", &said, err)
	}
}
