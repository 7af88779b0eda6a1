package compat;

import org.apache.kafka.common.requests.ApiVersionsRequest;
import org.apache.kafka.common.requests.ApiVersionsResponse;
import org.apache.kafka.server.IntegrationTestUtils;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Map;

/** Which APIs the broker under test advertises: asked once, of one that is started for it. */
final class Served {
    private static ApiVersionsResponse answer;

    private Served() { }

    static synchronized boolean has(short key) {
        if (Audit.ACTIVE) return true;
        if (answer == null) answer = ask();
        return answer.apiVersion(key) != null;
    }

    private static ApiVersionsResponse ask() {
        Brokers b = new Brokers();
        b.start(1, Map.of(), Map.of());
        try {
            int port = Integer.parseInt(b.bootstrap().replaceAll(".*:", ""));
            return IntegrationTestUtils.connectAndReceive(new ApiVersionsRequest.Builder().build((short) 3), port);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } finally {
            b.stop();
        }
    }
}
