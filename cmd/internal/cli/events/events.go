// Package events has the command that prints and follows the history of a cluster.
package events

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/escape"
	"yakt/controller/events"
)

// Command is `yakt events`.
type Command struct {
	client.Flags

	Since     string `placeholder:"AGE|TIME" help:"Start at this age or time, such as 90m, 7d or 2026-03-01T12:00."`
	After     string `placeholder:"ID" help:"Start after the event with this id."`
	Topic     string `placeholder:"NAME" help:"Only events of this topic, which may be deleted."`
	Broker    *int32 `placeholder:"ID" help:"Only events that involve this broker."`
	Principal string `placeholder:"User:NAME" help:"Only changes by this principal."`
	Type      string `placeholder:"TYPE,…" help:"Only events of these types, such as topic.deleted or acl."`
	Limit     *int   `short:"n" placeholder:"N" help:"Print the newest N (default: 100), or the first N from a start."`
	Follow    bool   `short:"f" help:"Keep printing new events, from another of the servers if one fails."`
	JSON      bool   `xor:"form" help:"Print each event as one line of JSON."`
	Recreate  bool   `xor:"form" help:"Print the command that creates each deleted topic again, without its records."`

	notes io.Writer // nil: standard error
}

const (
	defaultLimit = 100
	maxPageSize  = 1000
	// idleTimeout ends a stream. A node sends something every ten seconds.
	idleTimeout = 30 * time.Second
)

// Run implements cli.Command. It prints the events as they arrive, and has no result.
func (c *Command) Run(ctx context.Context, stdout io.Writer) (cli.Result, error) {
	filters, err := c.filters()
	if err != nil {
		return nil, err
	}
	to, err := c.OrLocal().Client()
	if err != nil {
		return nil, err
	}
	r := &reader{Command: c, client: to, filters: filters, out: bufio.NewWriter(stdout), after: c.After}
	return nil, r.run(ctx)
}

// filters checks the flags, and returns the parameters of all requests.
func (c *Command) filters() (url.Values, error) {
	filters := url.Values{}
	for name, value := range map[string]string{"topic": c.Topic, "principal": c.Principal, "type": c.Type} {
		if value != "" {
			filters.Set(name, value)
		}
	}
	if c.Recreate && c.Type != "" {
		return nil, errors.New("--recreate shows only deleted topics; remove --type")
	} else if c.Recreate {
		filters.Set("type", string(events.TopicDeleted))
	}
	if c.Broker != nil {
		filters.Set("broker", strconv.Itoa(int(*c.Broker)))
	}
	if c.Since != "" {
		since, err := events.ParseSince(c.Since, time.Now())
		if err != nil {
			return nil, fmt.Errorf("--since: %w", err)
		}
		filters.Set("since", since.UTC().Format(time.RFC3339Nano))
	}
	if _, err := events.ParsePosition(c.After); c.After != "" && err != nil {
		return nil, fmt.Errorf("--after: %w", err)
	}
	if c.Limit != nil && (*c.Limit < 0 || *c.Limit == 0 && !c.Follow) {
		return nil, errors.New("--limit must be 1 or more, or 0 with --follow")
	}
	if c.Limit != nil && c.Follow && c.hasStart() {
		return nil, errors.New("--follow prints every event from --since or --after on; remove --limit")
	}
	return filters, nil
}

func (c *Command) hasStart() bool { return c.Since != "" || c.After != "" }

// reader prints the events of one run.
type reader struct {
	*Command
	client  *client.Client
	filters url.Values
	out     *bufio.Writer
	after   string // the id up to which everything is printed
	printed int
}

func (r *reader) run(ctx context.Context) error {
	read := r.printNewest
	if r.hasStart() {
		read = r.printFromStart
	}
	page, err := read(ctx)
	if err = cmp.Or(err, r.out.Flush()); err != nil {
		return err
	}
	since, _ := time.Parse(time.RFC3339, r.filters.Get("since"))
	begins := page.Begins.Local().Format(time.RFC3339)
	switch {
	case r.Follow && !r.hasStart():
	case page.Previous != "":
		r.note("There may be earlier events; add --since or --limit.")
	case page.More && r.hasStart():
		r.note("There may be more events; continue with --after " + r.after + ".")
	case !page.Whole && r.After == "" && since.Before(page.Begins):
		r.note("The history of this node begins at " + begins + "; earlier changes are unknown.")
	case r.printed == 0 && !r.Follow:
		r.note("No event matches.")
	}
	if page.Previous == "" && since.Before(page.Thinned) && !r.Follow {
		r.note("To make room, this node has dropped the changes of ISRs and leaders up to " +
			page.Thinned.Local().Format(time.RFC3339) + ".")
	}
	if !r.Follow {
		return nil
	}
	return r.follow(ctx)
}

func (r *reader) note(text string) { fmt.Fprintln(cmp.Or(r.notes, io.Writer(os.Stderr)), text) }

// path returns the request with the filters and some more parameters, as names and values.
func (r *reader) path(more ...string) string {
	query := maps.Clone(r.filters)
	for i := 0; i < len(more); i += 2 {
		if more[i+1] != "" {
			query.Set(more[i], more[i+1])
		}
	}
	return "/v1/events?" + query.Encode()
}

func (r *reader) fetchPage(ctx context.Context, limit int, direction, id string) (page events.Page, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	path := r.path("limit", strconv.Itoa(min(limit, maxPageSize)), direction, id)
	err = r.client.Ask(ctx, func(ctx context.Context, addr string) error {
		page = events.Page{}
		return r.client.GetJSON(ctx, addr, path, &page)
	})
	return page, err
}

// printNewest prints the newest events, and returns the oldest page.
func (r *reader) printNewest(ctx context.Context) (page events.Page, err error) {
	limit := *cmp.Or(r.Limit, new(defaultLimit))
	var all []events.Event
	for r.after == "" || len(all) < limit && page.Previous != "" {
		if page, err = r.fetchPage(ctx, max(1, limit-len(all)), "before", page.Previous); err != nil {
			return page, err
		}
		all, r.after = append(page.Events, all...), cmp.Or(r.after, page.Next, "0-0")
	}
	return page, r.print(all[max(0, len(all)-limit):]...)
}

// printFromStart prints the events from --since or --after on, and returns the last page.
func (r *reader) printFromStart(ctx context.Context) (page events.Page, err error) {
	for limit := maxPageSize; ; {
		if r.Limit != nil {
			limit = *r.Limit - r.printed
		}
		if page, err = r.fetchPage(ctx, limit, "after", r.after); err != nil {
			return page, err
		}
		r.after = page.Next
		if err := r.print(page.Events...); err != nil || !page.More || r.Limit != nil && r.printed >= *r.Limit {
			return page, err
		}
	}
}

// follow prints new events until no server has answered for the timeout, or all refuse the caller.
func (r *reader) follow(ctx context.Context) error {
	servers := r.client.Servers
	answered, refusals, attempts := time.Now(), 0, 0
	err := client.Retry(ctx, func() (again bool, _ error) {
		began, err := r.stream(ctx, servers[attempts%len(servers)])
		if attempts++; began {
			answered, refusals = time.Now(), 0
		}
		if err := r.out.Flush(); err != nil {
			return false, err
		}
		if status := client.Status(err); status == http.StatusUnauthorized || status == http.StatusForbidden {
			refusals++
		}
		return refusals < len(servers) && time.Since(answered) < r.Timeout,
			fmt.Errorf("%w\nto continue without missing an event, add --after %s", err, r.after)
	})
	return cmp.Or(ctx.Err(), err)
}

// stream prints the server-sent events of one node until that fails.
func (r *reader) stream(ctx context.Context, addr string) (began bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watchdog := time.AfterFunc(min(r.Timeout, 10*time.Second), cancel)
	defer watchdog.Stop()
	body, err := r.client.Get(ctx, addr, r.path("after", r.after), map[string]string{"Accept": "text/event-stream"})
	if err != nil {
		return false, err
	}
	defer body.Close()
	var id, name, data string
	for lines := bufio.NewReader(body); ; {
		if lines.Buffered() == 0 && r.out.Flush() != nil {
			return true, nil // the writer keeps its error
		}
		watchdog.Reset(idleTimeout)
		line, err := lines.ReadString('\n')
		if watchdog.Stop(); err != nil {
			return true, fmt.Errorf("%s: the stream has ended: %w", addr, err)
		}
		switch field, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": "); {
		case field == "id":
			id = value
		case field == "event":
			name = value
		case field == "data":
			data = value
		case line == "\n":
			if err := r.handleMessage(id, name, data); err != nil {
				return true, fmt.Errorf("%s: %w", addr, err)
			}
			id, name, data = "", "", ""
		}
	}
}

// handleMessage prints a message of a stream. After one named end, the node closes the stream, and the
// next request learns the reason again.
func (r *reader) handleMessage(id, name, data string) error {
	if name == "" && data != "" {
		var e events.Event
		if err := json.Unmarshal([]byte(data), &e); err != nil {
			return err
		}
		if err := r.print(e); err != nil {
			return err
		}
	}
	if _, err := events.ParsePosition(id); err == nil {
		r.after = id
	}
	return nil
}

func (r *reader) print(all ...events.Event) (err error) {
	for _, e := range all {
		switch r.printed++; {
		case r.JSON:
			err = cli.WriteJSON(r.out, e, "")
		case r.Recreate && e.Type == events.TopicDeleted:
			const unknown = "# Its definition is unknown: an earlier release has written this event, or you may not describe its configs."
			_, err = fmt.Fprintf(r.out, "# %s\n%s\n", formatEvent(e), escape.Text(cmp.Or(e.Recreation(), unknown)))
		case r.Recreate:
			_, err = fmt.Fprintln(r.out, "#", formatEvent(e))
		default:
			_, err = fmt.Fprintln(r.out, formatEvent(e))
		}
	}
	return err
}

// formatEvent returns an event for a terminal. The client id comes last and in quotes, because anyone can
// choose it.
func formatEvent(e events.Event) string {
	var author []string
	if e.Principal != "" {
		author = append(author, "by "+e.Principal)
	}
	if e.Address != "" {
		author = append(author, "from "+e.Address)
	}
	if e.ForwardedBy != "" {
		author = append(author, "through "+e.ForwardedBy)
	}
	if e.ClientID != "" {
		author = append(author, "with client "+strconv.Quote(e.ClientID))
	}
	text := fmt.Sprintf("%s  %-9s %s", e.Time.Local().Format(time.RFC3339), e.ID, e.Text)
	if author != nil {
		text += "  (" + strings.Join(author, " ") + ")"
	}
	return escape.Text(text)
}
