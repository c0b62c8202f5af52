package browser

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

var screenshots = flag.String("screenshots", "", "write PNGs of the views whose layout is checked into this directory")

// checkLayout scrolls to an element, and checks that nothing is cut off at the widths of a phone and a desktop.
// name begins the names of the screenshots.
func (c *chromium) checkLayout(t testing.TB, name, selector string) {
	t.Helper()
	const cutOff = "[document.documentElement, ...document.querySelectorAll('nav, .heading, .table, td, dialog, .event, .facts')]" +
		".filter(e => e.scrollWidth > e.clientWidth).map(e => e.innerText.slice(0, 50))"
	for _, width := range []int{390, 1280} {
		c.resize(t, width, 900)
		c.run(t, fmt.Sprintf("document.querySelector(%q).scrollIntoView()", selector))
		if *screenshots != "" {
			c.photograph(t, filepath.Join(*screenshots, fmt.Sprintf("%s-%d", name, width)))
		}
		c.waitFor(t, cutOff, "")
	}
}

// photograph writes a PNG for each theme.
func (c *chromium) photograph(t testing.TB, prefix string) {
	t.Helper()
	for _, theme := range []string{"dark", "light"} {
		c.do(t, "Emulation.setEmulatedMedia", object{"features": []object{{"name": "prefers-color-scheme", "value": theme}}})
		var png struct{ Data []byte }
		check(t, c.call("Page.captureScreenshot", nil, &png))
		check(t, os.WriteFile(prefix+"-"+theme+".png", png.Data, 0o644))
	}
}

// click waits for the link, button or summary with a text inside an element, and clicks it.
func (c *chromium) click(t testing.TB, selector, text string) {
	t.Helper()
	const script = "(e => (e?.click(), !!e))([...document.querySelectorAll(%q)].find(e => e.innerText.includes(%q)))"
	c.waitFor(t, fmt.Sprintf(script, selector+" :is(a, button, summary)", text), "true")
}

// tap sends a click to the middle of an element. Unlike click, it hits whatever covers that element.
func (c *chromium) tap(t testing.TB, selector string) {
	t.Helper()
	const middle = "(r => [r.x + r.width / 2, r.y + r.height / 2].join(' '))(document.querySelector(%q).getBoundingClientRect())"
	position, err := c.evaluate(fmt.Sprintf(middle, selector))
	check(t, err)
	var x, y float64
	_, err = fmt.Sscan(position, &x, &y)
	check(t, err)
	for _, kind := range []string{"mousePressed", "mouseReleased"} {
		c.do(t, "Input.dispatchMouseEvent", object{"type": kind, "x": x, "y": y, "button": "left", "clickCount": 1})
	}
}

// waitRows waits until the tables inside an element have the rows with some keys, which commas separate.
func (c *chromium) waitRows(t testing.TB, selector, keys string) {
	t.Helper()
	c.waitFor(t, fmt.Sprintf("[...document.querySelectorAll(%q)].map(e => e.dataset.key)", selector+" tbody tr"), keys)
}
