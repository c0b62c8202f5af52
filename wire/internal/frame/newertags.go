package frame

import "github.com/twmb/franz-go/pkg/kmsg"

// This file works around github.com/twmb/franz-go/pkg/kmsg v1.15.3. AppendTo writes a tagged field
// in every flexible version, although some fields exist only since a later one. Apache's brokers
// exit when they read such a tag. Delete this file and its test when AppendTo checks the version.

// clearNewerTags removes the tagged fields that a version of a response does not have.
func clearNewerTags(resp kmsg.Response, version int16) {
	switch r := resp.(type) {
	case *kmsg.FetchResponse:
		if version < 16 {
			r.Brokers = nil
		}
	case *kmsg.FetchSnapshotResponse:
		if version < 1 {
			r.NodeEndpoints = nil
		}
	}
}
