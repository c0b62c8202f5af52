package dev

// This file has the settings of the brokers and their JVMs. Those that decide durability and failover keep Kafka's defaults:
// sessions, heartbeats, replication, flushes and elections work as in production.

import (
	"fmt"
	"maps"
	"os"
	"strconv"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/jvm"
	"yakt/records"
)

// jvmOptions trade the peak throughput of a JVM for a short start and little memory.
var jvmOptions = []string{
	"-Xmx1g", "-Xms64m",
	"-XX:TieredStopAtLevel=1", // The optimizing compiler would cost more than it saves in the first minutes.
	"-XX:+UseSerialGC",
	"-XX:MetaspaceSize=256m", // Otherwise loading the classes causes several full collections.
	"-Djava.awt.headless=true",
	// Each of Kafka's network clients puts the PEM key into a store in memory. Its encryption with an empty password protects nothing.
	"-Dkeystore.pkcs12.keyPbeIterationCount=1",
	"-Djava.io.tmpdir=" + tempFolder, // A killed JVM leaves the native libraries for compression there.
}

// These are the names in a broker's folder, which is the working directory of its JVM.
const (
	dataFolder     = "data"
	tempFolder     = "tmp"
	propertiesFile = "broker.properties"
	logFile        = "broker.log"
	classListFile  = "classes.txt"
	log4j1File     = "log4j.properties"
)

// quietLoggers log only warnings. They would push the cause of a failed start out of the log's end, with hundreds of configs
// and with ten lines a second.
var quietLoggers = []string{
	"org.apache.kafka.common.config.AbstractConfig", "kafka.server.KafkaConfig", "org.apache.kafka.image.loader.MetadataLoader",
}

// logSettings returns the JVM's options and the content of log4j1File, which send a broker's log to its output. Kafka 3.9
// reads the file. Kafka 4 gets the simple logger of Log4j 2, because the full one takes a quarter of a broker's start.
func logSettings() (options []string, log4j1 map[string]string) {
	const simple = "-Dorg.apache.logging.log4j.simplelog."
	options = []string{
		"-Dlog4j.configuration=file:" + log4j1File,
		"-Dlog4j2.loggerContextFactory=org.apache.logging.log4j.simple.SimpleLoggerContextFactory",
		simple + "level=INFO",
		simple + "showdatetime=true",
		simple + "dateTimeFormat=HH:mm:ss.SSS",
	}
	log4j1 = map[string]string{
		"log4j.rootLogger":                            "INFO, out",
		"log4j.appender.out":                          "org.apache.log4j.ConsoleAppender",
		"log4j.appender.out.layout":                   "org.apache.log4j.PatternLayout",
		"log4j.appender.out.layout.ConversionPattern": "%d{HH:mm:ss.SSS} %p %c{1} %m%n",
	}
	for _, logger := range quietLoggers {
		options = append(options, simple+logger+".level=WARN")
		log4j1["log4j.logger."+logger] = "WARN"
	}
	return options, log4j1
}

// ownKeys has the properties that place a broker in its cluster, its folder and on the loopback interface.
var ownKeys = []string{
	"process.roles", "node.id", "broker.id", "log.dir", "log.dirs", "metadata.log.dir",
	"listeners", "advertised.listeners", "listener.security.protocol.map", "inter.broker.listener.name", "security.inter.broker.protocol",
	"controller.listener.names", "controller.quorum.bootstrap.servers", "controller.quorum.voters",
}

// checkOverrides refuses the properties that a user cannot choose.
func checkOverrides(overrides map[string]string) error {
	for _, key := range ownKeys {
		if _, isSet := overrides[key]; isSet {
			return fmt.Errorf("the property %s cannot be set, because YAKt chooses each broker's id, directory and listeners", key)
		}
	}
	for key := range overrides {
		if strings.HasPrefix(key, config.PrefixOf(externalListener)) {
			return fmt.Errorf("the property %s cannot be set, because the external listener demands the same login as the others", key)
		}
	}
	return nil
}

// properties returns the content of a broker's properties file.
func (bs *Brokers) properties(b *broker) map[string]string {
	replicas := strconv.Itoa(min(3, len(bs.brokers)))
	minISR := strconv.Itoa(min(2, len(bs.brokers)))

	properties := map[string]string{
		"process.roles":                       "broker",
		"node.id":                             fmt.Sprint(b.id),
		"log.dirs":                            dataFolder,
		"controller.listener.names":           controllerListener,
		"controller.quorum.bootstrap.servers": strings.Join(bs.quorum.Addrs, ","),

		// Before Kafka 4.1, the controller stores no min.insync.replicas, so each broker needs its own.
		"offsets.topic.replication.factor":                 replicas,
		"transaction.state.log.replication.factor":         replicas,
		"share.coordinator.state.topic.replication.factor": replicas,
		"min.insync.replicas":                              minISR,
		"transaction.state.log.min.isr":                    minISR,
		"share.coordinator.state.topic.min.isr":            minISR,

		// These save 147 partitions, three seconds for each new group, and 120 MiB for each broker.
		"offsets.topic.num.partitions":                 "1",
		"transaction.state.log.num.partitions":         "1",
		"share.coordinator.state.topic.num.partitions": "1",
		"group.initial.rebalance.delay.ms":             "0",
		"log.cleaner.dedupe.buffer.size":               strconv.Itoa(8 << 20),
	}
	// Before Kafka 4.3, a broker gives the topics that it creates automatically one replica. Later ones warn of this property.
	if kafka43, _ := records.ParseMetadataVersion("4.3"); bs.release.MetadataVersion < kafka43 {
		properties["default.replication.factor"] = replicas
	}
	maps.Copy(properties, bs.listenerProperties(b))
	maps.Copy(properties, bs.options.Properties)
	maps.Copy(properties, b.overrides)
	return properties
}

// ControllerProperties returns the properties with which a controller suits the brokers.
func (bs *Brokers) ControllerProperties() map[string]string {
	properties := bs.options.Security.queryProperties(bs.options.Dir)
	// Even without that listener: until a broker has registered again, the metadata has its addresses of the last start.
	properties[config.IgnoredListenersKey] = externalListener
	for key, value := range bs.options.Properties {
		if config.IsClusterKey(key) {
			properties[key] = value
		}
	}
	return properties
}

// NewClusterArgs returns the flags with which a controller creates a cluster for the brokers' release.
func (bs *Brokers) NewClusterArgs() []string {
	return []string{"--metadata-version", bs.release.MetadataVersion.String()}
}

// writeProperties writes a file for its owner alone, because it may contain passwords and keys.
func writeProperties(path string, properties map[string]string) error {
	return os.WriteFile(path, []byte(jvm.PropertiesText(properties)), 0o600)
}
