// Package events has the command that prints and follows the history of a cluster.
package events

// This file has the flags of `yakt events`, and reads the stored events page by page. Each node derives a history of
// events, such as "topic deleted", from the metadata log, and serves it at GET /v1/events. The id of an event is a
// position in that log, so a reader can continue after it at any node. follow.go reads new events as they happen, and
// print.go formats them.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"strconv"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/events"
	"yakt/wire/minrate"
)

// Command is `yakt events`.
type Command struct {
	cli.OwnFormat
	client.Flags

	Since     string `placeholder:"AGE|TIME" help:"Start at this age or time, such as 90m, 7d or 2026-03-01T12:00."`
	After     string `placeholder:"ID" help:"Start after the event with this id."`
	Topic     string `placeholder:"NAME" help:"Only events of this topic, even a deleted one."`
	Broker    *int32 `placeholder:"ID" help:"Only events that involve this broker."`
	Principal string `placeholder:"User:NAME" help:"Only changes by this principal."`
	Type      string `placeholder:"TYPE,…" help:"Only events of these types, such as topic.deleted or acl."`
	Limit     *int   `short:"n" placeholder:"N" help:"Print the newest N events (default: 100), or the first N after --since or --after."`
	Follow    bool   `short:"f" help:"Keep printing new events. If a server fails, switch to another one."`
	JSON      bool   `xor:"form" help:"Print each event as one line of JSON."`
	Recreate  bool   `xor:"form" help:"Print commands that recreate the deleted topics, without their records."`

	// notes gets the remarks about the events, in tests. If it is nil, they go to standard error.
	notes io.Writer
}

const (
	// defaultLimit is how many of the newest events are printed without --limit.
	defaultLimit = 100
	// maxPageSize limits the events that one request asks for.
	maxPageSize = 1000
	// firstPosition is the id before all events.
	firstPosition = "0-0"
)

// Validate lets the parser refuse a bad flag, which gives the exit code of a mistake in the command line.
func (c *Command) Validate() error {
	if _, err := c.filters(); err != nil {
		return err
	}
	return c.checkRange()
}

// Run implements cli.Command. Its result prints the events as they arrive.
func (c *Command) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	filters, err := c.filters()
	if err != nil {
		return nil, err
	}
	if err := c.checkRange(); err != nil {
		return nil, err
	}
	cluster, err := c.ReadOnly().OrLocal().Client()
	if err != nil {
		return nil, err
	}

	return cli.Stream(func(stdout io.Writer) error {
		r := &reader{flags: c, cluster: cluster, filters: filters, out: bufio.NewWriter(stdout), after: c.After}
		return r.run(ctx)
	}), nil
}

// filters checks the flags that select events, and returns them as the parameters that each request has.
func (c *Command) filters() (url.Values, error) {
	filters := url.Values{}
	setUnlessEmpty(filters, "topic", c.Topic)
	setUnlessEmpty(filters, "principal", c.Principal)
	setUnlessEmpty(filters, "type", c.Type)
	if c.Broker != nil {
		filters.Set("broker", strconv.Itoa(int(*c.Broker)))
	}

	if c.Recreate {
		if c.Type != "" {
			return nil, errors.New("--recreate shows only deleted topics; remove --type")
		}
		filters.Set("type", string(events.TopicDeleted))
	}

	// An age becomes a time here, so that all requests mean the same moment.
	if c.Since != "" {
		since, err := events.ParseSince(c.Since, time.Now())
		if err != nil {
			return nil, fmt.Errorf("--since: %w", err)
		}
		filters.Set("since", since.UTC().Format(time.RFC3339Nano))
	}
	return filters, nil
}

func setUnlessEmpty(parameters url.Values, name, value string) {
	if value != "" {
		parameters.Set(name, value)
	}
}

// checkRange checks --after and --limit.
func (c *Command) checkRange() error {
	if c.After != "" {
		if _, err := events.ParsePosition(c.After); err != nil {
			return fmt.Errorf("--after: %w", err)
		}
	}
	if c.Limit == nil {
		return nil
	}

	minLimit := 1
	if c.Follow {
		minLimit = 0 // The command then prints only new events.
	}
	if *c.Limit < minLimit {
		return errors.New("--limit must be 1 or more, or 0 with --follow")
	}
	if c.Follow && c.hasStart() {
		return errors.New("--follow prints every event after --since or --after; remove --limit")
	}
	return nil
}

// hasStart reports whether the operator has said where to begin. Otherwise the command prints the newest events.
func (c *Command) hasStart() bool { return c.Since != "" || c.After != "" }

// reader fetches and prints the events of one run of the command.
type reader struct {
	flags   *Command
	cluster *client.Client
	// filters has the parameters that each request has.
	filters url.Values
	// out buffers standard output.
	out *bufio.Writer
	// after is the id up to which everything is printed, and at which the next request for later events continues.
	after string
	// printed counts the events that have been printed.
	printed int
}

// run prints the stored events and the remarks about them, and then with --follow the new events.
func (r *reader) run(ctx context.Context) error {
	var page events.Page
	var err error
	if r.flags.hasStart() {
		page, err = r.printFromStart(ctx)
	} else {
		page, err = r.printNewest(ctx)
	}

	// The events that were read before an error are printed too.
	flushErr := r.out.Flush()
	if err != nil {
		return err
	}
	if flushErr != nil {
		return flushErr
	}

	r.recordMissingEvents(page)
	if !r.flags.Follow {
		return nil
	}
	return r.follow(ctx)
}

// recordMissingEvents says why the output may lack events, so that the operator does not take it for all that has
// happened. page is the one that was fetched last.
func (r *reader) recordMissingEvents(page events.Page) {
	// Without --since this is the zero time, which is before any history.
	since, _ := time.Parse(time.RFC3339, r.filters.Get("since"))
	hasEarlierPages := page.Previous != ""
	reachesBeforeHistory := !page.Whole && r.flags.After == "" && since.Before(page.Begins)

	switch {
	case r.flags.Follow && !r.flags.hasStart():
		// The operator has not asked for any part of the past.
	case hasEarlierPages:
		r.note("There may be earlier events; add --since or --limit.")
	case page.More && r.flags.hasStart():
		r.note("There may be more events; continue with --after " + r.after + ".")
	case reachesBeforeHistory:
		begins := page.Begins.Local().Format(time.RFC3339)
		r.note("The history of this node begins at " + begins + "; earlier changes are unknown.")
	case r.printed == 0 && !r.flags.Follow:
		r.note("No event matches.")
	}

	// A node whose history is full first drops the oldest changes of ISRs and leaders, up to the time Thinned.
	reachesThinnedPart := !hasEarlierPages && since.Before(page.Thinned)
	if reachesThinnedPart && !r.flags.Follow {
		r.note("To save space, this node has deleted the events about ISR and leader changes up " +
			"to " + page.Thinned.Local().Format(time.RFC3339) + ".")
	}
}

// note prints a remark. It goes to standard error, so that standard output has only events.
func (r *reader) note(text string) {
	to := r.flags.notes
	if to == nil {
		to = os.Stderr
	}
	fmt.Fprintln(to, text)
}

// path returns the path of a request with the filters and some more parameters. It leaves out those that are empty.
func (r *reader) path(more map[string]string) string {
	parameters := maps.Clone(r.filters)
	for name, value := range more {
		setUnlessEmpty(parameters, name, value)
	}
	return "/v1/events?" + parameters.Encode()
}

// fetchPage returns up to limit events from the first server that answers. direction says whether they are those
// "before" or "after" an id, which may be empty.
func (r *reader) fetchPage(ctx context.Context, limit int, direction, id string) (events.Page, error) {
	ctx, cancel := minrate.WithTimeout(ctx, r.flags.Timeout)
	defer cancel()

	pageSize := min(limit, maxPageSize)
	path := r.path(map[string]string{"limit": strconv.Itoa(pageSize), direction: id})

	var page events.Page
	err := r.cluster.Ask(ctx, func(ctx context.Context, addr string) error {
		page = events.Page{} // A server that has failed may have left a part of its response.
		return r.cluster.GetJSON(ctx, addr, path, &page)
	})
	return page, err
}

// printNewest prints the newest events, and returns the oldest page. It fetches the pages backwards, and then prints
// all events in their order.
func (r *reader) printNewest(ctx context.Context) (page events.Page, err error) {
	limit := defaultLimit
	if r.flags.Limit != nil {
		limit = *r.flags.Limit
	}

	var all []events.Event
	for {
		// Even with --limit 0 one page is needed, since it says where --follow begins.
		wanted := max(1, limit-len(all))
		page, err = r.fetchPage(ctx, wanted, "before", page.Previous)
		if err != nil {
			return page, err
		}
		all = append(page.Events, all...)

		// The first page has the newest events, so later ones continue at its end.
		if r.after == "" {
			r.after = page.Next
		}
		if r.after == "" {
			r.after = firstPosition
		}

		if len(all) >= limit || page.Previous == "" {
			break
		}
	}

	if len(all) > limit {
		all = all[len(all)-limit:]
	}
	return page, r.print(all...)
}

// printFromStart prints the events from --since or --after on, and returns the last page.
func (r *reader) printFromStart(ctx context.Context) (events.Page, error) {
	limit := r.flags.Limit
	for {
		wanted := maxPageSize
		if limit != nil {
			wanted = *limit - r.printed
		}
		page, err := r.fetchPage(ctx, wanted, "after", r.after)
		if err != nil {
			return page, err
		}

		r.after = page.Next
		if err := r.print(page.Events...); err != nil {
			return page, err
		}

		limitReached := limit != nil && r.printed >= *limit
		if limitReached || !page.More {
			return page, nil
		}
	}
}
