import java.util.*;

import kafka.server.KafkaConfig;
import org.apache.kafka.server.config.DynamicBrokerConfig;
import org.apache.kafka.server.config.DynamicConfig;
import org.apache.kafka.storage.internals.log.LogConfig;

/**
 * Writes dynamic.txt with Apache Kafka 4.4.0: java -cp 'libs/*' Dynamic.java > dynamic.txt
 *
 * The first line has sample values. Each further line has a broker config and its update mode. A
 * config that all brokers may share also has + or - for each sample that a broker accepts or refuses.
 */
public class Dynamic {
    static final String[] SAMPLES = {
        "", "x", "true", "-131073", "-3", "-2", "-1", "0", "0.5", "1", "3", "4", "9", "10", "17", "18", "22", "23",
        "524287", "524288", "1048575", "1048576", "2147483639", "2147483647", "2147483648", "9223372036854775808",
        "gzip", "CreateTime", "compact,delete", "a:1", "a:1,::1:0", "a:x", "a/b:1",
    };

    public static void main(String[] none) {
        System.out.println(String.join("|", SAMPLES));
        new TreeSet<>(DynamicConfig.Broker.nonDynamicProps()).forEach(name -> System.out.println(name + " read-only"));
        new TreeMap<>(DynamicBrokerConfig.dynamicConfigUpdateModes()).forEach((name, mode) -> {
            StringBuilder line = new StringBuilder(name + " " + mode);
            if (mode.equals("cluster-wide")) {
                line.append(' ');
                for (String value : SAMPLES) {
                    line.append(accepts(name, value) ? '+' : '-');
                }
            }
            System.out.println(line);
        });
    }

    static boolean accepts(String name, String value) {
        Properties props = new Properties();
        props.put(name, value);
        try {
            DynamicBrokerConfig.validateConfigs(props, props, false);
            props.putAll(Map.of("process.roles", "broker", "node.id", "1", "controller.listener.names", "CONTROLLER",
                "controller.quorum.bootstrap.servers", "localhost:1"));
            new LogConfig(KafkaConfig.fromProps(props, false).extractLogConfigMap());
            return true;
        } catch (RuntimeException e) {
            return false;
        }
    }
}
