package api

// PreviewTopicsRequest is the body of POST /v1/previews/topics.
type PreviewTopicsRequest struct {
	Topics []CreateTopicRequest `json:"topics" doc:"The topics in the order of their creation, each as in the body of POST /v1/topics."`
}

// IsPreview reports that the request is always a dry run.
func (PreviewTopicsRequest) IsPreview() bool { return true }

// TopicPreviews is the response to POST /v1/previews/topics.
type TopicPreviews struct {
	Offset int64          `json:"offset" doc:"The response shows the metadata up to this offset."`
	Failed int            `json:"failed" doc:"The number of topics that would be refused."`
	Topics []TopicPreview `json:"topics" doc:"The outcome for each topic, in the order of the request."`
}

// TopicPreview is the outcome for one of those topics.
type TopicPreview struct {
	Name    string        `json:"name"`
	Created *CreatedTopic `json:"created" doc:"What POST /v1/topics with validateOnly would answer. Null if the topic would be refused."`
	Error   string        `json:"error,omitempty" doc:"The name of Kafka's error, such as TOPIC_ALREADY_EXISTS, if the topic would be refused."`
	Detail  string        `json:"detail,omitempty" doc:"Why the topic would be refused."`
}
