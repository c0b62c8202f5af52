import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicLong;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;

import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import kafka.tools.StorageTool;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;

/**
 * Runs Apache's unchanged controller for one cluster after another, with a clock that can skip time.
 * Each line of the input is a command, with tabs between its words. The answer is the line "command done".
 *
 * <pre>
 * storage ARGUMENT...   runs kafka-storage.sh
 * start FILE            starts a controller with these properties
 * skip NANOSECONDS      advances the clock that measures the brokers' sessions
 * stop                  stops the controller
 * </pre>
 */
public class Controllers {
    public static void main(String[] args) throws Exception {
        var skipped = new AtomicLong();
        InvocationHandler skipping = (proxy, method, arguments) -> method.getName().equals("nanoseconds")
            ? (Object) (System.nanoTime() + skipped.get())
            : method.invoke(Time.SYSTEM, arguments);
        var clock = (Time) Proxy.newProxyInstance(Time.class.getClassLoader(), new Class<?>[] {Time.class}, skipping);

        KafkaRaftServer server = null;
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split("\t");
            switch (words[0]) {
                case "storage" -> StorageTool.execute(Arrays.copyOfRange(words, 1, words.length), System.out);
                case "start" -> {
                    skipped.set(0);
                    server = new KafkaRaftServer(KafkaConfig.fromProps(Utils.loadProps(words[1]), false), clock);
                    server.startup();
                }
                case "skip" -> skipped.addAndGet(Long.parseLong(words[1]));
                case "stop" -> server.shutdown();
                default -> throw new IllegalArgumentException(line);
            }
            System.out.println("command done");
        }
    }
}
