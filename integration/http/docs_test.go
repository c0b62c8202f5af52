package http

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"yakt/integration/harness"
)

// documented is the address in the documents.
const documented = "127.0.0.1:5010"

// originalRoutes has the method and the name of each route of the original YAKt.
var originalRoutes = []string{
	"GET get_metadata", "GET broker_mgmt", "GET client_mgmt",
	"POST register_broker", "GET get_all_brokers", "GET get_broker", "PUT delete_broker",
	"PUT broker_registration_change", "POST register_producer", "GET get_producer_ids",
	"POST create_topic", "GET get_topic", "POST create_partition", "GET get_partitions",
}

// callInTable matches the first cell of a row in the table of the original routes.
var callInTable = regexp.MustCompile("(?m)^\\| `(curl [^`]+)`")

func TestTableHasOneWorkingCallOfEachOriginalRoute(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/reference/http.md")
	if err != nil {
		t.Fatal(err)
	}
	y := harness.StartYakt(t)

	var called []string
	for _, cell := range callInTable.FindAllStringSubmatch(string(page), -1) {
		c, err := parseCurl(strings.Replace(cell[1], "$URL", "http://"+documented, 1))
		if err != nil {
			t.Fatalf("%s: %v", cell[1], err)
		}
		a, err := ask(t.Context(), nil, c.method, strings.Replace(c.url, documented, y.Addr, 1), c.body)
		if err != nil || a.Status/100 != 2 {
			t.Errorf("%s: %v %v", cell[1], a, err)
		}
		called = append(called, c.method+" "+route(c.url))
	}

	slices.Sort(called)
	if want := slices.Sorted(slices.Values(originalRoutes)); !slices.Equal(called, want) {
		t.Errorf("the table calls %q, want %q", called, want)
	}
}

// TestDocumentedCommandsAnswerAsDocumented runs the console blocks of docs/reference/http.md on a new cluster.
func TestDocumentedCommandsAnswerAsDocumented(t *testing.T) {
	t.Parallel()
	runExamples(t, "../../docs/reference/http.md")
}

// TestSessionGetsTheRecordedResponses checks the values in the responses of a longer series of commands.
func TestSessionGetsTheRecordedResponses(t *testing.T) {
	t.Parallel()
	const file = "testdata/session.txt"
	seen := runExamples(t, file, harness.WithKafkasDefaults()...)
	for _, r := range slices.Concat(originalRoutes, []string{"GET readyz", "GET v1", "POST v1", "PATCH v1", "DELETE v1"}) {
		if !seen[r] {
			t.Errorf("%s has no example of %s", file, r)
		}
	}
}

// runExamples runs the commands of a file on a new cluster with further flags, and compares the responses. It returns the
// methods and routes that the commands have used, such as "GET v1".
func runExamples(t *testing.T, file string, flags ...string) map[string]bool {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	examples, err := parseExamples(string(text))
	if err != nil {
		t.Fatal(err)
	}
	y := startWithAuthorizer(t, flags...)
	c := comparison{learned: map[string]string{}}
	_, port, err := net.SplitHostPort(y.Addr)
	if err != nil {
		t.Fatal(err)
	}
	c.learned["5010"] = port
	seen := map[string]bool{}
	for _, e := range examples {
		seen[e.method+" "+route(e.url)] = true
		url := strings.Replace(c.translate(e.url), documented, y.Addr, 1)
		a, err := ask(t.Context(), nil, e.method, url, c.translate(e.body))
		if err != nil {
			t.Fatalf("line %d: %v", e.line, err)
		}
		if a.Status != e.status {
			t.Fatalf("line %d: got %v, want status %d", e.line, a, e.status)
		}
		if e.answer == nil {
			continue
		}
		actual, err := decode(a.Body)
		if err != nil {
			t.Fatalf("line %d: %v in %s", e.line, err, a.Body)
		}
		c.differences = nil
		c.compare("", e.answer, actual)
		for _, d := range c.differences {
			t.Errorf("line %d: %s", e.line, d)
		}
		if len(c.differences) > 0 {
			t.Logf("line %d: the response is %s", e.line, a.Body)
		}
	}
	return seen
}

// route returns the first segment of a URL's path.
func route(url string) string {
	_, path, _ := strings.Cut(url, documented+"/")
	if i := strings.IndexAny(path, "/?"); i >= 0 {
		path = path[:i]
	}
	return path
}

// TestReadmeCommandsSucceed runs the HTTP requests in the section "Quick start" of the README.
func TestReadmeCommandsSucceed(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, ok := strings.Cut(string(text), "\n## Quick start\n")
	if !ok {
		t.Fatal(`the README has no section "Quick start"`)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	y := harness.StartYakt(t, "--dummy-brokers", "4")
	commands := 0
	for line := range strings.Lines(section) {
		line, _, _ = strings.Cut(strings.TrimSpace(line), "  #")
		if !strings.HasPrefix(line, "curl ") {
			continue
		}
		c, err := parseCurl(line)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		commands++
		a, err := ask(t.Context(), nil, c.method, strings.Replace(c.url, "127.0.0.1:5040", y.Addr, 1), c.body)
		if err != nil || a.Status/100 != 2 {
			t.Errorf("%s: %v %v", line, a, err)
		}
	}
	if commands < 3 {
		t.Errorf("found only %d commands, want 3", commands)
	}
}

// example is a command in a document together with the documented response.
type example struct {
	curl
	line   int
	status int
	answer any // nil if the response is not JSON
}

// parseExamples returns the examples in the console blocks of a document. Each is a curl command
// after "$ ", then the status and the response.
func parseExamples(text string) ([]example, error) {
	var all []example
	for _, match := range examplePattern.FindAllStringSubmatchIndex(text, -1) {
		group := func(i int) string { return text[match[2*i]:match[2*i+1]] }
		e := example{line: strings.Count(text[:match[0]], "\n") + 1}
		var err error
		if e.curl, err = parseCurl(strings.ReplaceAll(group(1), "\\\n", " ")); err == nil {
			e.status, err = strconv.Atoi(group(2))
		}
		if shown := group(3); err == nil && strings.HasPrefix(shown, "{") {
			e.answer, err = decode([]byte(shown))
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", e.line, err)
		}
		all = append(all, e)
	}
	if commands := strings.Count(text, documented+"/"); len(all) == 0 || len(all) != commands {
		return nil, fmt.Errorf("only %d of %d commands have the form of an example", len(all), commands)
	}
	return all, nil
}

var examplePattern = regexp.MustCompile(`(?m)^\$ ((?:.*\\\n)*.*)\n(\d{3}) (.*(?:\n .*)*)`)

// curl is a parsed curl command. It supports only the options that the documents use.
type curl struct{ method, url, body string }

func parseCurl(line string) (curl, error) {
	words, err := shellWords(line)
	if err != nil {
		return curl{}, err
	}
	if len(words) == 0 || words[0] != "curl" {
		return curl{}, fmt.Errorf("%q is not a curl command", line)
	}
	var c curl
	for i := 1; i < len(words); i++ {
		switch {
		case words[i] == "-X" && i+1 < len(words):
			i++
			c.method = words[i]
		case words[i] == "-d" && i+1 < len(words):
			i++
			c.body = words[i]
		case strings.HasPrefix(words[i], "http://") && c.url == "":
			c.url = words[i]
		default:
			return curl{}, fmt.Errorf("unsupported argument %q", words[i])
		}
	}
	switch {
	case c.url == "":
		return curl{}, errors.New("the command has no URL")
	case c.method == "" && c.body != "":
		c.method = "POST"
	case c.method == "":
		c.method = "GET"
	}
	return c, nil
}

// shellWords splits a command line into words. It supports quotes and returns an error for other
// shell syntax.
func shellWords(line string) ([]string, error) {
	var words []string
	var word strings.Builder
	begun, quote := false, rune(0)
	for _, r := range line {
		switch {
		case r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '\'' || r == '"':
			begun, quote = true, r
		case r == ' ' || r == '\n':
			if begun || word.Len() > 0 {
				words = append(words, word.String())
			}
			word.Reset()
			begun = false
		case strings.ContainsRune(`$\|&;<>*?(){}`, r):
			return nil, fmt.Errorf("%q has a special meaning in a shell; quote it", r)
		default:
			word.WriteRune(r)
		}
	}
	if quote != 0 {
		return nil, errors.New("unterminated quote")
	}
	if begun || word.Len() > 0 {
		words = append(words, word.String())
	}
	return words, nil
}

// elided marks omissions in a document: the rest of a list, or the other fields of an object.
const elided = "…"

// comparison compares documented responses with real ones. Generated values, such as ids, differ in
// each run. The comparison learns the real value at its first occurrence and expects it afterwards.
type comparison struct {
	learned     map[string]string // documented value → real value
	differences []string
}

// generated lists the fields whose values differ in each run.
var generated = []string{"clusterId", "topicId", "voterDirectoryId", "timestamp"}

// placement lists the fields that depend on the controller's choice of brokers. Only their types
// and lengths are compared.
var placement = []string{"leader", "leaderEpoch", "replicas", "isr"}

func (c *comparison) compare(at string, shown, actual any) {
	switch shown := shown.(type) {
	case map[string]any:
		object, ok := actual.(map[string]any)
		if !ok {
			c.differ(at, shown, actual)
			return
		}
		for name, value := range shown {
			if name == elided {
				continue
			}
			real, ok := object[name]
			if !ok {
				c.differences = append(c.differences, fmt.Sprintf("%s.%s is not in the response", at, name))
				continue
			}
			if slices.Contains(generated, name) || name == "port" && fmt.Sprint(value) == "5010" {
				c.learn(at+"."+name, fmt.Sprint(value), fmt.Sprint(real))
				continue
			}
			if slices.Contains(placement, name) {
				value = realIfSameShape(value, real)
			}
			c.compare(at+"."+name, value, real)
		}
		if _, ok := shown[elided]; ok {
			return
		}
		for name := range object {
			if _, ok := shown[name]; !ok {
				c.differences = append(c.differences, fmt.Sprintf("%s.%s is not in the document", at, name))
			}
		}
	case []any:
		list, ok := actual.([]any)
		if !ok {
			c.differ(at, shown, actual)
			return
		}
		open := len(shown) > 0 && shown[len(shown)-1] == elided
		if open {
			shown = shown[:len(shown)-1]
		}
		if len(list) < len(shown) || len(list) > len(shown) && !open {
			c.differences = append(c.differences,
				fmt.Sprintf("%s has %d elements, want %d", at, len(list), len(shown)))
			return
		}
		for i := range shown {
			c.compare(fmt.Sprintf("%s[%d]", at, i), shown[i], list[i])
		}
	default:
		if shown != actual {
			c.differ(at, shown, actual)
		}
	}
}

// realIfSameShape returns the real value if both are numbers or lists of the same length. Otherwise
// it returns the documented value, so that the comparison fails.
func realIfSameShape(shown, actual any) any {
	list, ok := shown.([]any)
	if real, is := actual.([]any); ok && is && len(real) == len(list) {
		return real
	}
	if _, is := actual.(json.Number); !ok && is {
		return actual
	}
	return shown
}

func (c *comparison) differ(at string, shown, actual any) {
	c.differences = append(c.differences, fmt.Sprintf("%s is %v, the document says %v", at, actual, shown))
}

// learn records the real value of a documented one. A different value than before is a difference.
func (c *comparison) learn(at, shown, actual string) {
	if known, ok := c.learned[shown]; ok && known != actual {
		c.differences = append(c.differences,
			fmt.Sprintf("%s: %s stands for %s, earlier it stood for %s", at, shown, actual, known))
	}
	c.learned[shown] = actual
}

// translate replaces the documented values in a command with the real ones.
func (c *comparison) translate(text string) string {
	for shown, actual := range c.learned {
		if len(shown) > 4 { // skips the port, because the caller replaces the whole address
			text = strings.ReplaceAll(text, shown, actual)
		}
	}
	return text
}
