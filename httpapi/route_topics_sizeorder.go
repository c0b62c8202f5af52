package httpapi

// This file pages through the topics by size. Sizes change all the time, so pages that each used the latest ones would repeat
// and skip topics. All pages of a list therefore use the *ranking* of its first page, which the cursor names. A server that
// does not have that ranking refuses the cursor.

import (
	"crypto/rand"
	"fmt"
	"iter"
	"math"
	"net/http"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

const (
	// maxRankings limits the rankings that a server keeps. One of 100,000 topics takes about 25 MiB.
	maxRankings = 8
	// rankingLifetime is how long a ranking is kept after its last use.
	rankingLifetime = 10 * time.Minute
	// rankingIDLength is the number of random letters in the id of a ranking.
	rankingIDLength = 10
)

// ranking is the order of the topics by the sizes of one time. Any goroutine may use it.
type ranking struct {
	id         string
	sizes      *shownSizes
	descending bool
	// measured returns the topics whose size is known, in the order of their cursors.
	measured func() []rankedTopic
	// expiry removes the ranking from its cache.
	expiry *time.Timer
}

// rankedTopic is a topic of a ranking. It may have been deleted since.
type rankedTopic struct {
	id     records.UUID
	cursor string
}

func newRanking(sizes *shownSizes, descending bool) *ranking {
	r := &ranking{id: rand.Text()[:rankingIDLength], sizes: sizes, descending: descending}
	r.measured = sync.OnceValue(func() []rankedTopic {
		ranked := make([]rankedTopic, 0, len(sizes.Topics))
		for id, topic := range sizes.Topics {
			if r.isMeasured(id) {
				ranked = append(ranked, rankedTopic{id: id, cursor: r.cursorOf(id, topic.Name)})
			}
		}
		slices.SortFunc(ranked, func(a, b rankedTopic) int { return strings.Compare(a.cursor, b.cursor) })
		return ranked
	})
	return r
}

func (r *ranking) isMeasured(id records.UUID) bool {
	topic, existed := r.sizes.Topics[id]
	return existed && topic.Total.OneCopy != report.UnknownBytes
}

// cursorOf returns the text by which a topic sorts. It does not depend on later changes of the topic. Unknown sizes come last
// in both directions.
func (r *ranking) cursorOf(id records.UUID, name string) string {
	if !r.isMeasured(id) {
		return r.unmeasuredPrefix() + name
	}
	rank := r.sizes.Topics[id].Total.OneCopy
	if r.descending {
		rank = math.MaxInt64 - rank
	}
	return fmt.Sprintf("%s.%019d.%s", r.id, rank, name)
}

// unmeasuredPrefix begins the cursor of each topic of unknown size. Its letters sort after all digits.
func (r *ranking) unmeasuredPrefix() string { return r.id + ".unknown." }

// topicsAfter returns the topics of an image that follow a cursor, in order.
func (r *ranking) topicsAfter(img *image.Image, after string) iter.Seq[placedTopic] {
	return func(yield func(placedTopic) bool) {
		measured := r.measured()
		first := sort.Search(len(measured), func(i int) bool { return measured[i].cursor > after })
		for _, ranked := range measured[first:] {
			t, exists := img.Topic(ranked.id)
			if exists && !yield(placedTopic{Topic: t, cursor: ranked.cursor}) {
				return
			}
		}

		afterName, isAmongUnmeasured := strings.CutPrefix(after, r.unmeasuredPrefix())
		if !isAmongUnmeasured {
			afterName = ""
		}
		for t := range topicsAfterName(img, afterName) {
			if !r.isMeasured(t.ID) && !yield(placedTopic{Topic: t, cursor: r.cursorOf(t.ID, t.Name)}) {
				return
			}
		}
	}
}

// rankingCache has the rankings through which clients may be paging. Any goroutine may use it.
type rankingCache struct {
	mu sync.Mutex
	// recent has the rankings, the most recently used one last.
	recent []*ranking
}

// rankingFor returns the ranking for a page: that of its cursor, or one of recent sizes for the first page.
func (s *Server) rankingFor(r *http.Request, after string, descending bool) (*ranking, *rest.Problem) {
	if after == "" {
		return s.rankings.of(s.askSizes(r, nil), descending), nil
	}

	id, _, _ := strings.Cut(after, ".")
	if found := s.rankings.named(id, descending); found != nil {
		return found, nil
	}
	return nil, rest.NewProblem(http.StatusConflict, "This node does not have the sizes by which the earlier pages were sorted, "+
		"so this page could repeat or skip topics. Start again without the parameter after.")
}

// named returns the ranking with an id and a direction, or nil.
func (c *rankingCache) named(id string, descending bool) *ranking {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.use(func(r *ranking) bool { return r.id == id && r.descending == descending })
}

// of returns the ranking of some sizes. If it is new and the cache is full, it replaces the least recently used one.
func (c *rankingCache) of(sizes *shownSizes, descending bool) *ranking {
	c.mu.Lock()
	defer c.mu.Unlock()

	// While no broker can be asked, each request has its own empty sizes. They must not push out each other's ranking.
	hasSameSizes := func(r *ranking) bool {
		return r.sizes.Sizes == sizes.Sizes || (r.sizes.CollectedAt.IsZero() && sizes.CollectedAt.IsZero())
	}
	if found := c.use(func(r *ranking) bool { return hasSameSizes(r) && r.descending == descending }); found != nil {
		return found
	}

	if len(c.recent) == maxRankings {
		c.recent[0].expiry.Stop()
		c.recent = slices.Delete(c.recent, 0, 1)
	}
	added := newRanking(sizes, descending)
	added.expiry = time.AfterFunc(rankingLifetime, func() { c.remove(added) })
	c.recent = append(c.recent, added)
	return added
}

// use returns a ranking that meets a condition, or nil, and marks it as the most recently used one. The caller holds mu.
func (c *rankingCache) use(condition func(*ranking) bool) *ranking {
	i := slices.IndexFunc(c.recent, condition)
	if i < 0 {
		return nil
	}
	found := c.recent[i]
	found.expiry.Reset(rankingLifetime)
	c.recent = append(slices.Delete(c.recent, i, i+1), found)
	return found
}

func (c *rankingCache) remove(expired *ranking) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent = slices.DeleteFunc(c.recent, func(r *ranking) bool { return r == expired })
}
