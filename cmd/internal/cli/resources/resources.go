// Package resources has the everyday commands for topics and brokers. They are thin clients of the routes /v1/topics and
// /v1/brokers: the controller makes all checks, and --json prints its objects unchanged.
package resources

// This file has what those commands share: reading objects and lists, and printing tables.

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"text/tabwriter"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
)

// pageSize is the largest page that the HTTP API returns.
const pageSize = 1000

// object is a JSON object from the controller. It keeps the original for --json, which therefore also has the fields that
// no table shows.
type object[Fields any] struct {
	fields   Fields
	original json.RawMessage
}

// UnmarshalJSON implements json.Unmarshaler.
func (o *object[Fields]) UnmarshalJSON(text []byte) error {
	o.original = append(json.RawMessage{}, text...)
	return json.Unmarshal(text, &o.fields)
}

// MarshalJSON implements json.Marshaler.
func (o object[Fields]) MarshalJSON() ([]byte, error) { return o.original, nil }

// page is one page of either list.
type page struct {
	Topics  []object[topic]  `json:"topics"`
	Brokers []object[broker] `json:"brokers"`
	Next    string           `json:"next"`
	// servers are the addresses that were asked.
	servers []string
}

// readPages returns all pages of a list as one, whose slices are not nil. search may be empty.
func readPages(ctx context.Context, flags client.Flags, path, search string) (page, error) {
	cluster, err := flags.ReadOnly().HTTPClient()
	if err != nil {
		return page{}, err
	}

	all := page{Topics: []object[topic]{}, Brokers: []object[broker]{}, servers: cluster.Servers}
	parameters := url.Values{"limit": {strconv.Itoa(pageSize)}, "search": {search}}
	for {
		var one page
		if err := cluster.Change(ctx, "GET", path+"?"+parameters.Encode(), nil, &one); err != nil {
			return page{}, err
		}
		all.Topics = append(all.Topics, one.Topics...)
		all.Brokers = append(all.Brokers, one.Brokers...)
		if one.Next == "" {
			return all, nil
		}
		parameters.Set("after", one.Next)
	}
}

// printEmpty prints a list without entries. It names the servers, because a forgotten --server also gives an empty list.
func printEmpty(w io.Writer, entries string, servers []string) {
	cli.Line(w, "Found no %s at %s.", entries, cli.List(servers))
}

// newTable returns a writer that aligns cells which are separated by tabs. The caller flushes it.
func newTable(w io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(w, 0, 0, 2, ' ', 0) }

// orDash returns the text of a cell, which must not be empty if a script is to count the columns.
func orDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// joinIDs returns the cell for a list of broker ids.
func joinIDs(ids []int32) string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = fmt.Sprint(id)
	}
	return orDash(strings.Join(texts, ","))
}
