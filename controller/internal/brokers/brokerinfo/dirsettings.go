package brokerinfo

// This file reads what a broker's properties file says about its log directories.

import (
	"cmp"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
)

const metadataDirKey = "metadata.log.dir"

// DirSettings is what the properties file of a broker's process says about its directories.
type DirSettings struct {
	// LogDirs has the paths as the file spells them, which DescribeLogDirs may not.
	LogDirs []string
	// MetadataDir is the directory of the broker's copy of the metadata log.
	MetadataDir string
	// Cordoned is the file's cordoned.log.dirs.
	Cordoned string
}

// DirSettings returns the settings of a broker's process, if it has told them. It never waits.
func (c *ConfigCache) DirSettings(b *image.Broker) (_ DirSettings, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[process{b.ID, b.Epoch}]
	if e == nil || e.configs == nil || len(e.configs.LogDirs) == 0 {
		return DirSettings{}, false
	}

	logDirs, static := e.configs.LogDirs, e.configs.Static
	return DirSettings{LogDirs: logDirs, MetadataDir: cmp.Or(static[metadataDirKey], logDirs[0]), Cordoned: static[goals.CordonConfig]}, true
}
