// Package version identifies the running build. A build can know its version and its commit from three sources:
// the linker flags of a release, a source archive that `git archive` has stamped, and what Go records in a program.
package version

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"yakt/records"
)

// next is the release that the source is heading for. .goreleaser.yaml and the chart repeat it.
const next = "0.1.0"

// goreleaser sets these by name, with linker flags. They are empty in any other build.
var (
	// released is the version of the release.
	released string
	// commit is the commit of the release, if goreleaser knows one.
	commit string
)

// untagged matches the versions that Go invents for a commit without a tag: none at all, "(devel)", or a
// pseudo-version with a time and a hash.
var untagged = regexp.MustCompile(`^$|^\(devel\)$|\d{14}-[0-9a-f]{12}`)

// Build describes a build of the program.
type Build struct {
	// Version is a release such as 0.1.0, or the next release with a suffix, such as 0.1.0-dev.
	Version string
	// Commit is the hash of the commit. It is empty if the build has not recorded it.
	Commit string
	// Time is the time of the commit. It may be empty too.
	Time string
	// Modified says that files differed from the commit.
	Modified bool
}

// Current returns the build of this program.
func Current() Build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}

	build := identify(released, archived, info)
	if build.Commit == "" {
		build.Commit = commit
	}
	return build
}

// identify describes a build from the version of a release, the stamp of a source archive, and Go's own record.
func identify(released, archived string, info *debug.BuildInfo) Build {
	build := Build{Version: released}
	if released == "" {
		build.Version = next + "-dev"
	}

	// Outside an archive, the stamp is still the placeholder "$Format:...". An archive may have been unpacked inside
	// another repository, so Go's record does not count there.
	fromArchive := !strings.HasPrefix(archived, "$")
	if fromArchive {
		build.Commit, build.Time, _ = strings.Cut(archived, ",")
		return build
	}

	if released == "" && !untagged.MatchString(info.Main.Version) {
		tag := strings.TrimSuffix(info.Main.Version, "+dirty")
		build.Version = strings.TrimPrefix(tag, "v")
	}
	for _, setting := range info.Settings {
		switch setting.Key {
		case "vcs.revision":
			build.Commit = setting.Value
		case "vcs.time":
			build.Time = setting.Value
		case "vcs.modified":
			build.Modified = setting.Value == "true"
		}
	}
	return build
}

// Short returns the version with the beginning of the commit, such as 0.1.0+039352a4.
func (b Build) Short() string {
	if b.Commit == "" {
		return b.Version
	}
	return fmt.Sprintf("%s+%.8s", b.Version, b.Commit)
}

// String returns the line that `yakt --version` prints.
func (b Build) String() string {
	source := cmp.Or(b.Commit, "unknown (build with -buildvcs=true in a clone to record it)")
	if b.Time != "" {
		source += " of " + b.Time
	}
	if b.Modified {
		source += ", modified"
	}
	return fmt.Sprintf("yakt %s, commit %s, %s, metadata.version up to %v",
		b.Version, source, runtime.Version(), records.LatestMetadataVersion)
}
