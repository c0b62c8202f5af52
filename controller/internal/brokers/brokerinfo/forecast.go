package brokerinfo

// This file forecasts when a disk will be full. Retention makes the usage of a disk rise and fall like the teeth of a
// saw, which must raise no alarm. So only a rise of the peak counts as growth, and only as far as it exceeds the teeth.

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/report"
)

const (
	// growthWindow is the time over which the growth of a disk is measured.
	growthWindow = 15 * time.Minute
	// peakLifetime is how long the highest usage of a disk is remembered.
	peakLifetime = 24 * time.Hour
	// minReadings is the number of readings that a forecast needs.
	minReadings = 3
	// toothMargin is how many times the deepest fall below the peak is taken off the rise of the peak.
	toothMargin = 2
	// burstFactor ends a forecast: the time left must be at least this many times the time since the peak last rose.
	burstFactor = 4
	// maxForecastSeconds limits a forecast to about 30 years.
	maxForecastSeconds = 1e9
)

// trackedDisk is the file system of a log directory, with its recent past.
type trackedDisk struct {
	// status is what operators see of the disk.
	status report.Disk
	// peak is the most bytes that were in use, and peakAt is when that was reached.
	peak   int64
	peakAt time.Time
	// readings has those of the last growthWindow, the oldest first.
	readings []reading
}

// reading is the usage of a disk at one time, with its peak until then.
type reading struct {
	at         time.Time
	used, peak int64
}

// belowPeak returns the bytes by which the usage had fallen below the peak.
func (r reading) belowPeak() int64 { return r.peak - r.used }

// update adds a broker's answer about the disk, and renews the status.
func (d *trackedDisk) update(now time.Time, dir *kmsg.DescribeLogDirsResponseDir) {
	total := min(dir.TotalBytes, maxBytes)
	free := min(dir.UsableBytes, total)

	peakExpired := now.Sub(d.peakAt).Abs() > peakLifetime
	if peakExpired || wasResized(d.status.TotalBytes, total) {
		d.peak = 0
		d.readings = nil
	}
	d.addReading(now, total-free)

	d.status.TotalBytes = total
	d.status.FreeBytes = free
	d.status.Percent = percentUsed(total, free)
	d.status.Cordoned = dir.IsCordoned
	d.status.FullInSeconds = d.secondsUntilFull(now, free)
}

// wasResized reports whether two sizes of a file system differ by at least one percent of the larger one.
func wasResized(before, after int64) bool {
	larger := max(before, after)
	smaller := min(before, after)
	return percentUsed(larger, smaller) > 0
}

// addReading records the usage at a time, and drops the readings that are not in the window before it.
func (d *trackedDisk) addReading(now time.Time, used int64) {
	if used > d.peak {
		d.peak = used
		d.peakAt = now
	}

	outsideWindow := func(r reading) bool { return now.Sub(r.at) > growthWindow || !r.at.Before(now) }
	d.readings = slices.DeleteFunc(d.readings, outsideWindow)
	d.readings = append(d.readings, reading{at: now, used: used, peak: d.peak})
}

// secondsUntilFull returns when the disk will be full if it goes on growing, or 0 if it does not grow.
func (d *trackedDisk) secondsUntilFull(now time.Time, free int64) int64 {
	if len(d.readings) < minReadings {
		return 0
	}

	oldest := d.readings[0]
	deepest := slices.MaxFunc(d.readings, func(a, b reading) int { return cmp.Compare(a.belowPeak(), b.belowPeak()) })
	growth := d.peak - oldest.peak - toothMargin*deepest.belowPeak()
	if growth <= 0 {
		return 0
	}

	// If the peak has stood still for long, compared with the time left, the growth was a burst that has ended.
	// Without this check a disk would stay "full in 19 s" after the writes have stopped.
	secondsLeft := float64(free) / float64(growth) * now.Sub(oldest.at).Seconds()
	if secondsLeft < burstFactor*now.Sub(d.peakAt).Seconds() {
		return 0
	}

	// The result is rounded up, because 0 means that there is no forecast.
	return int64(min(secondsLeft, maxForecastSeconds)) + 1
}
