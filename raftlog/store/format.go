package store

import "github.com/cockroachdb/pebble/v2"

// pebbleFormat is the format of the database. Pebble raises a database to the format that it is
// asked for and can never lower it again. So this is a fixed format and not pebble.FormatNewest:
// otherwise an update of Pebble would lock every earlier release out of the directory.
const pebbleFormat = pebble.FormatValueSeparation
