package harness

import (
	"slices"

	"yakt/integration/harness/tier"
)

// releases contains the released commits, from the oldest. docs/reference/compatibility.md says how to add one.
var releases = []string{
	"6af455c",
	"4080192",
	"d1c5545",
	"6b80c1f",
	"4171c717",
	"039352a4",
	"826f6e6c",
	"80a4d7ec",
	"67d8eef6",
	"9e3d0b9a",
	"449b95c0",
}

// FirstRelease returns the oldest released commit.
func FirstRelease() string { return releases[0] }

// PreviousRelease returns the latest released commit.
func PreviousRelease() string { return releases[len(releases)-1] }

// ReleasesFrom returns a released commit and all later ones.
func ReleasesFrom(first string) []string {
	i := slices.Index(releases, first)
	if i < 0 {
		panic(first + " is not a released commit")
	}
	return slices.Clone(releases[i:])
}

// ReleasesToRun is [ReleasesFrom] in the soak. The gate gets only the previous release, because each build takes a minute.
func ReleasesToRun(first string) []string {
	return tier.Size([]string{PreviousRelease()}, ReleasesFrom(first))
}
