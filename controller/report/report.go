// Package report has what the controller says about brokers, goals and recoveries: the types that its parts fill and that the
// HTTP routes, the health checks and the commands read, and pure functions that derive such facts from an image.
//
// Kafka's own requests that read metadata are in package query. Neither package imports the other.
package report
