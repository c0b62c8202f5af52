package httpapi

// This file has the paging and the search of the lists below /v1. Each list is sorted by what identifies its entries,
// such as a name, and its cursor is that of the last entry of a page. So changes between two pages neither repeat nor
// hide the other entries, and any node accepts the cursor.

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"yakt/httpapi/internal/rest"
)

const (
	// defaultPageSize is the number of entries in a page if the request has no limit.
	defaultPageSize = 100
	// maxPageSize is the most entries in a page. A higher limit counts as this one.
	maxPageSize = 1000
)

// pageParameters describes the parameters of a list. searched is a sentence that says what a search looks at.
func pageParameters(searched string, cursor rest.Schema) []param {
	return []param{{
		name:        "search",
		description: searched + " Case does not matter.",
		schema:      rest.StringSchema(),
	}, {
		name:        "after",
		description: "Where the page begins: the field `next` of the previous page.",
		schema:      cursor,
	}, {
		name: "limit",
		description: "The size of a page. The default is " + strconv.Itoa(defaultPageSize) +
			", and no page has more than " + strconv.Itoa(maxPageSize) + ".",
		schema: rest.IntegerFrom(1),
	}}
}

// pageRequest says which page of a list a client wants.
type pageRequest struct {
	// search is the text to look for, in lower case. If it is empty, all entries match.
	search string
	// after is the cursor: the page begins after this name or id. It is empty for the first page.
	after string
	// limit is the most entries that the page may have.
	limit int
}

// parsePage reads the parameters that pageParameters describes.
func parsePage(r *http.Request) (pageRequest, *rest.Problem) {
	query := r.URL.Query()
	asked := pageRequest{
		search: strings.ToLower(strings.TrimSpace(query.Get("search"))),
		after:  query.Get("after"),
		limit:  defaultPageSize,
	}
	if !query.Has("limit") {
		return asked, nil
	}

	text := query.Get("limit")
	limit, ok := parseDigits(text)
	if !ok || limit == 0 {
		return asked, rest.BadRequest("The parameter limit must be an integer of 1 or more, not %s.", rest.Quoted(text))
	}
	asked.limit = int(min(limit, maxPageSize))
	return asked, nil
}

// parseDigits parses a number that has only digits, and no sign. A number that is too large becomes the largest one.
func parseDigits(text string) (n int64, ok bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	isNumber := err == nil || errors.Is(err, strconv.ErrRange)
	onlyDigits := strings.Trim(text, "0123456789") == ""
	return n, isNumber && onlyDigits
}

// matches reports whether a text contains what the client searches for, in any case.
func (p pageRequest) matches(text string) bool {
	return p.search == "" || strings.Contains(strings.ToLower(text), p.search)
}

// cutPage shortens a list to one page, and returns the cursor for the next page, or nil if this is the last one. It
// learns of a next page from the list, which must then have at least one entry more than the limit.
func cutPage[T any](list []T, asked pageRequest, cursorOf func(T) string) (page []T, next *string) {
	if len(list) <= asked.limit {
		return orEmpty(list), nil
	}

	page = list[:asked.limit]
	cursor := cursorOf(page[len(page)-1])
	return page, &cursor
}
