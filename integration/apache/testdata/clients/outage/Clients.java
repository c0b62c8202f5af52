import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.errors.InvalidReplicationFactorException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The clients of README.md with Apache Kafka's own library. */
public class Clients {
    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            new Thread(() -> run(words[0], words[1], words[2])).start();
        }
        System.exit(0);
    }

    static void run(String name, String role, String bootstrap) {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap, "client.id", name));
        Callable<?> work = switch (role) {
            case "Admin" -> admin(settings);
            case "Consumer" -> consumer(settings, name);
            case "IdleProducerWithAcks1" -> producer(Map.of("bootstrap.servers", bootstrap, "acks", "1"));
            default -> producer(settings);
        };
        System.out.println(name + " started");

        for (long pause = role.startsWith("Idle") ? 3000 : 0; ; pause = 1000) {
            try {
                Thread.sleep(pause);
                work.call();
                System.out.println(name + " ok");
            } catch (Exception e) {
                System.out.println(name + " failed " + e);
            }
        }
    }

    static Callable<?> producer(Map<String, Object> settings) {
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        return () -> producer.send(new ProducerRecord<>("produced", "x")).get();
    }

    static Callable<?> consumer(Map<String, Object> settings, String group) {
        settings.putAll(Map.of("group.id", group, "auto.offset.reset", "earliest"));
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("consumed"));
        return () -> {
            while (consumer.poll(Duration.ofSeconds(1)).isEmpty()) {}
            return null;
        };
    }

    static Callable<?> admin(Map<String, Object> settings) {
        var admin = Admin.create(settings);
        return () -> {
            admin.listTopics().names().get();
            await(admin.describeTopics(List.of("consumed")).allTopicNames(), UnknownTopicOrPartitionException.class);
            await(admin.createTopics(List.of(new NewTopic("refused", 1, (short) 9))).all(), InvalidReplicationFactorException.class);
            return null;
        };
    }

    static void await(KafkaFuture<?> result, Class<?> acceptedError) throws Exception {
        try {
            result.get();
        } catch (ExecutionException e) {
            if (!acceptedError.isInstance(e.getCause())) {
                throw e;
            }
        }
    }
}
