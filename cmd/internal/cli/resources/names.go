package resources

// This file has what the shell's completion needs from a cluster.

import (
	"context"
	"net/url"

	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
)

// TopicNames returns the names of the topics that contain a text.
func TopicNames(ctx context.Context, flags client.Flags, search string) ([]string, error) {
	cluster, err := flags.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}
	topics, err := readList[api.TopicSummary](ctx, cluster, topicsPath, "topics", url.Values{"search": {search}})

	var names []string
	for _, t := range topics.fields() {
		names = append(names, t.Name)
	}
	return names, err
}
