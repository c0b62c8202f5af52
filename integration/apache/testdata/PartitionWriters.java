import java.util.HashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes 10 records of 5 kB a second to each partition, with acks=all. Each partition has its own producer, so that a
 * stalled one blocks no other. A record's key is its number within the partition. For each acknowledgement it prints
 * "acknowledged PARTITION NUMBER SENT NOW", with times in milliseconds since 1970.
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
        settings.put("acks", "all");
        for (int i = 3; i < args.length; i++) {
            String[] setting = args[i].split("=", 2);
            settings.put(setting[0], setting[1]);
        }
        for (int partition = 0; partition < Integer.parseInt(args[2]); partition++) {
            write(new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer()), args[1], partition);
        }
    }

    static void write(KafkaProducer<String, String> producer, String topic, int partition) {
        var next = new AtomicInteger();
        var window = new Semaphore(MAX_UNACKNOWLEDGED);
        Executors.newScheduledThreadPool(1).scheduleAtFixedRate(() -> {
            if (!window.tryAcquire()) {
                return;
            }
            int n = next.getAndIncrement();
            long sent = System.currentTimeMillis();
            producer.send(new ProducerRecord<>(topic, partition, Integer.toString(n), VALUE), (done, error) -> {
                window.release();
                if (error != null) {
                    System.out.println("failed " + error);
                    return;
                }
                System.out.println("acknowledged " + partition + " " + n + " " + sent + " " + System.currentTimeMillis());
            });
        }, 0, 100, TimeUnit.MILLISECONDS);
    }
}
