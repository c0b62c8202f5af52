// Package page has the web page of a node. Its files are served as they are, without a build step.
// They use relative addresses only, so a proxy may put them below any path.
//
//	index.html style.css  the frame and its look
//	main.js        the verdict, also in the title and the icon; tells the other parts to refresh
//	cluster.js     checks and controllers
//	brokers.js     the list of brokers, and one broker in a drawer
//	balance.js     the balancer's goals, and what each broker holds
//	policies.js    the policies that are in force
//	partitions.js  partitions in trouble
//	topics.js      the list of topics, and one topic in a dialog
//	guarantee.js   the durability guarantee of topics
//	sizes.js       the sizes of topics and brokers, and their age
//	configs.js     effective configs and their sources
//	brokerinfo.js  loads both for an open drawer
//	disks.js       the log directories of the broker in an open drawer
//	access.js      ACLs, quotas and users
//	history.js     the live history
//	api.js         requests, polling and the stream of events
//	address.js     the state in the page's address
//	drawer.js      a dialog at the side, which the address opens
//	dom.js         builds elements from text, and updates them in place
//	parts.js       numbers, times, badges, tables and paging
package page

import (
	"embed"
	"path"
)

// Policy is the page's Content-Security-Policy. It allows no inline code, no other host, and no
// assignment of markup by a script. Icons are data URLs, because they must change when the node
// is down.
const Policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; " +
	"trusted-types 'none'"

// Index is the name of the page itself.
const Index = "index.html"

// files has the folder of that name, which is compiled into the program.
//
//go:embed files
var files embed.FS

// mediaTypes has the media type for each file extension. It replaces package mime, whose answers depend on the machine.
var mediaTypes = map[string]string{".html": "text/html", ".css": "text/css", ".js": "text/javascript"}

// File returns a file of the page with its Content-Type. ok is false if the page has no file of that name.
func File(name string) (text []byte, contentType string, ok bool) {
	text, err := files.ReadFile("files/" + name)
	contentType = mediaTypes[path.Ext(name)] + "; charset=utf-8"
	return text, contentType, err == nil
}
