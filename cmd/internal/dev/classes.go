package dev

// This file gives the brokers the class archive in the user's cache, and writes it after the first start with a release.
// Any failure only makes the next start slower.

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"yakt/cmd/jvm"
)

const (
	// recordingTime is how long the brokers record their classes after the start. The archive then also has those for the
	// first requests of clients, and its writer does not compete with these for the CPU.
	recordingTime = 5 * time.Second
	// writeTimeout ends a JVM that hangs. It needs some seconds to write an archive.
	writeTimeout = 5 * time.Minute
)

// classCache is a cluster's use of the cache. The zero value uses none.
type classCache struct {
	// archive is nil if the cache is unusable.
	archive *jvm.Archive
	report  func(line string)
	// lists has the files in which the brokers record their classes. It is empty if the archive exists.
	lists []string

	// These are set by saveSoon. Closing hurry ends the recordingTime, and done is closed when the writer has ended.
	hurry, done chan struct{}
	abort       context.CancelFunc
}

func (c *classCache) open(java jvm.Java, release jvm.Release, tls TLSMode, report func(line string)) {
	c.report = report
	var archive jvm.Archive
	cache, err := jvm.CacheDir("classes")
	if tls != NoTLS { // An archive of a start without TLS lacks those classes.
		cache = filepath.Join(cache, "tls")
	}
	if err == nil {
		archive, err = jvm.FindArchive(cache, java, release)
	}
	if err != nil {
		report(fmt.Sprintf("The brokers start more slowly, because there is no safe cache for their classes: %v.", err))
		return
	}
	c.archive = &archive
}

// options returns the JVM's options for the archive, if that exists.
func (c *classCache) options() []string {
	if c.archive == nil {
		return nil
	}
	return c.archive.Use()
}

// optionsForFirstStart is options for a broker that can record its classes in its folder, if there is no archive yet.
func (c *classCache) optionsForFirstStart(dir string) []string {
	if options := c.options(); options != nil || c.archive == nil {
		return options
	}
	c.lists = append(c.lists, filepath.Join(dir, classListFile))
	return []string{jvm.RecordClasses(classListFile)} // In a whole path, the JVM would replace %p and %t.
}

// saveSoon writes the archive in the background, if the brokers are recording. The writer's output goes to a log.
func (c *classCache) saveSoon(log string) {
	if len(c.lists) == 0 {
		return
	}
	ctx, abort := context.WithTimeout(context.Background(), recordingTime+writeTimeout)
	c.hurry, c.done, c.abort = make(chan struct{}), make(chan struct{}), abort

	go func() {
		defer close(c.done)
		select {
		case <-time.After(recordingTime):
		case <-c.hurry:
		}
		err := c.archive.Write(c.lists, func(cmd *exec.Cmd) error { return runToEnd(ctx, log, cmd) })
		if err != nil && ctx.Err() != context.Canceled {
			c.report(fmt.Sprintf("The brokers' classes were not saved, so the next start will be as slow: %v.", err))
		}
	}()
}

func runToEnd(ctx context.Context, log string, cmd *exec.Cmd) error {
	p, err := startProcess("Java", log, cmd)
	if err != nil {
		return err
	}
	if err := p.wait(ctx); err != nil {
		return err
	}
	if !cmd.ProcessState.Success() {
		return fmt.Errorf("%v, see %s", cmd.ProcessState, log)
	}
	return nil
}

// isSaving reports whether finish would have to wait.
func (c *classCache) isSaving() bool { return c.done != nil && !isClosed(c.done) }

// finish waits until the archive is written. It gives that up if ctx ends.
func (c *classCache) finish(ctx context.Context) {
	if c.done == nil {
		return
	}
	defer c.abort()
	defer context.AfterFunc(ctx, c.abort)()
	close(c.hurry)
	<-c.done
}
