package groups

// This file has `yakt groups describe --watch`.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/records/text/printed"
)

// trendSamples is how many samples a trend spans. Consumers commit every few seconds, so two neighbours say little.
const trendSamples = 7

// sample is one line of the watch.
type sample struct {
	Time    time.Time `json:"time"`
	State   string    `json:"state"`
	Members int       `json:"numMembers"`
	Lag     *int64    `json:"lag"`
	Expired int64     `json:"expired"`
	// Rate is the change of the backlog per second. It is nil until there are two complete samples.
	Rate *float64 `json:"changePerSecond"`
	caveats
}

// backlog includes what has expired, so that a group which only loses messages to retention does not seem to catch up.
func (s sample) backlog() int64 { return *s.Lag + s.Expired }

// watch prints a sample in each interval. It goes on while a broker fails, and then ends with the last such error.
func (c *Describe) watch(ctx context.Context, r reader, stdout io.Writer) (lastErr error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()

	var recent []sample
	for n := 1; ; n++ {
		s, err := c.takeSample(ctx, r)
		if ctx.Err() != nil {
			return lastErr
		}
		if err != nil {
			return err
		}
		lastErr = cmp.Or(s.err(), lastErr)

		if s.Lag != nil {
			if len(recent) > 0 {
				s.Rate = new(float64(s.backlog()-recent[0].backlog()) / s.Time.Sub(recent[0].Time).Seconds())
			}
			recent = append(recent, s)
			recent = recent[max(0, len(recent)-(trendSamples-1)):]
		}
		if err := c.printSample(stdout, s, n == 1); err != nil || n == c.Count {
			return cmp.Or(err, lastErr)
		}

		select {
		case <-time.After(c.Interval):
		case <-ctx.Done():
			return lastErr
		}
	}
}

func (c *Describe) takeSample(ctx context.Context, r reader) (sample, error) {
	d, err := c.read(ctx, r)
	s := sample{Time: time.Now(), State: "?"}
	if _, isIncomplete := errors.AsType[cli.Exit](err); isIncomplete {
		s.caveats = newCaveats(nil, false, err.Error())
		return s, nil
	}
	if err != nil {
		return s, err
	}
	s.State, s.Members, s.Lag, s.Expired, s.caveats = d.State, len(d.Members), d.Lag, d.Expired, d.caveats
	return s, nil
}

func (c *Describe) printSample(w io.Writer, s sample, isFirst bool) error {
	if c.JSON {
		return cli.WriteJSON(w, s, "")
	}

	const row = "%-8s  %-19s  %7v  %12s  %9v  %s"
	if isFirst {
		s.printNotes(w)
		cli.Line(w, row, "TIME", "STATE", "MEMBERS", "LAG", "EXPIRED", "TREND")
	}
	at := s.Time.Format(time.TimeOnly)
	if s.Complete {
		cli.Line(w, row, at, s.State, s.Members, cmp.Or(numberCell(s.Lag), "-"), s.Expired, s.trend())
	} else {
		cli.Line(w, row, at, s.State, "?", "?", "?", s.Problems[0])
	}
	return nil
}

// trend says in words whether the lag shrinks.
func (s sample) trend() string {
	switch {
	case s.Lag != nil && s.backlog() == 0:
		return "caught up"
	case s.Rate == nil:
		return "-"
	case *s.Rate > 0:
		return fmt.Sprintf("grows by %.1f/s", *s.Rate)
	case *s.Rate < 0:
		seconds := float64(*s.Lag) / -*s.Rate
		return fmt.Sprintf("shrinks by %.1f/s, gone in about %s", -*s.Rate, printed.Roughly(int64(seconds)+1))
	}
	return "steady"
}
