import java.util.*;

import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.metadata.MetadataRecordType;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.types.*;
import org.apache.kafka.server.common.Feature;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.storage.internals.log.LogConfig;

/**
 * Prints what a release of Apache Kafka asks of a controller, one fact on each line. Tabs separate the
 * kind, the name and the values. compare.go reads the lines.
 */
public class Facts {
    public static void main(String[] none) throws Exception {
        requests();
        records();
        features();
        configs("topic config", LogConfig.configKeys());
        configs("group config", keysOf("coordinator.group.GroupConfig"));
        configs("client metrics config", keysOf("server.metrics.ClientMetricsConfigs"));
        brokerConfigs();
    }

    static void print(Object... values) {
        System.out.println(String.join("\t", Arrays.stream(values).map(String::valueOf).toList()));
    }

    static void requests() {
        for (ApiKeys api : ApiKeys.values()) {
            boolean own = api.inScope(ApiMessageType.ListenerType.CONTROLLER);
            for (int v = api.oldestVersion(); v <= api.latestVersion(false); v++) {
                print(own ? "request" : "broker request", api.name, "key", api.id, "version", v);
                if (own) {
                    fields(api.name + "Request", v, api.messageType.requestSchemas()[v]);
                    fields(api.name + "Response", v, api.messageType.responseSchemas()[v]);
                }
            }
            if (api.forwardable && api.oldestVersion() <= api.latestVersion(false)) {
                print("forwarded request", api.name);
            }
        }
        for (Errors error : Errors.values()) {
            print("error code", error.name(), error.code());
        }
    }

    static void records() throws Exception {
        for (MetadataRecordType type : MetadataRecordType.values()) {
            var record = type.newMetadataRecord();
            String name = record.getClass().getSimpleName();
            Schema[] schemas = (Schema[]) record.getClass().getField("SCHEMAS").get(null);
            for (int v = record.lowestSupportedVersion(); v <= record.highestSupportedVersion(); v++) {
                print("record", name, "key", type.id(), "version", v);
                fields(name, v, schemas[v]);
            }
        }
        for (Object type : find("common.record.internal.ControlRecordType", "common.record.ControlRecordType")
                .getEnumConstants()) {
            print("control record", type);
        }
    }

    /** A release can add a tagged field to a version that exists already. */
    static void fields(String path, int version, Type type) {
        if (type.isArray()) {
            fields(path, version, type.arrayElementType().get());
        } else if (type instanceof Schema schema) {
            for (BoundField field : schema.fields()) {
                boolean section = field.def.type instanceof TaggedFields;
                fields(section ? path : path + "." + field.def.name, version, field.def.type);
            }
        } else if (type instanceof TaggedFields tagged) {
            new TreeMap<>(tagged.fields()).values().forEach(field -> fields(path + "." + field.name, version, field.type));
        } else {
            print("field", path, "version", version, type);
        }
    }

    static void features() {
        for (MetadataVersion level : MetadataVersion.VERSIONS) {
            if (!level.isProduction()) {
                continue;
            }
            print("metadata.version", level.version(), "level", level.featureLevel(),
                level.didMetadataChange() ? "changes the metadata" : "keeps the metadata");
            for (Feature feature : Feature.PRODUCTION_FEATURES) {
                short chosen = feature.defaultLevel(level);
                if (chosen > 0 && feature != Feature.KRAFT_VERSION) {
                    print("feature default", feature.featureName(), "level", chosen, "at", level.featureLevel());
                }
            }
        }
        for (Feature feature : Feature.PRODUCTION_FEATURES) {
            for (var level : feature.featureVersions()) {
                if (level.featureLevel() <= feature.latestProduction()) {
                    print("feature", feature.featureName(), "level", level.featureLevel());
                    new TreeMap<>(level.dependencies()).forEach((other, least) ->
                        print("feature rule", feature.featureName(), "level", level.featureLevel(), "needs", other, least));
                }
            }
        }
    }

    static void configs(String kind, Map<String, ConfigDef.ConfigKey> keys) {
        new TreeMap<>(keys).forEach((name, key) -> {
            print(kind, name, key.type);
            rule(kind, key);
        });
    }

    static void brokerConfigs() throws Exception {
        Map<String, ConfigDef.ConfigKey> keys = new TreeMap<>(KafkaConfig.configDef().configKeys());
        keys.putAll(cast(find("server.config.DynamicConfig$Broker").getMethod("configKeys").invoke(null)));
        Set<String> fixed = cast(find("server.config.DynamicConfig$Broker").getMethod("nonDynamicProps").invoke(null));
        keys.forEach((name, key) -> {
            print("broker config", name, key.type, fixed.contains(name) ? "static" : "dynamic");
            rule("broker config", key);
        });
    }

    static void rule(String kind, ConfigDef.ConfigKey key) {
        String value = key.hasDefault() ? ConfigDef.convertToString(key.defaultValue, key.type) : "none";
        String allowed = String.valueOf(key.validator).replaceAll("(\\$\\$Lambda|@).*", ""); // an object's address
        print(kind + " rule", key.name, "default", value, "allowed", allowed);
    }

    /** Returns the configs that a class defines, whatever this release calls the field. */
    static Map<String, ConfigDef.ConfigKey> keysOf(String name) throws Exception {
        for (var field : find(name).getDeclaredFields()) {
            if (field.getType() == ConfigDef.class) {
                field.setAccessible(true);
                return ((ConfigDef) field.get(null)).configKeys();
            }
        }
        throw new NoSuchFieldException(name + " has no ConfigDef");
    }

    /** Returns the first of these classes, for those that have moved between releases. */
    static Class<?> find(String... names) throws ClassNotFoundException {
        for (String name : names) {
            try {
                return Class.forName("org.apache.kafka." + name);
            } catch (ClassNotFoundException next) {
                continue;
            }
        }
        throw new ClassNotFoundException(names[0] + " has moved; add its new name to Facts.java");
    }

    @SuppressWarnings("unchecked")
    static <T> T cast(Object value) {
        return (T) value;
    }
}
