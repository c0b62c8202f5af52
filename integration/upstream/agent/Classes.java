package upstream;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.lang.reflect.Modifier;
import java.util.Collections;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import kafka.server.QuorumTestHarness;

/** Prints the test classes in the given jars that start a cluster. */
public final class Classes {
    public static void main(String[] jars) throws Exception {
        for (String file : jars) {
            try (ZipFile jar = new ZipFile(file)) {
                for (ZipEntry entry : Collections.list(jar.entries())) {
                    if (!entry.getName().matches("[^$]*Test\\.class")) {
                        continue;
                    }
                    String name = entry.getName().replace(".class", "").replace('/', '.');
                    String code = new String(jar.getInputStream(entry).readAllBytes(), ISO_8859_1);
                    Class<?> type = Class.forName(name, false, Classes.class.getClassLoader());
                    if (!Modifier.isAbstract(type.getModifiers()) && (QuorumTestHarness.class.isAssignableFrom(type)
                        || code.contains("/common/test/api/ClusterTe") || code.contains("/KafkaClusterTestKit"))
                        && hasTests(type)) {
                        System.out.println(name);
                    }
                }
            }
        }
    }

    /** Is false also for a class that needs a library which pom.xml lacks, because JUnit would then run nothing. */
    private static boolean hasTests(Class<?> type) {
        try {
            type.getDeclaredFields();
            return Stream.of(type.getMethods(), type.getDeclaredMethods()).flatMap(Stream::of)
                .flatMap(method -> Stream.of(method.getAnnotations()))
                .anyMatch(annotation -> annotation.annotationType().getSimpleName().matches(".*Te(st|mplate).*"));
        } catch (NoClassDefFoundError e) {
            return false;
        }
    }
}
