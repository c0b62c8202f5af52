package browser

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// waitTimeout limits each wait. It only guards against hangs.
const waitTimeout = 2 * time.Minute

// networkChanged is the error of a request that Chromium has aborted because the machine's interfaces have changed.
const networkChanged = "net::ERR_NETWORK_CHANGED"

// profile is what a browser knows before its first page.
type profile struct {
	ca          *harness.CA   // trusted; nil: no TLS
	certificate string        // name of the client certificate in the CA's directory
	user        *url.Userinfo // typed into the first prompt for a password
}

// chromium is a headless browser with one tab. It speaks the DevTools protocol over two pipes:
// messages of JSON that end with a zero byte.
type chromium struct {
	out     *os.File
	session string
	// numAborted counts the requests that have failed with networkChanged.
	numAborted atomic.Int64

	mu         sync.Mutex
	lastID     int
	waiting    map[int]chan message
	user       *url.Userinfo
	prompts    int      // for a password
	requests   []string // the URL of each
	complaints []string // exceptions and violations of the Content-Security-Policy
}

// message is a command, its result, or an event.
type message struct {
	ID      int             `json:"id,omitempty"`
	Session string          `json:"sessionId,omitempty"`
	Method  string          `json:"method,omitempty"`
	Params  json.RawMessage `json:"params,omitempty"`
	Result  json.RawMessage `json:"result,omitempty"`
	Error   json.RawMessage `json:"error,omitempty"`
}

// object has the parameters of a command.
type object map[string]any

// program returns the path of the first of some programs that is installed, or skips the test.
func program(t testing.TB, debianPackage string, names ...string) string {
	t.Helper()
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	tier.Lacks(t, tier.Program, "%s is not on the PATH; install Debian's package %s", names[0], debianPackage)
	return ""
}

// startChromium starts a browser that can only reach this machine. At the end, the test fails if a
// script has thrown an exception or broken the page's policy.
func startChromium(t testing.TB, p profile) *chromium {
	t.Helper()
	home := harness.TempDir(t)
	cmd := exec.Command(program(t, "chromium", "chromium", "chromium-browser", "google-chrome"),
		"--headless", "--remote-debugging-pipe", "--user-data-dir="+filepath.Join(home, "profile"),
		"--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", "--disable-extensions", "--lang=en-US",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic",
		"--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--password-store=basic")
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox") // it does not start as root otherwise
	}
	cmd.Env = append(os.Environ(), "HOME="+home, "TMPDIR="+home, "XDG_CONFIG_HOME=", "XDG_DATA_HOME=", "XDG_CACHE_HOME=")
	if p.ca != nil {
		p.install(t, home)
	}
	commands, out, err1 := os.Pipe()
	in, answers, err2 := os.Pipe()
	check(t, errors.Join(err1, err2))
	t.Cleanup(func() { out.Close(); in.Close() })
	cmd.ExtraFiles = []*os.File{commands, answers}
	harness.StartProcess(t, "chromium", cmd)
	commands.Close()
	answers.Close()

	c := &chromium{out: out, waiting: map[int]chan message{}, user: p.user}
	go c.read(bufio.NewReader(in))
	var tab struct{ TargetID, SessionID string }
	check(t, c.call("Target.createTarget", object{"url": "about:blank"}, &tab))
	check(t, c.call("Target.attachToTarget", object{"targetId": tab.TargetID, "flatten": true}, &tab))
	c.session = tab.SessionID
	c.do(t, "Runtime.enable", nil)
	c.do(t, "Log.enable", nil)
	c.do(t, "Fetch.enable", object{"handleAuthRequests": true})
	c.do(t, "Emulation.setFocusEmulationEnabled", object{"enabled": true})
	c.resize(t, 1280, 900)
	t.Cleanup(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, complaint := range c.complaints {
			t.Errorf("the browser complains: %s", complaint)
		}
	})
	return c
}

// install puts the certificates where Chromium looks for them on Linux, and lets it present its own
// without asking.
func (p profile) install(t testing.TB, home string) {
	t.Helper()
	store, settings := filepath.Join(home, ".pki", "nssdb"), filepath.Join(home, "profile", "Default")
	check(t, errors.Join(os.MkdirAll(store, 0o700), os.MkdirAll(settings, 0o700)))
	run := func(name string, args ...string) {
		t.Helper()
		cmd := exec.Command(program(t, "libnss3-tools", name), append(args, "-d", "sql:"+store)...)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", cmd, err, out)
		}
	}
	run("certutil", "-N", "--empty-password")
	run("certutil", "-A", "-n", "ca", "-t", "C,,", "-i", filepath.Join(p.ca.Dir, "ca.pem"))
	if p.certificate != "" {
		run("pk12util", "-i", filepath.Join(p.ca.Dir, p.certificate+".p12"), "-W", "secret")
	}
	check(t, os.WriteFile(filepath.Join(settings, "Preferences"), []byte(`{"profile": {"content_settings": {"exceptions":
		{"auto_select_certificate": {"https://127.0.0.1:*,*": {"setting": {"filters": [{}]}}}}}}}`), 0o600))
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// read dispatches the browser's messages until it ends.
func (c *chromium) read(in *bufio.Reader) {
	for {
		text, err := in.ReadBytes(0)
		var m message
		if err != nil || json.Unmarshal(text[:len(text)-1], &m) != nil {
			return
		}
		c.mu.Lock()
		if result, ok := c.waiting[m.ID]; ok {
			delete(c.waiting, m.ID)
			result <- m
		} else {
			c.notice(m)
		}
		c.mu.Unlock()
	}
}

// notice handles an event. An answer to it fails if the page has given up its request.
func (c *chromium) notice(m message) {
	var event struct {
		RequestID string
		Request   struct{ URL string }
		Entry     struct{ Source, Level, Text string }
	}
	_ = json.Unmarshal(m.Params, &event) // other events have other fields
	switch m.Method {
	case "Fetch.requestPaused":
		c.requests = append(c.requests, event.Request.URL)
		go c.call("Fetch.continueRequest", object{"requestId": event.RequestID}, nil)
	case "Fetch.authRequired":
		answer := object{"response": "CancelAuth"}
		if password, ok := c.user.Password(); ok {
			answer = object{"response": "ProvideCredentials", "username": c.user.Username(), "password": password}
		}
		c.user = nil
		c.prompts++
		go c.call("Fetch.continueWithAuth", object{"requestId": event.RequestID, "authChallengeResponse": answer}, nil)
	case "Runtime.exceptionThrown":
		c.complaints = append(c.complaints, string(m.Params))
	case "Log.entryAdded":
		if strings.Contains(event.Entry.Text, networkChanged) {
			c.numAborted.Add(1)
		}
		if event.Entry.Level == "error" && event.Entry.Source != "network" {
			c.complaints = append(c.complaints, string(m.Params))
		}
	}
}

// call sends a command and decodes its result, unless that is nil.
func (c *chromium) call(method string, params object, result any) error {
	answer := make(chan message, 1)
	c.mu.Lock()
	c.lastID++
	m := message{ID: c.lastID, Session: c.session, Method: method}
	c.waiting[m.ID] = answer
	c.mu.Unlock()
	if params != nil {
		m.Params, _ = json.Marshal(params) // only strings, numbers and maps
	}
	text, _ := json.Marshal(m)
	if _, err := c.out.Write(append(text, 0)); err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	select {
	case m = <-answer:
	case <-time.After(waitTimeout):
		return fmt.Errorf("%s: the browser does not answer", method)
	}
	switch {
	case m.Error != nil:
		return fmt.Errorf("%s: %s", method, m.Error)
	case result == nil:
		return nil
	}
	return json.Unmarshal(m.Result, result)
}

func (c *chromium) do(t testing.TB, method string, params object) {
	t.Helper()
	check(t, c.call(method, params, nil))
}

// open goes to an address, and waits until the page is loaded. Chromium aborts all requests when the machine gets or
// loses a network interface, as other tests make it do. A page that has lost a script that way is loaded again.
func (c *chromium) open(t testing.TB, address string) {
	t.Helper()
	check(t, harness.Poll(waitTimeout, func() error {
		abortedBefore := c.numAborted.Load()

		var result struct{ ErrorText string }
		check(t, c.call("Page.navigate", object{"url": address}, &result))
		if result.ErrorText == networkChanged {
			return errors.New(networkChanged)
		}
		if result.ErrorText != "" {
			t.Fatalf("open %s: %s", address, result.ErrorText)
		}

		c.waitFor(t, "document.readyState", "complete")
		if c.numAborted.Load() > abortedBefore {
			return errors.New(networkChanged)
		}
		return nil
	}))
}

func (c *chromium) resize(t testing.TB, width, height int) {
	t.Helper()
	c.do(t, "Emulation.setDeviceMetricsOverride",
		object{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false})
}

// evaluate returns the value of an expression as a string.
func (c *chromium) evaluate(expression string) (string, error) {
	var r struct {
		Result           struct{ Value, Description string }
		ExceptionDetails json.RawMessage
	}
	err := c.call("Runtime.evaluate", object{"expression": "String(" + expression + ")"}, &r)
	if err == nil && r.ExceptionDetails != nil {
		err = fmt.Errorf("%s: %s", expression, r.Result.Description)
	}
	return r.Result.Value, err
}

// run evaluates an expression for its effect.
func (c *chromium) run(t testing.TB, expression string) {
	t.Helper()
	_, err := c.evaluate(expression)
	check(t, err)
}

// wait waits until the value of an expression satisfies a condition.
func (c *chromium) wait(t testing.TB, expression, want string, ok func(string) bool) {
	t.Helper()
	err := harness.Poll(waitTimeout, func() error {
		got, err := c.evaluate(expression)
		if err == nil && !ok(got) {
			err = fmt.Errorf("it is %q", got)
		}
		return err
	})
	if err != nil {
		page, _ := c.evaluate("document.body.innerText")
		t.Fatalf("the page reads:\n%s\nwant that %s %s: %v", page, expression, want, err)
	}
}

// waitFor waits until an expression has a value.
func (c *chromium) waitFor(t testing.TB, expression, want string) {
	t.Helper()
	c.wait(t, expression, "is "+want, func(got string) bool { return got == want })
}

// waitText waits until an element is visible and shows some texts.
func (c *chromium) waitText(t testing.TB, selector string, texts ...string) {
	t.Helper()
	visible := fmt.Sprintf("(e => e?.checkVisibility() ? e.innerText : '')(document.querySelector(%q))", selector)
	c.wait(t, visible, fmt.Sprintf("has %q", texts), func(got string) bool {
		for _, text := range texts {
			if !strings.Contains(got, text) {
				return false
			}
		}
		return true
	})
}

// keyCodes has the keys that do more than insert a character.
var keyCodes = map[string]int{"Tab": 9, "Enter": 13, "Escape": 27}

// press presses keys, each a character or one of keyCodes.
func (c *chromium) press(t testing.TB, keys ...string) {
	t.Helper()
	for _, key := range keys {
		event := object{"type": "keyDown", "key": key, "windowsVirtualKeyCode": keyCodes[key]}
		if key == "Enter" {
			event["text"] = "\r"
		} else if keyCodes[key] == 0 {
			event["text"] = key
		}
		c.do(t, "Input.dispatchKeyEvent", event)
		c.do(t, "Input.dispatchKeyEvent", object{"type": "keyUp", "key": key, "windowsVirtualKeyCode": keyCodes[key]})
	}
}
