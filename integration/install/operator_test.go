package install

// This file plays an operator who follows the manual: it takes commands from the docs, and runs them in a rig.

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/rig"
)

const kafkaImage = "apache/kafka:" + apache.Current

// requestTimeout ends a request to an address that drops packets.
const requestTimeout = 10 * time.Second

// operator has a shell on a machine with Docker.
type operator struct {
	t   *testing.T
	rig *rig.Rig
	// dir is the shell's working directory. It has a link to docs, as the top of a clone has.
	dir string
	// exports has the commands export and unset that the operator has typed. Each later script begins with them.
	exports string
	client  *http.Client
}

func newOperator(t *testing.T) *operator {
	t.Helper()
	dir := harness.TempDir(t)
	r := rig.Start(t)
	transport := &http.Transport{DialContext: r.Dial, DisableKeepAlives: true}
	o := &operator{t: t, rig: r, dir: dir, client: &http.Client{Transport: transport, Timeout: requestTimeout}}

	docs, err := filepath.Abs("../../docs")
	if err != nil {
		t.Fatal(err)
	}
	run(t, dir, "ln", "-s", docs)
	return o
}

// try runs a script, and returns its standard output and error.
func (o *operator) try(script string) (stdout, stderr string, err error) {
	// Cleanups run scripts too, when the test's context has ended.
	ctx, cancel := context.WithTimeout(context.Background(), 2*waitTimeout)
	defer cancel()

	cmd := o.rig.Command("sh", "-ec", o.exports+script)
	cmd.Dir = o.dir
	return capture(ctx, cmd)
}

// sh runs a script that must succeed, and returns its standard output.
func (o *operator) sh(script string) string {
	o.t.Helper()
	o.t.Log(time.Now().Format(time.TimeOnly), "$", script)
	stdout, stderr, err := o.try(script)
	if err != nil {
		o.t.Fatalf("%v\n%s\n%s", err, stdout, stderr)
	}

	for _, export := range regexp.MustCompile(`(?m)^(export|unset) .*`).FindAllString(script, -1) {
		o.exports += export + "\n"
	}
	return stdout
}

// retry repeats a script until it succeeds, and returns its standard output.
func (o *operator) retry(script string) (stdout string) {
	o.t.Helper()
	o.t.Log(time.Now().Format(time.TimeOnly), "$", script)
	await(o.t, "the script succeeds", func() error {
		var stderr string
		var err error
		if stdout, stderr, err = o.try(script); err != nil {
			return fmt.Errorf("%w\n%s\n%s", err, stdout, stderr)
		}
		return nil
	})
	return stdout
}

// refused checks that a script fails with some words.
func (o *operator) refused(script string, words ...string) {
	o.t.Helper()
	o.t.Log(time.Now().Format(time.TimeOnly), "$", script)
	stdout, stderr, err := o.try(script)
	if err == nil {
		o.t.Fatalf("the script was not refused:\n%s\n%s", stdout, stderr)
	}
	mustContain(o.t, stdout+stderr, words...)
}

// showOnFailure logs the output of a script at the end of a test that has failed.
func (o *operator) showOnFailure(script string) {
	o.t.Cleanup(func() {
		if o.t.Failed() {
			stdout, stderr, _ := o.try(script)
			o.t.Logf("$ %s\n%s\n%s", script, stdout, stderr)
		}
	})
}

// get returns the body of a response that must have the status 200.
func (o *operator) get(url string) ([]byte, error) {
	response, err := o.client.Get(url)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: %s: %s", url, response.Status, body)
	}
	return body, err
}

// page waits until a URL has a page, and returns that.
func (o *operator) page(url string) string {
	o.t.Helper()
	var body []byte
	await(o.t, url+" answers", func() (err error) {
		body, err = o.get(url)
		return err
	})
	return string(body)
}

// buildImage builds the image "yakt" from the release.
func (o *operator) buildImage() {
	o.t.Helper()
	fromRelease, _, _ := strings.Cut(manual(o.t, "install/package.md", "Image", 0), "\n")
	o.sh("cd " + localRelease(o.t) + "\n" + fromRelease)
}

// buildKafka builds the rig's stand-in for Apache's image.
func (o *operator) buildKafka() {
	o.t.Helper()
	o.rig.BuildKafka(o.t, kafkaImage, filepath.Dir(apache.Classpath(o.t)))
}

// commandBlock matches indented commands, or commands after a prompt.
var commandBlock = regexp.MustCompile(`(?m)(^    .*\n)+|(^\$ .*\n)+`)

// manual returns a block of commands in a section of a page, counted from 0. places has pairs of a placeholder and its value.
func manual(t *testing.T, page, heading string, block int, places ...string) string {
	t.Helper()
	_, section, _ := strings.Cut(read(t, "../../docs/"+page), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	blocks := commandBlock.FindAllString(section, -1)
	if block >= len(blocks) {
		t.Fatalf("the section %q of %s has %d blocks of commands", heading, page, len(blocks))
	}

	commands := regexp.MustCompile(`(?m)^(    |\$ )`).ReplaceAllString(blocks[block], "")
	return strings.NewReplacer(places...).Replace(strings.TrimSpace(commands))
}

// inlineCommand returns a command that a page has in a sentence, given its first words.
func inlineCommand(t *testing.T, page, beginning string) string {
	t.Helper()
	found := regexp.MustCompile("`(" + regexp.QuoteMeta(beginning) + "[^`]*)`").FindStringSubmatch(read(t, "../../docs/"+page))
	if found == nil {
		t.Fatalf("%s has no command that begins with %q", page, beginning)
	}
	return strings.ReplaceAll(found[1], "\n", " ")
}
