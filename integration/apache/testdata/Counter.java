import java.util.Map;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.Stores;

/**
 * A Kafka Streams application that counts the values of the topic "words", and writes to "counts". It sets
 * nothing about replicas. It prints "counted" for each result, and "failed" for an exception. Arguments:
 * brokers, state directory.
 */
public class Counter {
    public static void main(String[] args) {
        var text = Serdes.String();
        var builder = new StreamsBuilder();
        builder.stream("words", Consumed.with(text, text))
            .groupBy((key, word) -> word, Grouped.with("byword", text, text))
            .count(Materialized.as(Stores.inMemoryKeyValueStore("totals")))
            .toStream()
            .peek((word, count) -> System.out.println("counted " + count))
            .to("counts", Produced.with(text, Serdes.Long()));

        var streams = new KafkaStreams(builder.build(), new StreamsConfig(Map.of(
            "application.id", "counter", "bootstrap.servers", args[0], "state.dir", args[1], "commit.interval.ms", "500")));
        streams.setUncaughtExceptionHandler(error -> {
            System.out.println("failed " + error);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
    }
}
