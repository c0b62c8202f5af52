// Package download gets a release of Apache Kafka into the user's cache, where package jvm finds it. Only `yakt get-kafka`
// calls it, so no other command downloads anything.
//
//	release.go   the known releases, and the steps of an installation
//	transfer.go  fetches an archive, and checks its SHA-512
//	unpack.go    unpacks it
package download

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"yakt/cmd/jvm"
)

const (
	// namePrefix and archiveSuffix surround the version in the name of an archive. 2.13 is the version of Scala.
	namePrefix    = "kafka_2.13-"
	archiveSuffix = ".tgz"
	// lockPollInterval is how often a download checks whether another one has ended.
	lockPollInterval = 100 * time.Millisecond
)

// checksums has a line for each release, as sha512sum prints it. The newest comes first. The checksums are built in, so that
// neither a mirror nor the way to it needs to be trusted.
//
//go:embed checksums.txt
var checksums string

// A Release is a binary release of Kafka whose checksum is known.
type Release struct {
	Version string
	// sha512 is that of the archive, in hexadecimal.
	sha512 string
}

// releases returns all known releases, the newest first.
func releases() (all []Release) {
	for line := range strings.Lines(checksums) {
		sum, archive, _ := strings.Cut(strings.TrimSpace(line), "  ")
		version := strings.TrimSuffix(strings.TrimPrefix(archive, namePrefix), archiveSuffix)
		all = append(all, Release{Version: version, sha512: sum})
	}
	return all
}

// Find returns the release with a version such as 4.1.2, the newest one of a series such as 4.1, or for "" the newest of all.
func Find(version string) (Release, error) {
	var known []string
	for _, release := range releases() {
		if version == "" || strings.HasPrefix(release.Version+".", version+".") {
			return release, nil
		}
		known = append(known, release.Version)
	}
	return Release{}, fmt.Errorf("YAKt knows no checksum of Kafka %.40q; choose one of %s, or unpack that release yourself and set KAFKA_HOME",
		version, strings.Join(known, ", "))
}

// name returns that of the one folder in the archive.
func (r Release) name() string { return namePrefix + r.Version }

// Install returns the release's folder in the cache. If that is missing, it downloads the release from a mirror first.
// The folder appears only when it is complete. report gets the progress, in lines.
func (r Release) Install(ctx context.Context, mirror Mirror, report func(line string)) (home string, err error) {
	cache, err := jvm.ReleasesDir()
	if err == nil {
		err = os.MkdirAll(cache, 0o755)
	}
	if err != nil {
		return "", fmt.Errorf("cannot create the cache directory: %w", err)
	}
	home = filepath.Join(cache, r.Version)

	// This check needs no lock, so it also passes in a read-only cache.
	for isFirstAttempt := true; !isInstalled(home); isFirstAttempt = false {
		err := jvm.WriteCache(cache, func(work string) error { return r.installIn(ctx, mirror, work, home, report) })
		if !errors.Is(err, jvm.ErrCacheInUse) {
			return home, err
		}
		if isFirstAttempt {
			report(fmt.Sprintf("Waiting for another download into %s.", cache))
		}
		select {
		case <-time.After(lockPollInterval):
		case <-ctx.Done():
			return "", context.Cause(ctx)
		}
	}
	return home, nil
}

func isInstalled(home string) bool {
	_, err := jvm.FindRelease(home)
	return err == nil
}

// installIn downloads and unpacks the release in a work directory, and then moves it to its home.
func (r Release) installIn(ctx context.Context, mirror Mirror, work, home string, report func(string)) error {
	if isInstalled(home) { // Another download has ended just before this one got the lock.
		return nil
	}

	archive, unpacked := filepath.Join(work, "archive"), filepath.Join(work, "unpacked")
	if err := r.fetch(ctx, mirror, archive, report); err != nil {
		return err
	}
	report("The SHA-512 is correct. Unpacking.")
	if err := unpack(archive, r.name(), unpacked); err != nil {
		return fmt.Errorf("cannot unpack Kafka %s: %w", r.Version, err)
	}
	if _, err := jvm.FindRelease(unpacked); err != nil {
		return err
	}

	// A program that cleans caches may have left a folder without its jars.
	if err := os.Rename(home, filepath.Join(work, "damaged")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Rename(unpacked, home)
}
