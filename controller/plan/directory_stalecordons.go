package plan

// This file keeps a cordon (KIP-1066) from outliving its log directory. Each entry of cordoned.log.dirs must be one of the broker's
// log.dirs, but the cordon is stored in the metadata, and log.dirs in the broker's file.
//
// A registration is the first sign that a directory is gone, and comes before the broker reads its configs. But it names directories
// by id, and the cordon by path. So it suspends the whole cordon. Once the broker has told its log.dirs, ReviseCordons puts the
// entries back that are still among them, such as that of a disk which has only failed.

import (
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
	"yakt/records/collections"
)

// LogDirPaths returns the log.dirs of a broker's registered process, or nil if they are unknown. awaited says that they may still come.
type LogDirPaths func(b *image.Broker) (paths []string, awaited bool)

// cordonOf returns the paths that a broker has under one of the two keys. The value "*" names no path, and so cannot be outdated.
func cordonOf(img *image.Image, broker int32, key string) []string {
	value, _ := img.Config(image.ConfigBroker, strconv.Itoa(int(broker)), key)
	var paths []string
	for _, path := range goals.SplitPaths(value) {
		if path != goals.AllLogDirs && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// setCordon returns the record that stores some paths under one of the two keys. Without any, it deletes the key.
func setCordon(broker int32, key string, paths []string) records.Record {
	return setConfig(image.ConfigBroker, strconv.Itoa(int(broker)), key, strings.Join(paths, ","))
}

// suspendCordon returns the records that suspend the cordon of a broker, unless its new process registers a cordoned directory for
// each entry. old is the previous process, or nil. If that has not reported its cordoned directories, nothing is known.
func (v *View) suspendCordon(old *image.Broker, logDirs []records.UUID) []records.Record {
	if !v.RevisesCordons || old == nil || old.CordonedLogDirs == nil {
		return nil
	}
	isGone := func(dir records.UUID) bool { return !slices.Contains(logDirs, dir) }
	kept := slices.DeleteFunc(slices.Clone(old.CordonedLogDirs), isGone)
	paths := cordonOf(v.Image, old.ID, cordonedLogDirs)
	lostNone := len(kept) == len(old.CordonedLogDirs) // The config may be shorter, once the balancer has lifted its entries.
	if len(paths) == 0 || (lostNone && len(kept) >= len(paths)) {
		return nil
	}

	// The balancer's entries end with the process. If one came back, it would look like an operator's, and outlast its drain.
	paths = collections.Without(paths, pathsOf(stored.Cordons.Read(v.Image), old.ID)...)
	return []records.Record{setCordon(old.ID, cordonedLogDirs, nil), setCordon(old.ID, stored.SuspendedCordon, paths)}
}

// HasSuspendedCordon reports whether ReviseCordons has yet to restore the cordon of a broker. Any new one would replace that.
func HasSuspendedCordon(img *image.Image, broker int32) bool {
	return len(cordonOf(img, broker, stored.SuspendedCordon)) > 0
}

// ReviseCordons returns the records that take each path out of a cordon which is not among the broker's log.dirs, and that end the
// suspension of the others. If the broker cannot be asked for its log.dirs, a suspended cordon is dropped, and any other stays.
func ReviseCordons(img *image.Image, logDirsOf LogDirPaths) (recs []records.Record) {
	for b := range img.Brokers() {
		inForce := cordonOf(img, b.ID, cordonedLogDirs)
		suspended := cordonOf(img, b.ID, stored.SuspendedCordon)
		if len(inForce)+len(suspended) == 0 {
			continue
		}
		logDirs, awaited := logDirsOf(b)
		if awaited {
			continue
		}

		// A cordon that somebody has set during the suspension replaces the old one.
		wanted := inForce
		if _, isSet := img.Config(image.ConfigBroker, strconv.Itoa(int(b.ID)), cordonedLogDirs); !isSet {
			wanted = suspended
		}
		valid := slices.DeleteFunc(slices.Clone(wanted), func(path string) bool { return !slices.Contains(logDirs, path) })
		if logDirs != nil && !slices.Equal(valid, inForce) {
			recs = append(recs, setCordon(b.ID, cordonedLogDirs, valid))
		}
		if len(suspended) > 0 {
			recs = append(recs, setCordon(b.ID, stored.SuspendedCordon, nil))
		}
	}
	return recs
}
