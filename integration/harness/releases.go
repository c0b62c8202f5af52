package harness

import "slices"

// releases contains the released commits, from the oldest. docs/design/tested.md says how to add one.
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
	"b27433c3",
}

// PreviousRelease returns the latest released commit. It is the only one that tests build; the others have left archives.
func PreviousRelease() string { return releases[len(releases)-1] }

// ReleasesFrom returns a released commit and all later ones.
func ReleasesFrom(first string) []string {
	i := slices.Index(releases, first)
	if i < 0 {
		panic(first + " is not a released commit")
	}
	return slices.Clone(releases[i:])
}
