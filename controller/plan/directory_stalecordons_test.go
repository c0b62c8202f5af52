package plan

import (
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

func TestCordonIsSuspendedUntilItsDirectoriesAreKnown(t *testing.T) {
	a, b := records.UUID{1}, records.UUID{2}
	for name, test := range map[string]struct {
		cordon           []string
		cordoned, starts []records.UUID
		logDirs, want    []string
		suspended        bool
	}{
		"all directories return": {[]string{"/a"}, []records.UUID{a}, []records.UUID{a, b}, []string{"/a", "/b"}, []string{"/a"}, false},
		"one of two is removed":  {[]string{"/a", "/b"}, []records.UUID{a, b}, []records.UUID{b}, []string{"/b"}, []string{"/b"}, true},
		"a drain has lifted the other entry": {
			[]string{"/a"}, []records.UUID{a, b}, []records.UUID{b}, []string{"/b"}, nil, true,
		},
	} {
		s := withOrders(t, inSyncOnThree())
		s.write(setCordon(1, cordonedLogDirs, test.cordon))
		s.do(func(v *View) Result {
			v.RevisesCordons = true
			return Result{Records: v.suspendCordon(&image.Broker{ID: 1, CordonedLogDirs: test.cordoned}, test.starts)}
		})
		inForce := cordonOf(s.image, 1, cordonedLogDirs)
		if HasSuspendedCordon(s.image, 1) != test.suspended || (len(inForce) == 0) != test.suspended {
			t.Errorf("%s: the broker starts with the cordon %q, expected a suspension: %v", name, inForce, test.suspended)
		}

		logDirs := func(*image.Broker) ([]string, bool) { return test.logDirs, false }
		s.do(func(v *View) Result { return Result{Records: ReviseCordons(v.Image, logDirs)} })
		if got := cordonOf(s.image, 1, cordonedLogDirs); !slices.Equal(got, test.want) || HasSuspendedCordon(s.image, 1) {
			t.Errorf("%s: the cordon ends as %q, expected %q", name, got, test.want)
		}
	}
}
