package httpapi

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
)

// A list under /v1 is sorted by name or id, and its cursor is the last one of a page. So changes
// between two pages neither repeat nor hide the other entries, and any node accepts the cursor.

const (
	defaultPageSize = 100
	maxPageSize     = 1000
)

// pageJSON is what each page of a list has.
type pageJSON struct {
	Offset int64   `json:"offset" doc:"The page shows the metadata up to this offset."`
	Total  int     `json:"total" doc:"The number of matches on all pages."`
	Next   *string `json:"next" doc:"Pass it as the parameter after for the next page. Null on the last page."`
}

// pageParameters returns the parameters of a list. search says what a search looks at.
func pageParameters(search string, cursor schema) []param {
	return []param{
		{name: "search", description: search + " Case does not matter.", schema: stringSchema()},
		{name: "after", description: "The field next of the previous page.", schema: cursor},
		{name: "limit", schema: integerFrom(1), description: "The size of a page. The default is " +
			strconv.Itoa(defaultPageSize) + ", and no page has more than " + strconv.Itoa(maxPageSize) + "."},
	}
}

// pageRequest has the parameters of a list.
type pageRequest struct {
	search string // in lower case
	after  string
	limit  int
}

func parsePage(r *http.Request) (pageRequest, *problem) {
	query := r.URL.Query()
	p := pageRequest{strings.ToLower(strings.TrimSpace(query.Get("search"))), query.Get("after"), defaultPageSize}
	if query.Has("limit") {
		n, ok := parseDigits(query.Get("limit"))
		if !ok || n == 0 {
			return p, badRequest("The parameter limit must be an integer of 1 or more, not %s.",
				quoted(query.Get("limit")))
		}
		p.limit = int(min(n, maxPageSize))
	}
	return p, nil
}

// parseDigits parses digits. A number that is too large becomes the largest one.
func parseDigits(text string) (n int64, ok bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	return n, strings.Trim(text, "0123456789") == "" && (err == nil || errors.Is(err, strconv.ErrRange))
}

func (p pageRequest) matches(text string) bool {
	return p.search == "" || strings.Contains(strings.ToLower(text), p.search)
}

// cutPage shortens a list to one page. The list needs one more entry if there is another page.
func cutPage[T any](list []T, p pageRequest, cursor func(T) string) (page []T, next *string) {
	if len(list) <= p.limit {
		return orEmpty(list), nil
	}
	return list[:p.limit], new(cursor(list[p.limit-1]))
}
