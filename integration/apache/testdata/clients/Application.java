import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The application of README.md with Apache Kafka's own clients. Arguments: bootstrap address, name. */
public class Application {
    public static void main(String[] args) throws Exception {
        String bootstrap = args[0], name = args[1];
        Map<String, Object> common = Map.of("bootstrap.servers", bootstrap);
        var admin = Admin.create(common);
        var producer = new KafkaProducer<>(common, new StringSerializer(), new StringSerializer());

        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            String result = "";
            try {
                switch (words[0]) {
                    case "brokers" -> {
                        for (var node : admin.describeCluster().nodes().get()) {
                            result += node.id() + " ";
                        }
                    }
                    case "create" -> admin.createTopics(List.of(new NewTopic(words[1], 4, (short) 2))).all().get();
                    case "describe" -> {
                        var topic = admin.describeTopics(List.of(words[1])).allTopicNames().get().get(words[1]);
                        result += topic.partitions().stream().filter(p -> p.leader() != null).count();
                    }
                    case "produce" -> producer.send(new ProducerRecord<>(name, words[1], words[1])).get();
                    case "subscribe" -> new Thread(() -> consume(bootstrap, name)).start();
                    default -> throw new IllegalArgumentException("unknown command " + words[0]);
                }
                System.out.println("reply ok " + result);
            } catch (Exception e) {
                System.out.println("reply failed " + e);
            }
        }
        System.exit(0);
    }

    static void consume(String bootstrap, String name) {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", bootstrap, "group.id", name, "auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(name));
        while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println("consumed " + record.value());
            }
        }
    }
}
