package resources

// This file reads the pages of a list. A request needs the cursor from the page before, but not its entries. So the command
// decodes one page while the controller builds the next.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strconv"

	jsonv2 "github.com/go-json-experiment/json" // Go 1.27's encoding/json/v2, which can decode a part of a text in one pass.
	"github.com/go-json-experiment/json/jsontext"
	jsonv1 "github.com/go-json-experiment/json/v1"
	"golang.org/x/sync/errgroup"

	"yakt/cmd/internal/connect/client"
)

// pageSize is the largest page that the HTTP API returns.
const pageSize = 1000

// onePass has the rules of encoding/json, without its check of the syntax before it decodes a value.
var onePass = jsonv2.JoinOptions(jsonv1.DefaultOptionsV1(), jsonv1.ReportErrorsWithLegacySemantics(false))

// readList reads all pages of a list, whose entries are in the field name. filter may be nil.
func readList[Fields any](ctx context.Context, cluster *client.Client, path, name string, filter url.Values) (list[Fields], error) {
	parameters := url.Values{"limit": {strconv.Itoa(pageSize)}}
	maps.Copy(parameters, filter)

	var pages []*page[Fields]
	var decoding errgroup.Group
	for {
		p := new(page[Fields])
		if err := read(ctx, cluster, withQuery(path, parameters), p); err != nil {
			return list[Fields]{}, err
		}
		pages = append(pages, p)
		decoding.Go(func() error { return p.decode(name) })
		if p.next == "" {
			break
		}
		parameters.Set("after", p.next)
	}
	if err := decoding.Wait(); err != nil {
		return list[Fields]{}, fmt.Errorf("the response to GET %s is not a list of %s: %w", path, name, err)
	}

	all := list[Fields]{name: name, entries: []object[Fields]{}, servers: cluster.Servers}
	all.entries = slices.Grow(all.entries, len(pages)*len(pages[0].entries))
	for _, p := range pages {
		all.entries = append(all.entries, p.entries...)
		all.pageFields = append(all.pageFields, p.otherFields)
	}
	return all, nil
}

// page is one response with a part of a list.
type page[Fields any] struct {
	text []byte
	// next is the cursor for the next page. It is empty on the last one.
	next string

	// decode sets the fields below.
	entries     []object[Fields]
	otherFields map[string]json.RawMessage
}

// ReadFrom implements io.ReaderFrom. It decodes only the cursor, which the controller sends before the entries.
func (p *page[Fields]) ReadFrom(body io.Reader) (size int64, err error) {
	p.text, err = io.ReadAll(body)
	if err != nil {
		return int64(len(p.text)), err
	}

	err = p.eachField(func(name string, value *jsontext.Decoder) (done bool, _ error) {
		if name == "next" {
			return true, jsonv2.UnmarshalDecode(value, &p.next)
		}
		return false, value.SkipValue()
	})
	return int64(len(p.text)), err
}

// decode decodes the whole page, whose entries are in the field listName.
func (p *page[Fields]) decode(listName string) error {
	p.otherFields = map[string]json.RawMessage{}
	err := p.eachField(func(name string, value *jsontext.Decoder) (done bool, _ error) {
		if name == listName {
			return false, p.decodeEntries(value)
		}
		text, err := value.ReadValue()
		p.otherFields[name] = bytes.Clone(text)
		return false, err
	})

	switch {
	case err != nil:
		return err
	case p.entries == nil:
		return errors.New("it lacks that field")
	case p.otherFields["next"] == nil:
		return errors.New("it lacks the field next, so it may be incomplete")
	}
	return nil
}

// decodeEntries decodes an array. The original of each entry is a part of the page's text.
func (p *page[Fields]) decodeEntries(array *jsontext.Decoder) error {
	if err := expect(array, jsontext.BeginArray); err != nil {
		return err
	}

	p.entries = make([]object[Fields], 0, pageSize)
	for array.PeekKind() != jsontext.EndArray.Kind() {
		p.entries = append(p.entries, object[Fields]{})
		entry := &p.entries[len(p.entries)-1]

		endOfPrevious := array.InputOffset()
		if err := jsonv2.UnmarshalDecode(array, &entry.fields); err != nil {
			return err
		}
		entry.original = bytes.TrimLeft(p.text[endOfPrevious:array.InputOffset()], ", \t\r\n")
	}
	return expect(array, jsontext.EndArray)
}

// eachField calls visit for the fields of the page, until it is done or fails. visit must read the field's value.
func (p *page[Fields]) eachField(visit func(name string, value *jsontext.Decoder) (done bool, _ error)) error {
	decoder := jsontext.NewDecoder(bytes.NewBuffer(p.text), onePass) // It reads a bytes.Buffer without a copy.
	if err := expect(decoder, jsontext.BeginObject); err != nil {
		return err
	}

	for decoder.PeekKind() != jsontext.EndObject.Kind() {
		name, err := decoder.ReadToken()
		if err != nil {
			return err
		}
		if done, err := visit(name.String(), decoder); done || err != nil {
			return err
		}
	}
	return nil
}

// expect reads a token, and fails if it is of another kind than want.
func expect(decoder *jsontext.Decoder, want jsontext.Token) error {
	token, err := decoder.ReadToken()
	if err == nil && token.Kind() != want.Kind() {
		return fmt.Errorf("expected %v in the JSON, but found %v", want.Kind(), token.Kind())
	}
	return err
}
