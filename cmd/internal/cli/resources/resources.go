// Package resources has the everyday commands for topics, brokers, ACLs, quotas and the like. They are thin clients of the
// routes below /v1: the controller makes all checks, and --json prints its objects unchanged.
//
// This file and pages.go have what the commands share for reading, and change.go what they share for changing. Each resource has a
// file of its own.
package resources

// This file reads objects, and prints lists as tables.

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"strings"

	fastjson "github.com/go-json-experiment/json/v1" // Go 1.27's encoding/json, which decodes a long list twice as fast.

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
)

// These are the HTTP statuses of a refusal, and of a missing permission.
const badRequest, forbidden = 400, 403

// anyValues converts a map for a field of a request that accepts values of several types.
func anyValues[V any](values map[string]V) map[string]any {
	converted := map[string]any{}
	for key, value := range values {
		converted[key] = value
	}
	return converted
}

// object is a JSON object from the controller. It keeps the original for --json, which therefore also has the fields that
// no table shows.
type object[Fields any] struct {
	fields   Fields
	original json.RawMessage
}

// UnmarshalJSON implements json.Unmarshaler.
func (o *object[Fields]) UnmarshalJSON(text []byte) error {
	o.original = append(json.RawMessage{}, text...)
	return fastjson.Unmarshal(text, &o.fields)
}

// MarshalJSON implements json.Marshaler.
func (o object[Fields]) MarshalJSON() ([]byte, error) { return o.original, nil }

// list has the entries of all pages of a list. Its JSON is an object with one field, such as {"topics": [...]}.
type list[Fields any] struct {
	// name is the field of a page that contains the entries.
	name    string
	entries []object[Fields]
	// pageFields has the fields of each page, except for its entries.
	pageFields []map[string]json.RawMessage
	// servers are the addresses that were asked.
	servers []string
}

// fields returns the decoded entries.
func (l list[Fields]) fields() []Fields {
	all := make([]Fields, len(l.entries))
	for i, entry := range l.entries {
		all[i] = entry.fields
	}
	return all
}

// MarshalJSON implements json.Marshaler.
func (l list[Fields]) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{l.name: l.entries})
}

// printTable prints a header, whose cells are separated by tabs, and a row for each entry. noun names the entries of an
// empty list. That message also names the servers, because a forgotten --server gives an empty list too.
func (l list[Fields]) printTable(w io.Writer, noun, header string, cells func(Fields) []any) {
	if len(l.entries) == 0 {
		cli.Line(w, "Found no %s at %s.", noun, cli.List(l.servers))
		return
	}

	table := newTable(w)
	fmt.Fprintln(table, header)
	var line []byte
	for _, entry := range l.entries {
		line = cli.AppendRow(line[:0], cells(entry.fields))
		table.Write(line)
	}
	table.Flush()
}

// read decodes the response to a GET. It tries each server, and waits for one that is ready.
func read(ctx context.Context, cluster *client.Client, path string, response any) error {
	return cluster.Change(ctx, "GET", path, nil, response)
}

// withQuery returns a path with its parameters, which may be nil.
func withQuery(path string, parameters url.Values) string {
	if len(parameters) == 0 {
		return path
	}
	return path + "?" + parameters.Encode()
}

// All commands print their tables alike.
var newTable, printRow = cli.NewTable, cli.PrintRow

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
