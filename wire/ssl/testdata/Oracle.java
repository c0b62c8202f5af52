import java.io.*;
import java.nio.ByteBuffer;
import java.nio.file.*;
import java.security.*;
import java.security.cert.Certificate;
import java.util.*;
import javax.crypto.spec.SecretKeySpec;
import javax.net.ssl.*;
import org.apache.kafka.common.config.*;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;

// Oracle writes the stores that only Java can, and prints Kafka's verdict on each case. See make.sh.
public class Oracle {
    static Path out;

    public static void main(String[] args) throws Exception {
        out = Path.of(args[0]);
        for (String type : List.of("JKS", "JCEKS", "PKCS12")) {
            write("both", type, "store-pw", "store-pw", "node", "ca");
            write("key-password", type, "store-pw", "key-pw", "node");
            write("trust", type, "store-pw", "", "negative-ca", "ca");
        }
        for (String type : List.of("JKS", "PKCS12")) {
            write("several", type, "store-pw", "store-pw", "second", "third", "node");
            write("self", type, "store-pw", "store-pw", "self");
            write("two-uses", type, "store-pw", "store-pw", "client-only", "server-only");
        }
        write("umlaut", "JKS", "p\u00e4ssword", "p\u00e4ssword", "node", "ca");
        write("secret", "PKCS12", "store-pw", "store-pw", "secret", "node");
        System.setProperty("keystore.pkcs12.certProtectionAlgorithm", "NONE");
        System.setProperty("keystore.pkcs12.macAlgorithm", "NONE");
        write("open", "PKCS12", "store-pw", "", "ca");
        write("ca-first", "PKCS12", "store-pw", "store-pw", "node");
        Path first = out.resolve("ca-first.pkcs12");
        Files.write(first, rewrite(ByteBuffer.wrap(Files.readAllBytes(first))));

        for (String line : Files.readAllLines(Path.of(args[1]))) {
            if (line.isBlank() || line.startsWith("#")) continue;
            String verdict;
            try {
                verdict = connect(line);
            } catch (Exception e) {
                verdict = "refused";
                System.err.println(line + ": " + e);
            }
            System.out.println(line + " => " + verdict);
        }
    }

    // rewrite gives BER with indefinite lengths, as Bouncy Castle does, and reverses each list of bags.
    static byte[] rewrite(ByteBuffer in) throws IOException {
        int tag = in.get() & 255, length = in.get() & 255;
        if (length > 128) {
            int digits = length - 128;
            for (length = 0; digits-- > 0; ) length = length << 8 | in.get() & 255;
        }
        byte[] value = new byte[length];
        in.get(value);
        var b = new ByteArrayOutputStream();
        String hex = HexFormat.of().formatHex(value), certBag = "060b2a864886f70d010c0a0103";
        if (!hex.contains(certBag) || hex.startsWith(certBag)) return definite(tag, value);
        List<byte[]> parts = new ArrayList<>();
        for (ByteBuffer rest = ByteBuffer.wrap(value); rest.hasRemaining(); ) parts.add(rewrite(rest));
        if (tag == 0x30 && hex.indexOf(certBag) == 8) Collections.reverse(parts);
        b.write(new byte[] {(byte) (tag | 0x20), (byte) 0x80});
        for (byte[] part : parts) {
            if (tag != 4) b.write(part);
            else for (int i = 0; i < part.length; i += 1000) {
                b.write(definite(4, Arrays.copyOfRange(part, i, Math.min(i + 1000, part.length))));
            }
        }
        b.write(new byte[2]);
        return b.toByteArray();
    }

    static byte[] definite(int tag, byte[] value) {
        var b = ByteBuffer.allocate(value.length + 4).put((byte) tag);
        if (value.length > 255) b.put((byte) 0x82).putShort((short) value.length);
        else if (value.length > 127) b.put((byte) 0x81).put((byte) value.length);
        else b.put((byte) value.length);
        return Arrays.copyOf(b.put(value).array(), b.position());
    }

    static void write(String name, String type, String password, String keyPassword, String... entries)
            throws Exception {
        KeyStore store = KeyStore.getInstance(type);
        store.load(null, null);
        for (String entry : entries) {
            if (entry.equals("secret")) {
                store.setKeyEntry(entry, new SecretKeySpec(new byte[16], "AES"), keyPassword.toCharArray(), null);
                continue;
            }
            KeyStore pem = factory(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.location", entry + ".pem")).keystore();
            Certificate[] chain = pem.getCertificateChain("kafka");
            if (entry.endsWith("ca")) store.setCertificateEntry(entry, chain[0]);
            else store.setKeyEntry(entry, pem.getKey("kafka", null), keyPassword.toCharArray(), chain);
        }
        try (var file = Files.newOutputStream(out.resolve(name + "." + type.toLowerCase()))) {
            store.store(file, password.toCharArray());
        }
    }

    static DefaultSslEngineFactory factory(Map<String, String> properties) {
        Map<String, Object> parsed = new HashMap<>(new ConfigDef().withClientSslSupport().parse(properties));
        parsed.put("ssl.client.auth", "required");
        var factory = new DefaultSslEngineFactory();
        factory.configure(parsed);
        return factory;
    }

    // connect lets a node connect to itself, and returns the subject that it sees of the client.
    static String connect(String line) throws Exception {
        Map<String, String> properties = new HashMap<>();
        for (String word : ("host=localhost keystore.location=node.pem truststore.location=cas.pem " + line).split(" ")) {
            String[] pair = word.split("=", 2);
            properties.put("ssl." + pair[0], pair[0].endsWith("location") ? out.resolve(pair[1]).toString() : pair[1]);
        }
        for (String store : List.of("ssl.keystore", "ssl.truststore")) {
            if (properties.get(store + ".location").endsWith(".pem")) properties.putIfAbsent(store + ".type", "PEM");
        }
        var factory = factory(properties);
        SSLEngine server = factory.createServerSslEngine("client", 1);
        SSLEngine client = factory.createClientSslEngine(properties.get("ssl.host"), 1,
            properties.getOrDefault("ssl.endpoint.identification.algorithm", "https"));
        client.beginHandshake();
        ByteBuffer up = ByteBuffer.allocate(1 << 17), down = ByteBuffer.allocate(1 << 17);
        for (int i = 0; i < 20; i++) {
            step(client, down, up);
            step(server, up, down);
        }
        return server.getSession().getPeerPrincipal().getName();
    }

    static void step(SSLEngine engine, ByteBuffer in, ByteBuffer to) throws SSLException {
        engine.unwrap(in.flip(), ByteBuffer.allocate(1 << 17));
        in.compact();
        for (Runnable task; (task = engine.getDelegatedTask()) != null; ) task.run();
        engine.wrap(ByteBuffer.allocate(0), to);
    }
}
