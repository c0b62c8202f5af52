package apache

// Libs returns the directory with the jars of a release of Kafka, and downloads them if necessary.
func Libs(version string) (string, error) { return fetch(version) }
