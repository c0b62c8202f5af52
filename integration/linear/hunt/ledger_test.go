//go:build linux

package hunt

import (
	"errors"
	"testing"
	"time"
)

func TestLedgerTellsLagFromLoss(t *testing.T) {
	one, two := &machine{name: "c1"}, &machine{name: "c2"}
	type read struct {
		by    *machine
		shown pages
		fresh bool // on a new connection
	}
	all := pages{"p": {"a", "b"}, "q": nil}
	for name, c := range map[string]struct {
		reads   []read
		forgive time.Duration
		want    check
		upTo    time.Duration // of the first server, if all is well
	}{
		"everything":         {reads: []read{{by: one, shown: all}}, upTo: 100},
		"behind":             {reads: []read{{by: one, shown: pages{"p": {"a"}}}, {by: one, shown: pages{"p": {"a"}}}}, upTo: 29},
		"pages read in turn": {reads: []read{{by: one, shown: pages{"p": {"a"}, "q": nil}}, {by: one, shown: all}}, upTo: 100},
		"line lost": {
			reads: []read{{by: one, shown: pages{"p": {"a"}, "q": nil}}, {by: one, shown: pages{"p": {"a"}, "q": nil}}},
			want:  nothingIsLost,
		},
		"topic lost": {
			reads: []read{{by: one, shown: pages{"q": nil}}, {by: one, shown: pages{"q": nil}}},
			want:  nothingIsLost,
		},
		"restarted and replaying": {
			reads: []read{{by: one, shown: pages{"p": {"a"}, "q": nil}}, {by: one, shown: pages{}, fresh: true}},
			upTo:  29,
		},
		"lost with an old volume": {
			reads:   []read{{by: one, shown: pages{"p": {"a"}, "q": nil}}, {by: one, shown: pages{"p": {"a"}, "q": nil}}},
			forgive: 25, upTo: 29,
		},
		"lost before the old volume": {
			reads:   []read{{by: one, shown: pages{"q": nil}}, {by: one, shown: pages{"q": nil}}},
			forgive: 25, want: nothingIsLost,
		},
		"an unacknowledged line differs": {
			reads: []read{{by: one, shown: pages{"p": {"a", "b", "x"}}}, {by: two, shown: pages{"p": {"a", "b", "y"}}}},
			want:  votersAgree,
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLedger()
			for i, c := range []change{{page: "p"}, {page: "p", line: "a"}, {page: "p", line: "b"}, {page: "q"}} {
				c.by, c.sent, c.acked = one, time.Duration(10*i+5), time.Duration(10*i+10)
				l.add(c)
			}
			l.forgive(c.forgive)
			var got violation
			for _, r := range c.reads {
				if r.fresh {
					l.reconnected(r.by)
				}
				errors.As(l.compare(r.by, l.unseen(r.by), 100, r.shown), &got)
			}
			if got.check != c.want || c.want == "" && l.upTo(one) != c.upTo {
				t.Errorf("got %q and changes up to %d, want %q and %d", got, l.upTo(one), c.want, c.upTo)
			}
		})
	}
}

func TestOutageIsTheLongestGap(t *testing.T) {
	controller, broker := &machine{}, &machine{}
	l := newLedger()
	for _, second := range []time.Duration{1, 9, 11, 14, 15} {
		l.add(change{by: controller, acked: second * time.Second})
	}
	l.add(change{by: broker, acked: 12 * time.Second})
	for to, want := range map[time.Duration]string{16: "3.00 s", 20: "5.00 s", 55: "> 40 s"} {
		if got := l.outage([]*machine{controller}, 10*time.Second, to*time.Second); got.String() != want {
			t.Errorf("until second %d: got %v, want %s", to, got, want)
		}
	}
}
