package upstream;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.Base64;
import java.util.Map;
import javax.net.SocketFactory;
import javax.security.auth.login.Configuration;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.Endpoint;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;

/** Asks one node, with the credentials of brokers. It has no threads, because tests look for leaked ones. */
final class Client {
    private static final ObjectMapper JSON = new ObjectMapper();
    private final int port;
    private final String user;
    private final String password;
    private final SocketFactory sockets;

    Client(int port, Endpoint listener, KafkaConfig config) {
        String protocol = listener.securityProtocol().name;
        Map<String, ?> login = !protocol.startsWith("SASL") ? Map.of()
            : Configuration.getConfiguration().getAppConfigurationEntry("KafkaServer")[0].getOptions();
        this.port = port;
        sockets = protocol.endsWith("SSL") ? tls(listener, config) : SocketFactory.getDefault();
        user = (String) login.get("username");
        password = (String) login.get("password");
    }

    private static SocketFactory tls(Endpoint listener, KafkaConfig config) {
        try (var factory = new DefaultSslEngineFactory()) {
            factory.configure(config.valuesWithPrefixOverride(new ListenerName(listener.listener()).configPrefix()));
            return factory.sslContext().getSocketFactory();
        }
    }

    /** The metadata as this node knows it. */
    JsonNode metadata() throws IOException {
        return JSON.readTree(get("/get_metadata"));
    }

    long counter(String name) throws IOException {
        String line = get("/metrics").lines().filter(l -> l.startsWith(name + " ")).findFirst().orElseThrow();
        return Long.parseLong(line.substring(name.length() + 1));
    }

    private String get(String path) throws IOException {
        try (Socket socket = connect(port)) {
            String login = user == null ? "" : "Authorization: Basic "
                + Base64.getEncoder().encodeToString((user + ":" + password).getBytes(UTF_8)) + "\r\n";
            socket.getOutputStream().write(("GET " + path + " HTTP/1.0\r\nHost: localhost\r\n" + login + "\r\n").getBytes(UTF_8));
            String response = new String(socket.getInputStream().readAllBytes(), UTF_8);
            if (!response.startsWith(" 200", "HTTP/1.0".length())) {
                throw new IOException(path + ": " + response);
            }
            return response.substring(response.indexOf("\r\n\r\n"));
        }
    }

    /** Sends a Kafka request to this node. */
    <R> R read(ApiMessage request, Class<R> response) throws IOException {
        return response.cast(call(port, request));
    }

    /** Sends a Kafka request to the active controller. */
    <R> R write(ApiMessage request, Class<R> response) throws IOException {
        JsonNode metadata = metadata();
        for (JsonNode voter : metadata.path("voters")) {
            if (voter.get("voterId").equals(metadata.get("controllerId"))) {
                return response.cast(call(voter.at("/endpoints/0/port").asInt(), request));
            }
        }
        throw new IOException("there is no active controller");
    }

    private ApiMessage call(int to, ApiMessage request) throws IOException {
        try (Socket socket = connect(to)) {
            if (user != null) {
                exchange(socket, new SaslHandshakeRequestData().setMechanism("PLAIN"));
                exchange(socket, new SaslAuthenticateRequestData().setAuthBytes(("\0" + user + "\0" + password).getBytes(UTF_8)));
            }
            return exchange(socket, request);
        }
    }

    private Socket connect(int to) throws IOException {
        Socket socket = sockets.createSocket(InetAddress.getLoopbackAddress(), to);
        socket.setSoTimeout(30_000);
        return socket;
    }

    private static ApiMessage exchange(Socket socket, ApiMessage request) throws IOException {
        short version = request.highestSupportedVersion();
        RequestHeader header = new RequestHeader(ApiKeys.forId(request.apiKey()), version, "agent", 0);
        ByteBuffer bytes = RequestUtils.serialize(header.data(), header.headerVersion(), request, version);
        socket.getOutputStream().write(ByteBuffer.allocate(4 + bytes.remaining()).putInt(bytes.remaining()).put(bytes).array());
        DataInputStream in = new DataInputStream(socket.getInputStream());
        return AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header).data();
    }
}
