package upstream;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.common.utils.Utils;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;

/**
 * Appends a line of JSON for each test to the file of results; results_test.go explains the fields. After a test that
 * hangs or leaks threads it ends the JVM, and jvm_test.go starts another for the remaining tests.
 */
public final class Recorder implements TestExecutionListener {
    /** The exit status after the last test. Any other status means that tests are left. */
    private static final int COMPLETE = 74;
    private static final long HANG_NANOS = 200_000_000_000L;
    private static final Path RESULTS = Path.of(System.getProperty("upstream.results") + ".jsonl");
    private static final Path DETAILS = Path.of(System.getProperty("upstream.results"));

    private static final Set<String> NOTES = new TreeSet<>();
    private static final List<Path> LOGS = new ArrayList<>();
    private static final List<Throwable> PROBLEMS = new ArrayList<>();
    private static TestIdentifier running;
    private static long began;
    private static int controllers;
    private static String uncounted = "";
    private static boolean hasRun;

    public static synchronized void controllerRuns() {
        controllers++;
    }

    public static synchronized void doesNotCount(String reason) {
        uncounted = reason;
    }

    static synchronized void note(String text) {
        NOTES.add(text);
    }

    static synchronized void fails(Throwable problem) {
        PROBLEMS.add(problem);
    }

    static synchronized Path newLog() throws IOException {
        LOGS.add(Files.createTempFile("yakt", ".log"));
        return LOGS.get(LOGS.size() - 1);
    }

    static boolean isTest(StackTraceElement frame) {
        return frame.getFileName() != null && frame.getFileName().matches(".*Test\\.(java|scala)");
    }

    /**
     * A test with a known failure goes on after a failed assertion, so that this one cannot hide the next. Helpers
     * that repeat an assertion until it holds still see it fail.
     */
    public static synchronized boolean goesOnAfter(AssertionError failure) {
        return running != null && Selection.GOING_ON.contains(Selection.method(running.getUniqueIdObject()))
            && Arrays.stream(failure.getStackTrace())
                .noneMatch(f -> f.getMethodName().matches("retry.*|waitForCondition|waitUntilTrue|tryUntil.*"))
            && PROBLEMS.add(failure);
    }

    @Override
    public void testPlanExecutionStarted(TestPlan plan) {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> abort("the test has ended the JVM")));
        Optional<ProcessHandle> parent = ProcessHandle.current().parent();
        Thread watchdog = new Thread(() -> {
            while (parent.equals(ProcessHandle.current().parent())) {
                Utils.sleep(1000);
                abortIfHung();
            }
            exit(1); // the run was interrupted
        }, "junit-watchdog");
        watchdog.setDaemon(true);
        watchdog.start();
    }

    @Override
    public void testPlanExecutionFinished(TestPlan plan) {
        exit(COMPLETE);
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        synchronized (Recorder.class) {
            running = test;
            began = System.nanoTime();
        }
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        if (Selection.takes(test.getUniqueIdObject())) {
            executionStarted(test);
            note(reason);
            finish(test, true, null);
        }
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        Throwable error = result.getThrowable().orElse(null);
        if (!test.isTest() && hasRun && String.valueOf(error).contains("unexpected threads")) {
            System.err.println(test.getUniqueId() + ": " + error);
            exit(1);
        }
        hasRun |= test.isTest();
        if (result.getStatus() == TestExecutionResult.Status.ABORTED) {
            note("its assumption does not hold");
            finish(test, true, null);
        } else if (test.isTest() || error != null) {
            finish(test, false, error);
        }
    }

    private static synchronized void abortIfHung() {
        if (running != null && System.nanoTime() - began > HANG_NANOS) {
            abort("the test hangs");
        }
    }

    private static synchronized void abort(String reason) {
        Throwable problem = new AssertionError(reason);
        Thread.getAllStackTraces().forEach((thread, stack) -> {
            if (thread.getName().equals("main")) {
                problem.setStackTrace(stack);
            }
        });
        if (running != null) {
            finish(running, false, problem);
        }
        exit(1);
    }

    private static void exit(int status) {
        ProcessHandle.current().children().forEach(ProcessHandle::destroyForcibly);
        Runtime.getRuntime().halt(status);
    }

    private static synchronized void finish(TestIdentifier test, boolean skipped, Throwable error) {
        if (error != null) {
            fails(error);
        }
        StandIn.killAll();
        if (test.getDisplayName().endsWith("(split)")) {
            note("split");
        }
        String name = Selection.name(test.getUniqueIdObject());
        ObjectNode result = JsonNodeFactory.instance.objectNode().put("name", name).put("id", test.getUniqueId())
            .put("skipped", skipped).put("seconds", (System.nanoTime() - began) / 1_000_000 / 1e3)
            .put("controllers", controllers).put("uncounted", uncounted);
        NOTES.forEach(result.putArray("notes")::add);
        ArrayNode problems = result.putArray("problems");
        PROBLEMS.forEach(problem -> problems.addObject().put("place", place(problem)).put("text", text(problem)));
        try {
            StringBuilder details = new StringBuilder();
            PROBLEMS.forEach(problem -> details.append(Utils.stackTrace(problem)).append('\n'));
            for (Path log : LOGS) {
                details.append(Files.readString(log)).append('\n');
                Files.delete(log);
            }
            if (!PROBLEMS.isEmpty() || NOTES.toString().contains("YAKt")) {
                Files.writeString(Files.createDirectories(DETAILS).resolve(name + ".txt"), details);
            }
            String line = result + "\n";
            try (var out = Files.newOutputStream(RESULTS, CREATE, APPEND)) { // one write, since JVMs share the file
                out.write(line.getBytes(UTF_8));
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        running = null;
        controllers = 0;
        uncounted = "";
        NOTES.clear();
        LOGS.clear();
        PROBLEMS.clear();
    }

    /** The lines of the tests' sources on the stack, outermost first. A helper's line alone would say too little. */
    private static String place(Throwable problem) {
        return Arrays.stream(problem.getStackTrace()).filter(Recorder::isTest).map(frame -> "" + frame.getLineNumber())
            .reduce((inner, outer) -> outer + ">" + inner).orElse("-");
    }

    private static String text(Throwable problem) {
        String text = problem.toString().replaceAll("\\s+", " ");
        return problem.getCause() == null || text.contains(text(problem.getCause())) ? text
            : text + " Caused by: " + text(problem.getCause());
    }
}
