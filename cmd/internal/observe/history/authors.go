package history

// This file decodes who has sent the records of a batch. The active controller records that beside the batch, in the
// raft entry, as a JSON list in the order of the records. The type author has the fields that the
// history reads. One more field, "begin", has the offset at which a transaction begins.

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
)

const (
	// maxClientID limits the bytes that a client can add to each of its events by choosing a long client id.
	maxClientID = 256
	// maxCachedAuthors limits the entries of an authorCache.
	maxCachedAuthors = 1024
	// maxCachedBytes limits one entry. A longer author describes logs, and does not occur again.
	maxCachedBytes = 1024
)

// author is the sender of some consecutive records. Batches from Apache's controllers or from a backup have no authors.
type author struct {
	// Records is the number of these records.
	Records int `json:"n"`
	// API names the request, or the controller's own task, that has written them.
	API string `json:"api"`
	// Principal, ClientID and Host identify the caller. They are empty for the controller's own tasks.
	Principal string `json:"principal"`
	ClientID  string `json:"client"`
	Host      string `json:"host"`
	// Via names the principal and the address of a forwarder that has not proved to be a controller, such as a broker.
	Via string `json:"via"`
	// More says that the records are a step of a larger operation, and that another step follows.
	More bool `json:"more"`
	// Earlier is set in the last step of such an operation. It counts the partitions that the other steps have changed,
	// those that got a new leader, and those that were left without one.
	Earlier [3]int `json:"earlier"`
	// Unclean says that the records register a broker after an unclean shutdown.
	Unclean bool `json:"unclean"`
	// Logs describes the logs on which elections rest, by the index of their records among those of this author.
	Logs map[int]string `json:"logs"`
	// Compared has a character for each of the first records: y if its election has compared all logs, and n if not.
	// A record that is no unclean election has a hyphen.
	Compared string `json:"compared"`
}

// comparedAllLogs reports whether the unclean election in one of the author's records has compared the logs of all replicas.
// Only two operations ever compare any, and earlier releases have not noted their results.
func (a *author) comparedAllLogs(record int) (all, known bool) {
	if record < len(a.Compared) {
		return a.Compared[record] == 'y', true
	}
	mayCompare := a.API == "UncleanRecovery" || a.API == "ElectLeaders" || a.API == ""
	return false, !mayCompare
}

// authorCache has decoded authors by their JSON. Under load the same few send most requests, and
// decoding each again would be a third of the history's work.
type authorCache map[string][]author

// of returns the authors of a batch or a transaction that has n records. Their records add up to n. If the list
// is missing or does not fit the records, it returns one anonymous author, so that nobody is blamed for another's change.
func (cache authorCache) of(list []byte, n int, transaction bool) []author {
	anonymous := func() []author { return []author{{Records: n}} }

	authors := cache.decode(list)
	if len(authors) == 0 {
		return anonymous()
	}

	// A transaction has one author, but the list covers only the first of its batches.
	if transaction {
		authors = authors[:1]
		authors[0].Records = n
	}

	total := 0
	for i := range authors {
		by := &authors[i]
		if by.Records < 0 {
			return anonymous()
		}
		total += by.Records

		if len(by.ClientID) > maxClientID {
			by.ClientID = strings.ToValidUTF8(by.ClientID[:maxClientID], "") + "…"
		}
	}
	if total != n {
		return anonymous()
	}
	return authors
}

// authorBoundary is where one author of a list ends and the next begins. It cannot occur within a JSON string,
// because its quotes are not escaped.
var authorBoundary = []byte(`},{"n":`)

// decode returns the authors in a JSON list, or none if it is invalid. The caller may change them.
func (cache authorCache) decode(list []byte) []author {
	rest, opens := bytes.CutPrefix(list, []byte("["))
	rest, closes := bytes.CutSuffix(rest, []byte("]"))
	if !opens || !closes {
		return nil
	}

	authors := make([]author, 0, bytes.Count(rest, authorBoundary)+1)
	for len(rest) > 0 {
		var piece []byte
		piece, rest = cutAtBoundary(rest)

		decoded, ok := cache.decodePiece(piece)
		if !ok {
			return nil
		}
		authors = append(authors, decoded...)
	}
	return authors
}

// cutAtBoundary splits the elements of a list at the first authorBoundary, and drops the comma between the two parts.
func cutAtBoundary(elements []byte) (piece, rest []byte) {
	i := bytes.Index(elements, authorBoundary)
	if i < 0 {
		return elements, nil
	}
	return elements[:i+len("}")], elements[i+len("},"):]
}

// decodePiece decodes what lies between two boundaries. That is one author, unless the list is laid out in another way.
func (cache authorCache) decodePiece(piece []byte) (authors []author, ok bool) {
	if cached, ok := cache[string(piece)]; ok {
		return cached, true
	}

	var decoded []author
	list := slices.Concat([]byte("["), piece, []byte("]"))
	if err := json.Unmarshal(list, &decoded); err != nil {
		return nil, false
	}
	if len(cache) < maxCachedAuthors && len(piece) <= maxCachedBytes {
		cache[string(piece)] = decoded
	}
	return decoded, true
}
