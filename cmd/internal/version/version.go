// Package version identifies the running build.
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

// goreleaser sets the version of a release, and its commit if it knows one.
var released, commit string

// Build describes a build of the program.
type Build struct {
	Version  string // such as 0.1.0 or 0.1.0-dev
	Commit   string // empty if the build has not recorded it
	Time     string // of the commit
	Modified bool   // files differed from the commit
}

// Current returns the build of this program.
func Current() Build {
	info, _ := debug.ReadBuildInfo()
	b := identify(released, archived, cmp.Or(info, &debug.BuildInfo{}))
	b.Commit = cmp.Or(b.Commit, commit)
	return b
}

// untagged matches the versions that Go invents for a commit without a tag.
var untagged = regexp.MustCompile(`^$|^\(devel\)$|\d{14}-[0-9a-f]{12}`)

// identify prefers the commit of a source archive to the one that Go has recorded, because an
// archive may have been unpacked inside another repository.
func identify(released, archived string, info *debug.BuildInfo) Build {
	b := Build{Version: cmp.Or(released, next+"-dev")}
	if !strings.HasPrefix(archived, "$") {
		b.Commit, b.Time, _ = strings.Cut(archived, ",")
		return b
	}
	if released == "" && !untagged.MatchString(info.Main.Version) {
		b.Version = strings.TrimSuffix(strings.TrimPrefix(info.Main.Version, "v"), "+dirty")
	}
	for _, setting := range info.Settings {
		switch setting.Key {
		case "vcs.revision":
			b.Commit = setting.Value
		case "vcs.time":
			b.Time = setting.Value
		case "vcs.modified":
			b.Modified = setting.Value == "true"
		}
	}
	return b
}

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
