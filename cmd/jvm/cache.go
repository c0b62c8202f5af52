package jvm

// This file has the folders in the user's cache, and finds the releases that `yakt get-kafka` has put there.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// ErrCacheInUse means that another process is adding to a cache.
var ErrCacheInUse = errors.New("another process is writing to the cache")

// versionPattern matches the version of one of Apache's releases.
var versionPattern = regexp.MustCompile(`^\d+\.\d+\.\d+$`)

// CacheDir returns a folder in the user's cache. It may not exist yet.
func CacheDir(name string) (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "yakt", name), err
}

// ReleasesDir returns the cache of the downloaded releases. Each has a folder there that is named after its version.
func ReleasesDir() (string, error) { return CacheDir("kafka") }

// WriteCache locks a cache, and calls write with an empty work directory in it. write renames its result out of that directory
// when it is complete, so that no reader sees half of it. If the lock is taken, the error is ErrCacheInUse.
func WriteCache(cache string, write func(work string) error) error {
	lock, err := store.LockFile(vfs.Default, filepath.Join(cache, "lock"))
	if _, isSystemErr := errors.AsType[*os.PathError](err); isSystemErr {
		return err
	}
	if err != nil {
		return ErrCacheInUse
	}
	defer lock.Close()

	// The lock protects this directory. A writer that was killed has left it behind.
	work := filepath.Join(cache, "unfinished")
	if err := errors.Join(os.RemoveAll(work), os.Mkdir(work, 0o700)); err != nil {
		return err
	}
	defer os.RemoveAll(work)
	return write(work)
}

// ChooseRelease returns the release that a user names by its folder, or by its version if it was downloaded. The default is
// the one in KAFKA_HOME, or else the newest that was downloaded.
func ChooseRelease(choice string) (Release, error) {
	if home := os.Getenv("KAFKA_HOME"); choice == "" && home != "" {
		release, err := FindRelease(home)
		if err != nil {
			return Release{}, fmt.Errorf("KAFKA_HOME: %w", err)
		}
		return release, nil
	}
	if info, err := os.Stat(choice); err == nil && info.IsDir() || choice != "" && !versionPattern.MatchString(choice) {
		return FindRelease(choice)
	}

	for _, release := range downloadedReleases() {
		if choice == "" || choice == release.Version {
			return release, nil
		}
	}
	if choice != "" {
		return Release{}, fmt.Errorf("the release %s of Kafka has not been downloaded; run `yakt get-kafka %s`", choice, choice)
	}
	return Release{}, errors.New("real brokers need Apache Kafka; download it with `yakt get-kafka`, " +
		"or set KAFKA_HOME to the folder of an unpacked release")
}

// downloadedReleases returns the usable releases in the cache, the newest first. A cache that cannot be read has none.
func downloadedReleases() (releases []Release) {
	cache, err := ReleasesDir()
	if err != nil {
		return nil
	}
	entries, _ := os.ReadDir(cache)
	for _, entry := range entries {
		release, err := FindRelease(filepath.Join(cache, entry.Name()))
		if err == nil && release.Version == entry.Name() {
			releases = append(releases, release)
		}
	}
	slices.SortFunc(releases, func(a, b Release) int { return slices.Compare(numbersOf(b.Version), numbersOf(a.Version)) })
	return releases
}

// numbersOf returns the parts of a version. One that is no number counts as 0.
func numbersOf(version string) (numbers []int) {
	for part := range strings.SplitSeq(version, ".") {
		number, _ := strconv.Atoi(part)
		numbers = append(numbers, number)
	}
	return numbers
}
