import java.io.*;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.util.*;

/**
 * Answers each line of the standard input with the keys and values that Apache Kafka would see. All
 * texts are in hex.
 *
 * <pre>
 * file CONTENT                  java.util.Properties
 * image CONTENT NAME VALUE ...  KafkaDockerWrapper, with a mounted file and these variables
 * </pre>
 */
public class Oracle {
    static final HexFormat HEX = HexFormat.of();

    /** Keeps every assignment, in its order. */
    static class Recorder extends Properties {
        final StringBuilder out = new StringBuilder();

        @Override
        public Object put(Object key, Object value) {
            out.append(hex(key)).append('=').append(hex(value)).append(' ');
            return null;
        }
    }

    public static void main(String[] args) throws IOException {
        Path mounted = Files.createDirectory(Path.of(args[0], "mounted"));
        Path result = Files.createDirectory(Path.of(args[0], "final"));
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split(" ", -1);
            byte[] content = HEX.parseHex(words[1]);
            if (words[0].equals("image")) {
                Map<String, String> env = new HashMap<>();
                for (int i = 2; i < words.length; i += 2) {
                    env.put(text(words[i]), text(words[i + 1]));
                }
                Files.write(mounted.resolve("server.properties"), content);
                kafka.docker.KafkaDockerWrapper$.MODULE$.prepareServerConfigs(mounted, mounted, result,
                    scala.collection.immutable.Map.from(scala.jdk.javaapi.CollectionConverters.asScala(env)));
                content = Files.readAllBytes(result.resolve("server.properties"));
            }
            Recorder properties = new Recorder();
            try {
                properties.load(new ByteArrayInputStream(content));
                System.out.println(properties.out);
            } catch (IllegalArgumentException e) {
                System.out.println("refused");
            }
        }
    }

    static String hex(Object text) {
        return HEX.formatHex(text.toString().getBytes(StandardCharsets.UTF_8));
    }

    static String text(String hex) {
        return new String(HEX.parseHex(hex), StandardCharsets.UTF_8);
    }
}
