import java.io.*;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.*;

import kafka.network.ConnectionQuotas;
import kafka.server.*;
import kafka.server.metadata.*;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.network.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.security.auth.*;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.kafka.common.security.token.delegation.DelegationToken;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.internals.*;
import org.apache.kafka.coordinator.group.GroupConfigManager;
import org.apache.kafka.image.*;
import org.apache.kafka.image.loader.*;
import org.apache.kafka.image.publisher.MetadataPublisher;
import org.apache.kafka.image.writer.*;
import org.apache.kafka.metadata.*;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.metadata.publisher.*;
import org.apache.kafka.raft.Batch;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.raft.internals.RecordsIterator;
import org.apache.kafka.security.*;
import org.apache.kafka.server.ClientMetricsManager;
import org.apache.kafka.server.authorizer.*;
import org.apache.kafka.server.common.*;
import org.apache.kafka.server.config.ConfigType;
import org.apache.kafka.server.config.DefaultSupportedConfigChecker;
import org.apache.kafka.server.config.DelegationTokenManagerConfigs;
import org.apache.kafka.server.fault.FaultHandler;
import org.apache.kafka.server.metrics.ClientTelemetryExporterPlugin;
import org.apache.kafka.server.quota.QuotaFactory;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.logging.log4j.LogManager;
import org.apache.logging.log4j.core.LogEvent;
import org.apache.logging.log4j.core.Logger;
import org.apache.logging.log4j.core.appender.AbstractAppender;

/**
 * Passes metadata logs to the classes with which a broker loads and applies them.
 *
 * Standard input has one request for each log: the broker's id, whether to apply the configs of
 * brokers, a checkpoint, and the batches after it. Standard output answers with the findings, and with
 * the records of a snapshot of the final image. Each list begins with its length as a 32-bit integer.
 */
public class Replay {
    /** A broker takes a snapshot after this many batches, so that short-lived states are written too. */
    static final int BATCHES_PER_SNAPSHOT = 100;

    /** A bad config is reported again with each later change of its resource, so findings can be many. */
    static final int MAX_FINDINGS = 200;

    static final MetadataRecordSerde SERDE = MetadataRecordSerde.INSTANCE;
    static final SupportedConfigChecker CONFIG_CHECKER = new DefaultSupportedConfigChecker();

    /** The findings about the current log. */
    static final List<String> findings = new ArrayList<>();

    /** The last offset of the batch that is being applied. */
    static long offset;

    static final FaultHandler FAULTS = (message, cause) -> {
        report(message, cause);
        return new RuntimeException(message, cause);
    };

    public static void main(String[] none) throws IOException {
        reportLoggedErrors();
        DataInputStream in = new DataInputStream(new BufferedInputStream(System.in));
        DataOutputStream out = new DataOutputStream(new BufferedOutputStream(System.out));
        System.setOut(System.err);

        while (true) {
            int brokerId;
            try {
                brokerId = in.readInt();
            } catch (EOFException e) {
                System.exit(0);
                return;
            }
            boolean withBrokerConfigs = in.readBoolean();
            byte[] checkpoint = in.readNBytes(in.readInt());
            byte[] batches = in.readNBytes(in.readInt());

            findings.clear();
            List<byte[]> snapshot = List.of();
            try {
                snapshot = replay(brokerId, withBrokerConfigs, checkpoint, batches);
            } catch (Exception e) {
                report("Cannot go on", e);
            }

            writeAll(out, findings.stream().map(text -> text.getBytes(StandardCharsets.UTF_8)).toList());
            writeAll(out, snapshot);
            out.flush();
        }
    }

    /** Lets one broker follow the log, and starts another one from the first one's final snapshot. */
    static List<byte[]> replay(int id, boolean withBrokerConfigs, byte[] checkpoint, byte[] batches) throws Exception {
        List<byte[]> snapshot;
        try (Broker follower = new Broker(id, withBrokerConfigs)) {
            offset = -1;
            if (checkpoint.length > 0) {
                follower.load(read(checkpoint).stream().flatMap(batch -> batch.records().stream()).toList());
            }
            int count = 0;
            for (Batch<ApiMessageAndVersion> batch : read(batches)) {
                offset = batch.lastOffset();
                follower.follow(batch);
                count++;
                if (count % BATCHES_PER_SNAPSHOT == 0) {
                    follower.snapshot();
                    follower.serveClients();
                }
            }
            snapshot = follower.snapshot();
        }

        try (Broker restarted = new Broker(id, withBrokerConfigs)) {
            restarted.load(snapshot.stream().map(Replay::decode).toList());
            restarted.serveClients();
        }
        return snapshot;
    }

    /** Has the parts of a broker that depend on the metadata, without sockets and logs. */
    static class Broker implements AutoCloseable {
        final int id;
        final KafkaConfig config;
        final Metrics metrics = new Metrics();
        final QuotaFactory.QuotaManagers quotas;
        final ConnectionQuotas connections;
        final ClientMetricsManager clientMetrics;
        final StandardAuthorizer authorizer = new StandardAuthorizer();
        final KRaftMetadataCache cache;
        final List<MetadataPublisher> publishers;
        final MetadataBatchLoader loader;

        Broker(int id, boolean withBrokerConfigs) {
            this.id = id;
            Properties file = new Properties();
            file.putAll(Map.of("process.roles", "broker", "node.id", "" + id, "controller.listener.names", "CONTROLLER",
                "controller.quorum.bootstrap.servers", "localhost:1", "delegation.token.secret.key", "key"));
            config = KafkaConfig.fromProps(file, false);
            config.dynamicConfig().initialize(scala.Option.empty());

            quotas = QuotaFactory.instantiate(config, metrics, Time.SYSTEM, "", "broker");
            connections = new ConnectionQuotas(config, Time.SYSTEM, metrics);
            clientMetrics = new ClientMetricsManager(new ClientTelemetryExporterPlugin(), 1024, Time.SYSTEM, metrics);
            cache = new KRaftMetadataCache(id, () -> KRaftVersion.KRAFT_VERSION_1);
            authorizer.configure(Map.of());
            Plugin<Authorizer> plugin = Plugin.wrapInstance(authorizer, metrics, "authorizer.class.name");
            authorizer.completeInitialLoad();

            DelegationTokenCache tokens = new DelegationTokenCache(ScramMechanism.mechanismNames());
            publishers = List.of(
                new DynamicConfigPublisher(config, FAULTS, configHandlers(withBrokerConfigs), "broker"),
                new DynamicClientQuotaPublisher(id, FAULTS, "broker", new ClientQuotaMetadataManager(quotas, connections)),
                new ScramPublisher(id, FAULTS, "broker", new CredentialProvider(ScramMechanism.mechanismNames(), tokens)),
                new DelegationTokenPublisher(id, FAULTS, "broker", tokenManager(tokens)),
                new AclPublisher(id, FAULTS, "broker", Optional.of(plugin)));
            loader = new MetadataBatchLoader(new LogContext(), Time.SYSTEM, FAULTS, this::publish, CONFIG_CHECKER);
        }

        /** Derives no SCRAM credentials from the secret of a token. That cannot fail, and would take most of the time. */
        DelegationTokenManager tokenManager(DelegationTokenCache tokens) {
            return new DelegationTokenManager(new DelegationTokenManagerConfigs(config), tokens) {
                @Override
                public void updateToken(DelegationToken token) {
                    tokens.updateCache(token, Map.of());
                }
            };
        }

        scala.collection.immutable.Map<ConfigType, ConfigHandler> configHandlers(boolean withBrokerConfigs) {
            GroupConfigManager groups = new GroupConfigManager(config.groupCoordinatorConfig(), config.shareGroupConfig());
            Map<ConfigType, ConfigHandler> handlers = new HashMap<>();
            handlers.put(ConfigType.TOPIC, this::applyTopicConfigs);
            handlers.put(ConfigType.GROUP, groups::updateGroupConfig);
            handlers.put(ConfigType.CLIENT_METRICS, new ClientMetricsConfigHandler(clientMetrics));
            if (withBrokerConfigs) {
                BrokerConfigHandler own = new BrokerConfigHandler(config, quotas);
                handlers.put(ConfigType.BROKER, (name, configs) -> {
                    own.processConfigChanges(name, configs);
                    new LogConfig(config.extractLogConfigMap());
                });
            }
            return scala.collection.immutable.Map.from(scala.jdk.javaapi.CollectionConverters.asScala(handlers));
        }

        /** Does the steps of TopicConfigHandler that need no log on a disk. */
        void applyTopicConfigs(String topic, Properties configs) {
            LogConfig log = LogConfig.fromProps(config.extractLogConfigMap(), configs);
            LogConfig.validateRemoteStorageOnlyIfSystemEnabled(log.values(), false, true);
            LogConfig.validateRetentionConfigsWhenRemoteCopyDisabled(log.values(), log.remoteStorageEnable());

            TopicConfigHandler handler = new TopicConfigHandler(null, config, quotas);
            for (String role : List.of("leader", "follower")) {
                String key = role + ".replication.throttled.replicas";
                if (!configs.getProperty(key, "").isEmpty()) {
                    handler.parseThrottledPartitions(configs, id, key);
                }
            }
        }

        void follow(Batch<ApiMessageAndVersion> batch) {
            loader.loadBatch(batch, LeaderAndEpoch.UNKNOWN);
            loader.maybeFlushBatches(LeaderAndEpoch.UNKNOWN, true);
        }

        void load(List<ApiMessageAndVersion> snapshot) {
            MetadataDelta delta = new MetadataDelta.Builder()
                .setImage(MetadataImage.EMPTY).setSupportedConfigChecker(CONFIG_CHECKER).build();
            snapshot.forEach(record -> delta.replay(record.message()));
            delta.finishSnapshot();

            MetadataProvenance provenance = new MetadataProvenance(offset, 0, 0, true);
            MetadataImage image = delta.apply(provenance);
            loader.resetToImage(image);
            publish(delta, image, new SnapshotManifest(provenance, 0));
        }

        void publish(MetadataDelta delta, MetadataImage image, LoaderManifest manifest) {
            cache.setImage(image);
            if (delta.topicsDelta() != null) {
                delta.topicsDelta().localChanges(id);
            }
            publishers.forEach(publisher -> publisher.onMetadataUpdate(delta, image, manifest));
        }

        /** Returns the encoded records of a snapshot. */
        List<byte[]> snapshot() {
            MetadataImage image = cache.currentImage();
            RecordListWriter writer = new RecordListWriter();
            image.write(writer, new ImageWriterOptions.Builder(image).build());
            return writer.records().stream().map(Replay::encode).toList();
        }

        /** Reads the metadata as the requests of clients do. The authorizer parses ACLs only then. */
        void serveClients() throws IOException {
            ListenerName listener = new ListenerName("PLAINTEXT");
            cache.getTopicMetadata(cache.getAllTopics(), listener, false, false);
            cache.getAliveBrokerNodes(listener);
            cache.features();
            cache.describeClientQuotas(new DescribeClientQuotasRequestData());
            cache.describeScramCredentials(new DescribeUserScramCredentialsRequestData());

            RequestContext client = new RequestContext(new RequestHeader(ApiKeys.METADATA, (short) 1, "client", 1), "1",
                InetAddress.getByName("192.0.2.1"), new KafkaPrincipal("User", "alice"), listener,
                SecurityProtocol.PLAINTEXT, ClientInformation.EMPTY, false);

            // Each ACL is tried alone, so that no other one decides before it has been parsed.
            var acls = cache.currentImage().acls().acls();
            for (var entry : acls.entrySet()) {
                var acl = entry.getValue();
                authorizer.loadSnapshot(java.util.Map.of(entry.getKey(), acl));
                ResourcePattern resource = new ResourcePattern(acl.resourceType(), acl.resourceName(), PatternType.LITERAL);
                authorizer.authorize(client, List.of(new Action(AclOperation.DESCRIBE, resource, 1, false, false)));
            }

            // Then all of them decide together, on each resource that has a plain name.
            authorizer.loadSnapshot(acls);
            for (var acl : acls.values()) {
                if (!acl.resourceName().matches("[A-Za-z0-9._-]+")) {
                    continue;
                }
                ResourcePattern resource = new ResourcePattern(acl.resourceType(), acl.resourceName(), PatternType.LITERAL);
                authorizer.authorize(client, List.of(new Action(AclOperation.DESCRIBE, resource, 1, false, false)));
            }
        }

        @Override
        public void close() throws Exception {
            quotas.shutdown();
            connections.close();
            clientMetrics.close();
            metrics.close();
        }
    }

    static List<Batch<ApiMessageAndVersion>> read(byte[] bytes) {
        MemoryRecords records = MemoryRecords.readableRecords(ByteBuffer.wrap(bytes));
        List<Batch<ApiMessageAndVersion>> batches = new ArrayList<>();
        try (var all = new RecordsIterator<>(records, SERDE, BufferSupplier.create(), 8 << 20, true, new LogContext())) {
            all.forEachRemaining(batches::add);
        }
        return batches;
    }

    static byte[] encode(ApiMessageAndVersion record) {
        ObjectSerializationCache sizes = new ObjectSerializationCache();
        ByteBuffer buffer = ByteBuffer.allocate(SERDE.recordSize(record, sizes));
        SERDE.write(record, sizes, new ByteBufferAccessor(buffer));
        return buffer.array();
    }

    static ApiMessageAndVersion decode(byte[] bytes) {
        return SERDE.read(new ByteBufferAccessor(ByteBuffer.wrap(bytes)), bytes.length);
    }

    static void writeAll(DataOutputStream out, List<byte[]> items) throws IOException {
        out.writeInt(items.size());
        for (byte[] item : items) {
            out.writeInt(item.length);
            out.write(item);
        }
    }

    static void report(String message, Throwable cause) {
        StringBuilder text = new StringBuilder("offset " + offset + ": " + shortened(message));
        for (Throwable t = cause; t != null; t = t.getCause()) {
            text.append(": ").append(shortened(t.toString()));
        }
        if (findings.size() < MAX_FINDINGS) {
            findings.add(text.toString());
        }
    }

    static String shortened(String text) {
        return text.length() <= 400 ? text : text.substring(0, 400) + "...";
    }

    /** Some publishers only log that they cannot apply a change. The default level of the log is ERROR. */
    static void reportLoggedErrors() {
        AbstractAppender appender = new AbstractAppender("findings", null, null, true, null) {
            @Override
            public void append(LogEvent event) {
                report(event.getMessage().getFormattedMessage(), event.getThrown());
            }
        };
        appender.start();
        Logger root = (Logger) LogManager.getRootLogger();
        List.copyOf(root.getAppenders().values()).forEach(root::removeAppender);
        root.addAppender(appender);
    }
}
