package upstream;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import kafka.server.ControllerServer;
import org.slf4j.LoggerFactory;

/** The YAKt process that runs in place of one ControllerServer. */
public final class StandIn {
    private static final Map<ControllerServer, StandIn> ALL = new ConcurrentHashMap<>();

    private final ControllerServer server;
    private volatile Process process;
    private volatile boolean started;
    private Path log;

    private StandIn(ControllerServer server) {
        this.server = server;
    }

    public static StandIn of(ControllerServer server) {
        return ALL.computeIfAbsent(server, StandIn::new);
    }

    /** Ends what a test has left running. */
    static void killAll() {
        for (StandIn standIn : ALL.values()) {
            Process process = standIn.process;
            if (process != null && standIn.started && !process.isAlive()) {
                Recorder.fails(new AssertionError("YAKt ended by itself, with status " + process.exitValue()));
            } else if (process != null) {
                process.destroyForcibly();
                Fakes.removeMeter();
            }
        }
        ALL.clear();
    }

    public synchronized void start() throws Exception {
        if (process != null) {
            return;
        }
        try {
            Launch launch = new Launch(server);
            Client client = new Client(launch.port(), launch.first, server.config());
            log = Recorder.newLog();
            LoggerFactory.getLogger(ControllerServer.class).info("YAKt logs to {}", log); // tests expect this logger
            process = launch.start(log);
            Fakes.install(server, launch.ports, client);
            if (!launch.waits()) {
                awaitActiveController(client);
                Recorder.controllerRuns();
            }
            started = true;
            server.socketServerFirstBoundPortFuture().complete(launch.port());
        } catch (Exception e) {
            Recorder.doesNotCount("YAKt did not start"); // a test may expect a start to fail, for another reason
            throw e;
        }
    }

    /** Apache's tests fail on a fault of their controller. For YAKt that is any exit but a clean one on request. */
    public synchronized void stop() throws Exception {
        if (process == null) {
            return;
        }
        Fakes.removeMeter();
        boolean ran = process.isAlive();
        process.destroy();
        if (!process.waitFor(30, TimeUnit.SECONDS)) {
            process.destroyForcibly().waitFor();
        }
        if (started && (!ran || process.exitValue() != 0)) {
            Recorder.fails(new AssertionError("YAKt ended " + (ran ? "" : "by itself, ") + "with status " + process.exitValue()));
        }
        if (Files.readString(log).contains("level=ERROR")) {
            Recorder.note("YAKt logged an error");
        }
        process = null;
        started = false;
    }

    private void awaitActiveController(Client client) throws Exception {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
        IOException last = null;
        while (!process.waitFor(10, TimeUnit.MILLISECONDS)) {
            try {
                JsonNode metadata = client.metadata();
                if (metadata.path("controllerId").asInt(-1) >= 0 && metadata.path("features").has("metadata.version")) {
                    return;
                }
            } catch (IOException e) {
                last = e;
            }
            if (System.nanoTime() > deadline) {
                throw new IllegalStateException("there is no active controller", last);
            }
        }
        process = null;
        throw new IllegalStateException("YAKt did not start: " + Files.readString(log).split("\n", 3)[2]);
    }
}
