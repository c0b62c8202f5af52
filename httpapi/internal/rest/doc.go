// Package rest has the parts of the HTTP API that need neither a controller nor a route: how a body becomes a struct, how a
// value or a failure becomes a response, and how Go types become the schemas of /openapi.json.
//
//	parse.go     from a body to a struct, strictly; values.go parses each field
//	envelope.go  the same for the bodies of the original YAKt
//	problem.go   the responses to failed requests, and the HTTP status of each Kafka error
//	encode.go    JSON that is safe on a terminal
//	schema.go    schemas, by the rules of parse.go and encoding/json
//	minrate.go   deadlines that move with the progress of a body
package rest
