package upstream;

import static net.bytebuddy.matcher.ElementMatchers.isConstructor;
import static net.bytebuddy.matcher.ElementMatchers.named;
import static net.bytebuddy.matcher.ElementMatchers.namedOneOf;

import java.lang.instrument.Instrumentation;
import java.util.List;
import java.util.Optional;
import kafka.server.ControllerServer;
import net.bytebuddy.agent.builder.AgentBuilder;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.asm.ModifierAdjustment;
import net.bytebuddy.description.method.MethodDescription;
import net.bytebuddy.description.modifier.TypeManifestation;
import net.bytebuddy.matcher.ElementMatcher;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.test.TestKitNode;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.Type;
import org.apache.kafka.raft.DynamicVoters;
import org.junit.jupiter.api.AssertionFailureBuilder;

/** Changes a few methods of Kafka as they are loaded. No test class is changed. */
public final class Agent {
    /** The binary of YAKt, or "apache" to leave Apache's controller in place. */
    static final String CONTROLLER = System.getProperty("upstream.controller");

    private static AgentBuilder changes = new AgentBuilder.Default().disableClassFormatChanges()
        .with(AgentBuilder.Listener.StreamWriting.toSystemError().withErrorsOnly());

    public static void premain(String ignored, Instrumentation jvm) {
        String controller = "kafka.server.ControllerServer";
        String invocation = "org.apache.kafka.common.test.junit.RaftClusterInvocationContext";
        change(invocation, isConstructor(), Split.class);
        change(invocation, named("getDisplayName"), Label.class);
        change("org.junit.jupiter.api.AssertionFailureBuilder", named("buildAndThrow"), Assertion.class);
        if (CONTROLLER.equals("apache")) {
            change(controller, named("startup"), Count.class);
        } else {
            change("org.apache.kafka.metadata.storage.Formatter", named("run"), Format.class);
            change(controller, named("startup"), Start.class);
            change(controller, named("shutdown"), Stop.class);
            change(controller, namedOneOf("metrics", "kafkaYammerMetrics"), Idle.class);
            change("org.apache.kafka.controller.QuorumController", isConstructor(), Intruder.class);
            change("org.apache.kafka.common.test.TestKitNode", named("metadataDirectoryId"), DirectoryId.class);
            changes = changes.type(namedOneOf( // Fakes extends these final classes
                    "org.apache.kafka.raft.KafkaRaftClient", "org.apache.kafka.controller.QuorumController"))
                .transform((b, t, l, m, p) -> b.visit(new ModifierAdjustment().withTypeModifiers(TypeManifestation.PLAIN)));
        }
        changes.installOn(jvm);
    }

    private static void change(String type, ElementMatcher<MethodDescription> method, Class<?> advice) {
        changes = changes.type(named(type)).transform(new AgentBuilder.Transformer.ForAdvice()
            .withExceptionHandler(Advice.ExceptionHandler.Default.RETHROWING).advice(method, advice.getName()));
    }

    /** YAKt is never a broker. So a test that only asks for combined nodes gets separate ones. */
    static class Split {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(1) ClusterConfig config,
                          @Advice.Argument(value = 2, readOnly = false) boolean combined) {
            combined = combined && config.clusterTypes().contains(Type.KRAFT);
        }
    }

    static class Label {
        @Advice.OnMethodExit
        static void exit(@Advice.FieldValue("clusterConfig") ClusterConfig config,
                         @Advice.Return(readOnly = false) String name) {
            name = config.clusterTypes().contains(Type.KRAFT) ? name : name.concat(" (split)");
        }
    }

    static class Assertion {
        @Advice.OnMethodEnter(skipOn = Advice.OnNonDefaultValue.class)
        static boolean enter(@Advice.This AssertionFailureBuilder failure) {
            return Recorder.goesOnAfter(failure.build());
        }
    }

    static class Count {
        @Advice.OnMethodExit
        static void exit() {
            Recorder.controllerRuns();
        }
    }

    /** The formatted directory has neither the passwords of users nor, in plain text, the voters. */
    static class Format {
        @Advice.OnMethodExit
        static void exit(@Advice.FieldValue("metadataLogDirectory") Optional<String> dir,
                         @Advice.FieldValue("scramArguments") List<String> users,
                         @Advice.FieldValue("initialControllers") Optional<DynamicVoters> voters) {
            Launch.formatted(dir, users, voters);
        }
    }

    /** YAKt chooses the id of its directory itself. */
    static class DirectoryId {
        @Advice.OnMethodExit
        static void exit(@Advice.This TestKitNode node, @Advice.Return(readOnly = false) Uuid id) throws Exception {
            id = Launch.directoryId(node.metadataDirectory()).orElse(id);
        }
    }

    /** These objects exist although no controller uses them. They would answer a test in place of YAKt. */
    static class Idle {
        @Advice.OnMethodEnter
        static void enter(@Advice.Origin("#t.#m") String method) {
            Fakes.refuseToTests(method);
        }
    }

    /** A test can build Apache's controller without a ControllerServer. */
    static class Intruder {
        @Advice.OnMethodEnter
        static void enter() {
            Recorder.doesNotCount("Apache's controller ran");
        }
    }

    static class Start {
        @Advice.OnMethodEnter(skipOn = Advice.OnNonDefaultValue.class)
        static boolean enter(@Advice.This ControllerServer server) throws Exception {
            StandIn.of(server).start();
            return true;
        }
    }

    static class Stop {
        @Advice.OnMethodEnter(skipOn = Advice.OnNonDefaultValue.class)
        static boolean enter(@Advice.This ControllerServer server) throws Exception {
            StandIn.of(server).stop();
            return true;
        }
    }
}
