package upstream;

import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import kafka.server.ControllerServer;
import org.apache.kafka.common.Endpoint;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.raft.DynamicVoter;
import org.apache.kafka.raft.DynamicVoters;
import org.apache.kafka.server.common.Feature;
import scala.jdk.javaapi.CollectionConverters;

/** Turns what a test has prepared for Apache's controller into a file and a command line for YAKt. */
public final class Launch {
    private record Format(List<String> users, Collection<DynamicVoter> voters) {}

    private static final String ANONYMOUS = "User:ANONYMOUS";
    private static final Map<String, Format> FORMATS = new ConcurrentHashMap<>();

    public static void formatted(Optional<String> dir, List<String> users, Optional<DynamicVoters> voters) {
        Format format = new Format(users, voters.map(v -> v.voters().values()).orElse(List.of()));
        dir.ifPresent(d -> FORMATS.put(d, format));
    }

    public static Optional<Uuid> directoryId(String dir) throws IOException {
        Path file = Path.of(dir, "yakt", "meta.properties");
        return !Files.exists(file) ? Optional.empty()
            : Optional.of(Uuid.fromString(Utils.loadProps(file.toString()).getProperty("directory.id")));
    }

    final Map<String, Integer> ports = new LinkedHashMap<>();
    final Endpoint first;
    private final List<String> command = new ArrayList<>(List.of(Agent.CONTROLLER, "server"));
    private final Properties file = new Properties();

    Launch(ControllerServer server) throws Exception {
        server.config().originals().forEach((key, value) -> file.put(key, text(value)));
        List<Endpoint> listeners = CollectionConverters.asJava(server.config().controllerListeners());
        first = listeners.get(0);
        for (Endpoint listener : listeners) {
            takePort(server, listener);
        }
        file.computeIfPresent("controller.quorum.voters", (k, v) -> v.toString().replaceAll(":0$", ":" + port()));
        replacePlugIns();
        // Kafka's tests expect Kafka's defaults.
        file.putIfAbsent("default.replication.factor", "1");
        file.putIfAbsent("min.insync.replicas", "1");

        String dir = server.config().metadataLogDir();
        Format format = FORMATS.getOrDefault(dir, new Format(List.of(), List.of()));
        format.users().forEach(user -> command.add("--add-scram=" + user));
        if (server.config().quorumConfig().voters().isEmpty()) {
            joinDynamicQuorum(format.voters());
        }
        Path config = Path.of(dir, "yakt.properties");
        try (OutputStream out = Files.newOutputStream(config)) {
            file.store(out, null);
        }
        // By default, tests use the first level of the next release, which no controller accepts in production.
        String version = server.bootstrapMetadata().metadataVersion().version().replace("4.5-IV0", "4.4-IV2");
        command.addAll(List.of("--config=" + config, "--data-dir=" + Path.of(dir, "yakt"),
            "--cluster-id=" + server.clusterId(), "--metadata-version=" + version));
        for (Feature feature : Feature.PRODUCTION_FEATURES) {
            if (feature != Feature.KRAFT_VERSION) {
                String name = feature.featureName();
                command.add("--feature=" + name + "=" + server.bootstrapMetadata().featureLevel(name));
            }
        }
    }

    int port() {
        return ports.get(first.listener());
    }

    /** Whether the node is outside the quorum until the test adds it. */
    boolean waits() {
        return command.contains("--wait");
    }

    Process start(Path log) throws IOException {
        Files.writeString(log, command + "\n" + file + "\n");
        ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true)
            .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()));
        String jaas = "java.security.auth.login.config";
        if (System.getProperty(jaas) != null) {
            builder.environment().put("KAFKA_OPTS", "-D" + jaas + "=" + System.getProperty(jaas));
        }
        return builder.start();
    }

    private static String text(Object value) {
        if (value instanceof Collection<?> list) {
            return list.stream().map(Launch::text).collect(Collectors.joining(","));
        }
        return value instanceof Password p ? p.value() : value instanceof Class<?> c ? c.getName() : String.valueOf(value);
    }

    /** A test may have bound the port in advance, and told the brokers about it. */
    private void takePort(ControllerServer server, Endpoint listener) throws IOException {
        String name = listener.listener();
        InetSocketAddress wish = new InetSocketAddress(InetAddress.getLoopbackAddress(), listener.port());
        try (ServerSocketChannel socket = server.sharedServer().socketFactory().openServerSocket(name, wish, -1, -1)) {
            ports.put(name, socket.socket().getLocalPort());
        }
        for (String key : List.of("listeners", "advertised.listeners")) {
            file.computeIfPresent(key,
                (k, v) -> v.toString().replaceAll("(^|,)(" + name + "://[^,]*):0(?=,|$)", "$1$2:" + ports.get(name)));
        }
    }

    private void joinDynamicQuorum(Collection<DynamicVoter> voters) {
        if (voters.size() == 1) {
            command.add("--standalone");
        } else if (voters.size() > 1) {
            file.put("controller.quorum.voters",
                voters.stream().map(v -> v.nodeId() + "@" + v.host() + ":" + v.port()).collect(Collectors.joining(",")));
        } else if (!Boolean.parseBoolean(file.getProperty("controller.quorum.auto.join.enable"))) {
            command.add("--wait");
        }
    }

    /**
     * Many tests use plug-ins only to hand out names or to watch. YAKt refuses them, so they give way to the nearest
     * settings, and the result says so. All other plug-ins stay in the file, and the test fails.
     */
    private void replacePlugIns() throws ClassNotFoundException {
        String authorizer = file.getProperty("authorizer.class.name", "");
        if (!authorizer.isEmpty() && Class.forName(authorizer).getSuperclass() == StandardAuthorizer.class) {
            file.put("authorizer.class.name", StandardAuthorizer.class.getName());
            file.putIfAbsent("super.users", ANONYMOUS);
            Recorder.note("plug-in replaced");
        }
        String builder = file.getProperty("principal.builder.class");
        if (builder == null || first.securityProtocol() != SecurityProtocol.PLAINTEXT) {
            return;
        }
        String brokers = Utils.newInstance(builder, KafkaPrincipalBuilder.class).build(new PlaintextAuthenticationContext(
            InetAddress.getLoopbackAddress(), first.listener())).toString();
        String superUsers = file.getProperty("super.users", "");
        if (List.of(superUsers.split(";")).contains(brokers)) {
            file.put("super.users", superUsers + ";" + ANONYMOUS);
        } else if (!brokers.equals(ANONYMOUS) && !superUsers.equals(ANONYMOUS)) {
            return;
        }
        file.remove("principal.builder.class");
        Recorder.note("plug-in replaced");
    }
}
