package history

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
)

// author is the sender of some records, as the active controller has noted it. docs/formats.md
// describes the fields. Batches from Apache's controllers or from a backup have no authors.
type author struct {
	Records   int    `json:"n"`
	API       string `json:"api"`
	Principal string `json:"principal"`
	ClientID  string `json:"client"`
	Host      string `json:"host"`
	Via       string `json:"via"`
	More      bool   `json:"more"`
	Earlier   [3]int `json:"earlier"`
	Unclean   bool   `json:"unclean"`
}

// maxClientID limits what a client can add to each of its events.
const maxClientID = 256

// authorCache has decoded authors by their text. Under load the same few send most requests, and
// decoding each again would be a third of the history's work.
type authorCache map[string][]author

const maxCachedAuthors = 1024

// nextAuthor cannot occur within a JSON string, because its quotes are not escaped.
var nextAuthor = []byte(`},{"n":`)

// decode returns the authors in a JSON list, or none if it is invalid.
func (known authorCache) decode(list []byte) (all []author) {
	all = make([]author, 0, bytes.Count(list, nextAuthor)+1)
	rest, opens := bytes.CutPrefix(list, []byte("["))
	rest, closes := bytes.CutSuffix(rest, []byte("]"))
	for opens && closes && len(rest) > 0 {
		text := rest
		if i := bytes.Index(rest, nextAuthor); i >= 0 {
			text, rest = rest[:i+len("}")], rest[i+len("},"):]
		} else {
			rest = nil
		}
		by, ok := known[string(text)]
		if !ok {
			var decoded []author
			if json.Unmarshal(slices.Concat([]byte("["), text, []byte("]")), &decoded) != nil {
				return nil
			}
			if by = decoded; len(known) < maxCachedAuthors {
				known[string(text)] = by
			}
		}
		all = append(all, by...)
	}
	return all
}

// of returns authors whose records add up to n.
func (known authorCache) of(text []byte, n int, transaction bool) []author {
	all := known.decode(text)
	if len(all) == 0 {
		return []author{{Records: n}}
	}
	if transaction {
		all = all[:1]
		all[0].Records = n
	}
	left := n
	for i := range all {
		by := &all[i]
		if left -= by.Records; by.Records < 0 {
			return []author{{Records: n}}
		}
		if len(by.ClientID) > maxClientID {
			by.ClientID = strings.ToValidUTF8(by.ClientID[:maxClientID], "") + "…"
		}
	}
	if left != 0 {
		return []author{{Records: n}}
	}
	return all
}
