package httpapi

// This file pages through ACLs and quotas, of which a cluster can have 100,000. Their entries have no name or id, and the
// image keeps them in another order than the routes show. If each page sorted the list, reading all of it would take
// quadratic time. So the server caches the sorted list, and uses it until one of its entries changes.

import (
	"crypto/sha256"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"sort"
	"strings"
	"sync"
	"weak"

	"yakt/controller/image"
	"yakt/httpapi/api"
)

// listing describes the list that a request asks for. It must follow from the image and the query string alone, because
// all callers share the cache.
type listing[T any] struct {
	image *image.Image
	// candidates yields the entries that may match, in a fixed order. An image never changes an entry, but replaces it,
	// so the same pointers mean the same list.
	candidates func(*image.Image) iter.Seq[*T]
	matches    func(*T) bool
	// fieldsOf returns the texts that together identify an entry, the most significant first.
	fieldsOf func(*T) []string
}

// maxCachedLists is how many queries a listCache remembers. Each takes at most 16 bytes for each entry.
const maxCachedLists = 8

// listCache has the sorted lists of the latest queries. Any goroutine may use it.
type listCache[T any] struct {
	mu sync.Mutex
	// recent has the lists, the most recently used one last.
	recent []cachedList[T]
}

// cachedList is the result of one query. Its slices never change.
type cachedList[T any] struct {
	query string
	// image is the latest one for which the list is known to be right. The cache must not keep old metadata in memory.
	image weak.Pointer[image.Image]
	// candidates has what listing.candidates yields for that image.
	candidates []*T
	// sorted has the candidates that match, in the order of their cursors.
	sorted []*T
}

// page returns the entries of one page, and its position in the list.
func (c *listCache[T]) page(r *http.Request, l listing[T], asked pageRequest) ([]*T, api.Page) {
	query := r.URL.Query()
	query.Del("after")
	query.Del("limit")

	list := c.get(query.Encode())
	if current := weak.Make(l.image); list.image != current {
		// A long list takes a while, so this waits for its share of the processors.
		runInTurn(func() { list.update(l) })
		list.image = current
	}
	c.put(list)

	cursorOf := func(entry *T) string { return cursorOfFields(l.fieldsOf(entry)) }
	first := sort.Search(len(list.sorted), func(i int) bool { return cursorOf(list.sorted[i]) > asked.after })
	entries, next := cutPage(list.sorted[first:], asked, cursorOf)
	return entries, api.Page{Offset: l.image.EndOffset(), Total: len(list.sorted), Next: next}
}

// get returns the cached list of a query, or an empty one.
func (c *listCache[T]) get(query string) cachedList[T] {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, list := range c.recent {
		if list.query == query {
			return list
		}
	}
	return cachedList[T]{query: query}
}

// put caches a list. If the cache is full, it drops the least recently used one.
func (c *listCache[T]) put(list cachedList[T]) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.recent = slices.DeleteFunc(c.recent, func(other cachedList[T]) bool { return other.query == list.query })
	if len(c.recent) == maxCachedLists {
		c.recent = slices.Delete(c.recent, 0, 1)
	}
	c.recent = append(c.recent, list)
}

// update sorts the list again, unless the image has the same candidates. Most new images differ only in other metadata.
func (list *cachedList[T]) update(l listing[T]) {
	if yieldsExactly(l.candidates(l.image), list.candidates) {
		return
	}
	list.candidates = slices.Collect(l.candidates(l.image))
	list.sorted = sortedByCursor(filtered(slices.Values(list.candidates), l.matches), l.fieldsOf)
}

// yieldsExactly reports whether a sequence has the elements of a slice, in the same order.
func yieldsExactly[T comparable](sequence iter.Seq[T], want []T) bool {
	for element := range sequence {
		if len(want) == 0 || want[0] != element {
			return false
		}
		want = want[1:]
	}
	return len(want) == 0
}

// sortedByCursor returns some entries in the order of cursorOfFields.
func sortedByCursor[T any](entries iter.Seq[*T], fieldsOf func(*T) []string) []*T {
	type keyed struct {
		entry     *T
		beginning string
		// cursor is empty until it is needed, because its hash is costly.
		cursor string
	}
	var all []*keyed
	for entry := range entries {
		all = append(all, &keyed{entry: entry, beginning: beginningOf(fieldsOf(entry))})
	}

	cursorOf := func(k *keyed) string {
		if k.cursor == "" {
			k.cursor = cursorOfFields(fieldsOf(k.entry))
		}
		return k.cursor
	}
	slices.SortFunc(all, func(a, b *keyed) int {
		// The rest of the cursors only matters if the beginnings agree as far as the shorter one goes.
		n := min(len(a.beginning), len(b.beginning))
		if order := strings.Compare(a.beginning[:n], b.beginning[:n]); order != 0 {
			return order
		}
		return strings.Compare(cursorOf(a), cursorOf(b))
	})

	sorted := make([]*T, len(all))
	for i, k := range all {
		sorted[i] = k.entry
	}
	return sorted
}

// cursorOfFields returns a cursor that needs no escapes in a URL, and that sorts as the beginning of the fields does.
// Whole fields could exceed maxHeaderBytes, so a hash tells entries with the same beginning apart.
func cursorOfFields(fields []string) string {
	const hashBytes = 8
	hash := sha256.Sum256(fmt.Appendf(nil, "%q", fields))
	return fmt.Sprintf("%x%x", beginningOf(fields), hash[:hashBytes])
}

// beginningOf returns the part of some fields that a cursor contains.
func beginningOf(fields []string) string {
	const beginningBytes = 200
	joined := strings.Join(fields, "\x00") + "\x00"
	return joined[:min(len(joined), beginningBytes)]
}
