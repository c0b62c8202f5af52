import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes 10 records of 5 kB a second to each partition, with acks=all. Each partition has its own producer, so that a
 * stalled one blocks no other. A record's key is unique within the partition. For each acknowledgement it prints
 * "acknowledged ACKS PARTITION KEY SENT NOW", with times in milliseconds since 1970.
 *
 * <p>With -DallClients=true, each partition also has a producer of empty records with acks=1, and a consumer that prints
 * "consumed PARTITION NOW" whenever it gets records.
 *
 * <p>With -DsharedClients=true, all partitions instead share one producer of each kind, and a group of two consumers. Each
 * producer writes 100 empty records a second, to the partitions in turn.
 *
 * <p>Arguments: brokers, topic, partitions, and any settings of the producers as NAME=VALUE.
 */
public class PartitionWriters {
    static final String VALUE = "x".repeat(5000);
    /** A stalled partition gets no further records beyond these. A backlog would hide when it takes writes again. */
    static final int MAX_UNACKNOWLEDGED = 30;

    public static void main(String[] args) {
        var settings = new HashMap<String, Object>();
        settings.put("bootstrap.servers", args[0]);
        for (int i = 3; i < args.length; i++) {
            String[] setting = args[i].split("=", 2);
            settings.put(setting[0], setting[1]);
        }
        if (Boolean.getBoolean("sharedClients")) {
            for (String acks : List.of("all", "1")) {
                writeInTurn(settings, acks, args[1], Integer.parseInt(args[2]));
                new Thread(() -> consumeInGroup(args[0], args[1])).start();
            }
            return;
        }
        for (int partition = 0; partition < Integer.parseInt(args[2]); partition++) {
            write(settings, "all", VALUE, args[1], partition);
            if (Boolean.getBoolean("allClients")) {
                write(settings, "1", "", args[1], partition);
                var assigned = new TopicPartition(args[1], partition);
                new Thread(() -> consume(args[0], assigned)).start();
            }
        }
    }

    static void consume(String brokers, TopicPartition assigned) {
        Map<String, Object> settings = Map.of("bootstrap.servers", brokers);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.assign(List.of(assigned));
        while (true) {
            if (!consumer.poll(Duration.ofSeconds(1)).isEmpty()) {
                System.out.println("consumed " + assigned.partition() + " " + System.currentTimeMillis());
            }
        }
    }

    static void consumeInGroup(String brokers, String topic) {
        Map<String, Object> settings = Map.of("bootstrap.servers", brokers, "group.id", "readers");
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        while (true) {
            for (var read : consumer.poll(Duration.ofSeconds(1)).partitions()) {
                System.out.println("consumed " + read.partition() + " " + System.currentTimeMillis());
            }
        }
    }

    static void write(Map<String, Object> common, String acks, String value, String topic, int partition) {
        var producer = newProducer(common, acks);
        var next = new AtomicInteger();
        var window = new Semaphore(MAX_UNACKNOWLEDGED);
        Executors.newScheduledThreadPool(1).scheduleAtFixedRate(() -> {
            if (window.tryAcquire()) {
                String key = acks + "-" + next.getAndIncrement();
                send(producer, acks, new ProducerRecord<>(topic, partition, key, value), window::release);
            }
        }, 0, 100, TimeUnit.MILLISECONDS);
    }

    static void writeInTurn(Map<String, Object> common, String acks, String topic, int partitions) {
        var producer = newProducer(common, acks);
        var next = new AtomicInteger();
        Executors.newScheduledThreadPool(1).scheduleAtFixedRate(() -> {
            for (int i = 0; i < 25; i++) {
                int number = next.getAndIncrement();
                // The prime spreads one burst over the topic, so that it does not hit or miss a range of partitions as a whole.
                int partition = (int) (number * 37L % partitions);
                send(producer, acks, new ProducerRecord<>(topic, partition, acks + "-" + number, ""), () -> {});
            }
        }, 0, 250, TimeUnit.MILLISECONDS);
    }

    static KafkaProducer<String, String> newProducer(Map<String, Object> common, String acks) {
        var settings = new HashMap<>(common);
        settings.put("acks", acks);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    static void send(KafkaProducer<String, String> producer, String acks, ProducerRecord<String, String> record, Runnable onEnd) {
        long sent = System.currentTimeMillis();
        producer.send(record, (done, error) -> {
            onEnd.run();
            if (error != null) {
                System.out.println("failed " + error);
                return;
            }
            long now = System.currentTimeMillis();
            System.out.println("acknowledged " + acks + " " + record.partition() + " " + record.key() + " " + sent + " " + now);
        });
    }
}
