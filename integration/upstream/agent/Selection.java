package upstream;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.platform.engine.UniqueId;

/** Decides which tests of the selected classes this JVM runs. The lists come from jvm_test.go. */
public final class Selection implements ExecutionCondition {
    /** The folder of this JVM. */
    static final Path WORK = Path.of(System.getProperty("upstream.work"));
    /** The names of the tests that go on after a failed assertion. */
    static final Set<String> GOING_ON = list("going-on");

    private static final Set<String> WANTED = list("wanted");
    private static final Set<String> DONE = list("done");
    private static final int JVM = Integer.getInteger("upstream.jvm");
    private static final int JVMS = Integer.getInteger("upstream.jvms");

    private static Set<String> list(String file) {
        try {
            return Set.copyOf(Files.readAllLines(WORK.resolve(file)));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** CLASS#METHOD, and #N for the Nth variant. */
    static String name(UniqueId id) {
        List<String> parts = id.getSegments().stream().skip(1).map(UniqueId.Segment::getValue).toList();
        return String.join("#", parts).replaceAll("\\(.*\\)", "").replace("##", "#");
    }

    static String method(UniqueId id) {
        return name(id).replaceAll("#\\d+$", "");
    }

    /** Whether a class, a method or a variant is wanted, has no result yet, and is in this JVM's share. */
    static boolean takes(UniqueId id) {
        String name = name(id) + "#";
        return !DONE.contains(id.toString())
            && WANTED.stream().map(w -> w + "#").anyMatch(w -> w.startsWith(name) || name.startsWith(w))
            && (id.getLastSegment().getType().endsWith("class") || Math.floorMod(method(id).hashCode(), JVMS) == JVM);
    }

    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
        UniqueId id = UniqueId.parse(context.getUniqueId());
        if (!takes(id)) {
            return ConditionEvaluationResult.disabled("not selected");
        }
        if (context.getDisplayName().contains("Type=Raft-Combined")) {
            return ConditionEvaluationResult.disabled("combined nodes; its twin has separate ones");
        }
        if (Boolean.getBoolean("upstream.dry") && id.getLastSegment().getType().matches("method|test-template-invocation")) {
            return ConditionEvaluationResult.disabled("dry run");
        }
        return ConditionEvaluationResult.enabled(null);
    }
}
