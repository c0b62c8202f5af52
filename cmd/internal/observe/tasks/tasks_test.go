package tasks

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestTaskIsFailingWhileItsFailuresLast(t *testing.T) {
	for story, want := range map[string]bool{
		"fail 30s":                     false,
		"fail 1s fail 1s fail 30s":     false,
		"fail 5s fail 5s fail":         true,
		"fail 5s fail 5s fail ok":      false,
		"fail 5s ok 5s fail":           false,
		"fail 10s fail 59s":            true,
		"fail 10s fail 61s":            false,
		"fail 1h fail 2h":              true,
		"fail 100h fail 4h":            false,
		"fail 10s fail 61s fail other": true,
	} {
		synctest.Test(t, func(t *testing.T) {
			var tracker Tracker
			for step := range strings.FieldsSeq(story) {
				switch step {
				case "fail":
					tracker.Report("write", errors.New("no space"))
				case "ok":
					tracker.Report("write", nil)
				case "other":
					tracker.Report("read", nil)
				default:
					pause, _ := time.ParseDuration(step)
					time.Sleep(pause)
				}
			}
			if failing := tracker.Failing(); strings.Contains(failing["write"], "no space") != want {
				t.Errorf("%s: the failing tasks are %v", story, failing)
			}
		})
	}
}
