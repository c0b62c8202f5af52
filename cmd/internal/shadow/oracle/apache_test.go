package oracle

// This file runs Apache's controller, and follows its metadata log.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/generator"
	"yakt/records"
)

// waitTimeout limits each wait for Apache's controller.
const waitTimeout = 3 * time.Minute

// jvm runs testdata/Controllers.java.
type jvm struct {
	process *harness.Process
	input   io.Writer
}

func startJVM(t *testing.T) *jvm {
	cmd := apache.SourceCommand(t, filepath.Join("testdata", "Controllers.java"))
	input, err := cmd.StdinPipe()
	must(t, err)
	return &jvm{process: harness.StartProcess(t, "Apache's controller", cmd), input: input}
}

// do runs a command of that program.
func (j *jvm) do(t *testing.T, words ...string) {
	t.Helper()
	output := j.process.Output()
	from := output.Len()
	_, err := fmt.Fprintln(j.input, strings.Join(words, "\t"))
	must(t, err)

	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	must(t, output.WaitFor(ctx, func(text string) bool { return strings.Contains(text[from:], "command done") }))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// apacheController is the only controller of a cluster.
type apacheController struct {
	*jvm
	addr string
	conn *harness.Conn
	// log has the batches that were fetched, and image their result.
	log   []byte
	image *image.Image
}

const clusterID = "MkU3OEVBNTcwNTJENDM2Qk"

// startController starts a new cluster. Its controller writes nothing by itself, unless a session ends.
func (j *jvm) startController(t *testing.T, settings *plan.Settings, elrLevel uint64) *apacheController {
	const never = "1000000000000" // 30 years, in milliseconds
	addr := harness.FreeAddr(t)
	dir := harness.TempDir(t)
	properties := []string{
		"process.roles=controller",
		fmt.Sprint("node.id=", generator.ControllerID),
		"controller.listener.names=CONTROLLER",
		"controller.quorum.bootstrap.servers=" + addr,
		"listeners=CONTROLLER://" + addr,
		"log.dirs=" + filepath.Join(dir, "data"),
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS",
		fmt.Sprint("broker.session.timeout.ms=", settings.SessionTimeout.Milliseconds()),
		fmt.Sprint("min.insync.replicas=", settings.MinISR),
		"controller.quorum.append.linger.ms=0",
		"auto.leader.rebalance.enable=false",
		"metadata.max.idle.interval.ms=0",
		"metadata.log.max.snapshot.interval.ms=0",
		"unclean.leader.election.interval.ms=" + never,
		"connections.max.idle.ms=" + never,
	}
	file := filepath.Join(dir, "controller.properties")
	must(t, os.WriteFile(file, []byte(strings.Join(properties, "\n")), 0o600))
	j.do(t, "storage", "format", "--standalone", "-t", clusterID, "-c", file,
		"--feature", fmt.Sprint(records.FeatureELRVersion, "=", elrLevel))
	j.do(t, "start", file)

	conn, err := harness.DialKafka(t.Context(), addr, "oracle")
	must(t, err)
	a := &apacheController{jvm: j, addr: addr, conn: conn, image: new(image.Image)}
	harness.Eventually(t, waitTimeout, "the controller registers itself", func() error {
		if _, err := a.fetch(0); err != nil {
			return err
		}
		if _, ok := a.image.Controller(generator.ControllerID); !ok {
			return errors.New("the log has no registration")
		}
		return nil
	})
	return a
}

func (a *apacheController) stop(t *testing.T) {
	a.conn.Close()
	a.do(t, "stop")
}

// errNoAnswer says that a response has nothing to compare with.
var errNoAnswer = errors.New("the answer is UNKNOWN_SERVER_ERROR")

// decide sends a request. The controller responds once its records are in the log.
func (a *apacheController) decide(req kmsg.Request) (Outcome, error) {
	resp, err := a.conn.RequestWithin(req, waitTimeout)
	if err != nil {
		return Outcome{}, err
	}
	c := comparison{Decision: Decision{Before: a.image}, apache: a.image, yakt: a.image}
	for _, answers := range c.answers(resp) {
		if slices.Contains(answers, answer{code: kerr.UnknownServerError.Code}) {
			return Outcome{}, errNoAnswer
		}
	}

	recs, err := a.fetch(0)
	return Outcome{Records: recs, Response: resp}, err
}

// fetch returns the new records of the log, and applies them to the image. The only voter never takes any back.
func (a *apacheController) fetch(wait time.Duration) ([]records.Record, error) {
	const noReplica, firstEpoch = -1, 1
	req := harness.FetchMetadata(clusterID, noReplica, firstEpoch, a.image.EndOffset(), a.image.Epoch())
	req.MaxWaitMillis = int32(wait.Milliseconds())
	resp, err := a.conn.RequestWithin(req, waitTimeout)
	if err != nil {
		return nil, err
	}
	fetched := resp.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(fetched.ErrorCode); err != nil {
		return nil, err
	}
	log := fetched.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(log.ErrorCode); err != nil {
		return nil, err
	}

	var all []records.Record
	edit := a.image.Edit()
	for rest := log.RecordBatches; len(rest) > 0; {
		var batch records.Batch
		batch, rest, err = records.ParseBatch(rest)
		if err != nil {
			return nil, err
		}
		edit.ReplayBatch(batch)
		if batch.Control() {
			continue
		}
		recs, err := batch.Decode()
		if err != nil {
			return nil, err
		}
		all = append(all, recs...)
	}
	a.log = append(a.log, log.RecordBatches...)
	a.image = edit.Image()
	return all, nil
}
