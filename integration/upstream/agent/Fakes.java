package upstream;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static net.bytebuddy.matcher.ElementMatchers.isDeclaredBy;
import static net.bytebuddy.matcher.ElementMatchers.isPublic;
import static net.bytebuddy.matcher.ElementMatchers.not;

import com.fasterxml.jackson.databind.JsonNode;
import com.yammer.metrics.core.Meter;
import com.yammer.metrics.core.Metric;
import com.yammer.metrics.core.MetricName;
import com.yammer.metrics.core.MetricsRegistry;
import java.io.IOException;
import java.lang.reflect.Constructor;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.ConcurrentHashMap;
import kafka.network.SocketServer;
import kafka.raft.KafkaRaftManager;
import kafka.server.ControllerServer;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.dynamic.scaffold.subclass.ConstructorStrategy;
import net.bytebuddy.implementation.InvocationHandlerAdapter;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.metrics.Quota;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.controller.QuorumController;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.metadata.BrokerRegistrationReply;
import org.apache.kafka.raft.KafkaRaftClient;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.raft.RaftLog;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;
import org.apache.kafka.server.quota.ControllerMutationQuotaManager;
import org.objenesis.ObjenesisHelper;
import scala.Option;

/**
 * The few objects inside a controller that the tests' helpers use. Each answer comes from a request to YAKt, and any
 * other method throws.
 */
@SuppressWarnings("unchecked")
public final class Fakes {
    private interface Answer {
        Object to(Object[] args) throws Exception;
    }

    private static final MetricName UNCLEAN_ELECTIONS =
        new MetricName("kafka.controller", "ControllerStats", "UncleanLeaderElectionsPerSec");
    private static final Map<Class<?>, Class<?>> CLASSES = new ConcurrentHashMap<>();
    private final Client yakt;

    private Fakes(Client yakt) {
        this.yakt = yakt;
    }

    static void install(ControllerServer server, Map<String, Integer> ports, Client yakt) throws Exception {
        Fakes f = new Fakes(yakt);
        Answer stop = a -> { // tests stop only the replication to force an election; YAKt stops as a whole
            StandIn.of(server).stop();
            return null;
        };
        server.socketServer_$eq(fake(SocketServer.class, Map.of(
            "config", a -> server.config(),
            "boundPort", a -> ports.get(((ListenerName) a[0]).value()))));
        server.sharedServer().raftManager_$eq(fake(KafkaRaftManager.class, Map.of(
            "shutdown", stop,
            "client", a -> fake(KafkaRaftClient.class, Map.of("leaderAndEpoch", b -> f.leader(), "shutdown", stop)),
            "raftLog", a -> fake(RaftLog.class, Map.of(
                "endOffset", b -> new LogOffsetMetadata(yakt.metadata().get("offset").asLong()))))));
        server.controller_$eq(fake(QuorumController.class, Map.of(
            "nodeId", a -> server.config().nodeId(),
            "isActive", a -> f.isActive(server.config().nodeId()),
            "waitForReadyBrokers", a -> completedFuture(f.awaitBrokers((int) a[0])),
            "findAllTopicIds", a -> completedFuture(f.topicIds()),
            "findTopicIds", a -> completedFuture(f.topicIds((Collection<String>) a[1])),
            "registerBroker", a -> completedFuture(f.register((BrokerRegistrationRequestData) a[1])),
            "incrementalAlterConfigs", a -> completedFuture(
                f.alter((Map<ConfigResource, Map<String, Map.Entry<OpType, String>>>) a[1], (boolean) a[2])))));
        server.quotaManagers_$eq(quotaManagers(fake(ControllerMutationQuotaManager.class, Map.of(
            "quota", a -> f.mutationQuota((String) a[0])))));
        addMeter(yakt);
        if (!server.config().getString("authorizer.class.name").isEmpty()) {
            Authorizer authorizer = fake(Authorizer.class, Map.of(
                "acls", a -> f.acls((AclBindingFilter) a[0]),
                "createAcls", a -> f.createAcls((List<AclBinding>) a[1]),
                "deleteAcls", a -> f.deleteAcls((List<AclBindingFilter>) a[1])));
            server.authorizerPlugin_$eq(Option.apply(Plugin.wrapInstance(authorizer, null, "authorizer.class.name")));
        }
    }

    /** Throws if a test itself has called this method of Kafka. */
    public static void refuseToTests(String method) {
        if (StackWalker.getInstance().walk(frames -> frames.skip(2).limit(1).anyMatch(f -> Recorder.isTest(f.toStackTraceElement())))) {
            throw new UnsupportedOperationException("needs the JVM: " + method);
        }
    }

    private static <T> T quotaManagers(ControllerMutationQuotaManager only) throws ReflectiveOperationException {
        Constructor<?> make = ControllerServer.class.getMethod("quotaManagers").getReturnType().getConstructors()[0];
        return (T) make.newInstance(Arrays.stream(make.getParameterTypes()).map(t -> t == only.getClass().getSuperclass() ? only : null).toArray());
    }

    /** Tests of elections read this meter from the registry of their JVM. */
    private static void addMeter(Client yakt) throws ReflectiveOperationException {
        Meter meter = fake(Meter.class, Map.of("processWith", a -> null, "stop", a -> null,
            "count", a -> yakt.counter("kafka_controller_controllerstats_uncleanleaderelections_total")));
        Method add = MetricsRegistry.class.getDeclaredMethod("getOrAdd", MetricName.class, Metric.class);
        add.setAccessible(true);
        add.invoke(KafkaYammerMetrics.defaultRegistry(), UNCLEAN_ELECTIONS, meter);
    }

    static void removeMeter() {
        KafkaYammerMetrics.defaultRegistry().removeMetric(UNCLEAN_ELECTIONS);
    }

    private static <T> T fake(Class<T> type, Map<String, Answer> answers) throws ReflectiveOperationException {
        Class<?> subclass = CLASSES.computeIfAbsent(type, t -> new ByteBuddy()
            .subclass(t, ConstructorStrategy.Default.NO_CONSTRUCTORS)
            .defineField("answers", InvocationHandler.class, Modifier.PUBLIC)
            .method(isPublic().and(not(isDeclaredBy(Object.class))))
            .intercept(InvocationHandlerAdapter.toField("answers"))
            .make().load(t.getClassLoader()).getLoaded());
        Object fake = ObjenesisHelper.newInstance(subclass);
        subclass.getField("answers").set(fake, (InvocationHandler) (self, method, args) ->
            answers.getOrDefault(method.getName(), a -> {
                throw new UnsupportedOperationException("needs the JVM: " + type.getSimpleName() + "." + method.getName());
            }).to(args));
        return type.cast(fake);
    }

    private boolean isActive(int node) {
        try {
            return yakt.metadata().get("controllerId").asInt() == node;
        } catch (IOException stopped) {
            return false;
        }
    }

    private LeaderAndEpoch leader() throws IOException {
        JsonNode metadata = yakt.metadata();
        int id = metadata.get("controllerId").asInt();
        return new LeaderAndEpoch(id < 0 ? OptionalInt.empty() : OptionalInt.of(id), metadata.get("epoch").asInt());
    }

    private Void awaitBrokers(int count) throws Exception {
        while (yakt.metadata().get("brokers").findValues("fenced").stream().filter(b -> !b.asBoolean()).count() < count) {
            Thread.sleep(20);
        }
        return null;
    }

    private Map<String, Uuid> topicIds() throws IOException {
        Map<String, Uuid> ids = new HashMap<>();
        yakt.metadata().get("topics").forEach(t -> ids.put(t.get("name").asText(), Uuid.fromString(t.get("topicId").asText())));
        return ids;
    }

    private Map<String, ResultOrError<Uuid>> topicIds(Collection<String> names) throws IOException {
        Map<String, ResultOrError<Uuid>> results = new HashMap<>();
        names.forEach(name -> results.put(name, ResultOrError.of(new ApiError(Errors.UNKNOWN_TOPIC_OR_PARTITION))));
        topicIds().forEach((name, id) -> results.replace(name, ResultOrError.of(id)));
        return results;
    }

    private Quota mutationQuota(String user) throws IOException {
        for (JsonNode entry : yakt.metadata().get("clientQuotas")) {
            if (entry.at("/entity/0/entityName").asText().equals(user)) {
                return Quota.upperBound(entry.at("/quotas/controller_mutation_rate").asDouble(Long.MAX_VALUE));
            }
        }
        return Quota.upperBound(Long.MAX_VALUE);
    }

    private BrokerRegistrationReply register(BrokerRegistrationRequestData request) throws IOException {
        var response = yakt.write(request, BrokerRegistrationResponseData.class);
        check(response.errorCode(), null);
        return new BrokerRegistrationReply(response.brokerEpoch());
    }

    private Map<ConfigResource, ApiError> alter(Map<ConfigResource, Map<String, Map.Entry<OpType, String>>> changes,
                                                boolean validateOnly) throws IOException {
        var request = new IncrementalAlterConfigsRequestData().setValidateOnly(validateOnly);
        changes.forEach((resource, configs) -> {
            var entry = new IncrementalAlterConfigsRequestData.AlterConfigsResource()
                .setResourceType(resource.type().id()).setResourceName(resource.name());
            configs.forEach((name, op) -> entry.configs().add(new IncrementalAlterConfigsRequestData.AlterableConfig()
                .setName(name).setConfigOperation(op.getKey().id()).setValue(op.getValue())));
            request.resources().add(entry);
        });
        return IncrementalAlterConfigsResponse.fromResponseData(yakt.write(request, IncrementalAlterConfigsResponseData.class));
    }

    private List<AclBinding> acls(AclBindingFilter filter) throws IOException {
        var response = yakt.read(new DescribeAclsRequest.Builder(filter).build().data(), DescribeAclsResponseData.class);
        check(response.errorCode(), response.errorMessage());
        return DescribeAclsResponse.aclBindings(response.resources());
    }

    private List<?> createAcls(List<AclBinding> acls) throws IOException {
        var request = new CreateAclsRequestData().setCreations(acls.stream().map(CreateAclsRequest::aclCreation).toList());
        return yakt.write(request, CreateAclsResponseData.class).results().stream().map(r -> completedFuture(
            r.errorCode() == 0 ? AclCreateResult.SUCCESS : new AclCreateResult(error(r.errorCode(), r.errorMessage())))).toList();
    }

    private List<?> deleteAcls(List<AclBindingFilter> filters) throws IOException {
        var request = new DeleteAclsRequestData().setFilters(filters.stream().map(DeleteAclsRequest::deleteAclsFilter).toList());
        return yakt.write(request, DeleteAclsResponseData.class).filterResults().stream().map(r -> completedFuture(
            r.errorCode() != 0 ? new AclDeleteResult(error(r.errorCode(), r.errorMessage()))
                : new AclDeleteResult(r.matchingAcls().stream().map(acl -> new AclDeleteResult.AclBindingDeleteResult(
                    DeleteAclsResponse.aclBinding(acl), acl.errorCode() == 0 ? null : error(acl.errorCode(), acl.errorMessage())))
                    .toList()))).toList();
    }

    private static ApiException error(short code, String message) {
        return Errors.forCode(code).exception(message);
    }

    private static void check(short code, String message) {
        if (code != 0) {
            throw error(code, message);
        }
    }
}
