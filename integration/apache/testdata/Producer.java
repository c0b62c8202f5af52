import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Produces 100 numbered records a second with the default settings, which include acks=all. For each
 * acknowledgement it prints "acknowledged NUMBER MICROSECONDS". Arguments: brokers, topic, partitions.
 */
public class Producer {
    public static void main(String[] args) {
        var producer = new KafkaProducer<>(
            Map.<String, Object>of("bootstrap.servers", args[0]), new StringSerializer(), new StringSerializer());
        int partitions = Integer.parseInt(args[2]);
        var next = new AtomicInteger();
        Executors.newScheduledThreadPool(1).scheduleAtFixedRate(() -> {
            int n = next.getAndIncrement();
            long began = System.nanoTime();
            producer.send(new ProducerRecord<>(args[1], n % partitions, null, Integer.toString(n)), (done, error) -> {
                long micros = (System.nanoTime() - began) / 1000;
                System.out.println(error == null ? "acknowledged " + n + " " + micros : "failed " + error);
            });
        }, 0, 10, TimeUnit.MILLISECONDS);
    }
}
