import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListTopicsOptions;
import org.apache.kafka.common.KafkaException;

/** Logs in as alice with each METHOD:SECRET argument and prints the outcomes. */
public class Login {
    static final String SECURITY = "org.apache.kafka.common.security.";

    public static void main(String[] args) throws Exception {
        for (String attempt : args) {
            String[] parts = attempt.split(":", 2);
            try (Admin admin = Admin.create(settings(parts[0], parts[1]))) {
                // With an empty SCRAM password, the client fails before it sends a proof, and retries.
                admin.listTopics(new ListTopicsOptions().timeoutMs(attempt.endsWith(":") ? 2000 : 60000)).names().get();
                System.out.println(attempt + " accepted");
            } catch (ExecutionException | KafkaException e) {
                Throwable cause = e;
                while (cause.getCause() != null) cause = cause.getCause();
                System.out.println(attempt + " refused " + cause);
            }
        }
    }

    static Map<String, Object> settings(String method, String secret) throws Exception {
        String account = " required username=\"alice\" password=\"" + secret + "\";";
        return switch (method) {
            case "PLAIN" -> sasl(method, "plain.PlainLoginModule" + account);
            case "DELEGATION" -> sasl("SCRAM-SHA-256",
                    "scram.ScramLoginModule required tokenauth=true username=\"%s\" password=\"%s\";".formatted((Object[]) secret.split(":", 2)));
            case "OIDC" -> oauth(System.getenv("TOKEN_URL"), " clientId=\"alice\" clientSecret=\"" + secret + "\"");
            case "OAUTHBEARER" -> {
                Path file = Files.writeString(Files.createTempFile("token", ""), secret);
                file.toFile().deleteOnExit();
                yield oauth("file:" + file, "");
            }
            default -> sasl(method, "scram.ScramLoginModule" + account);
        };
    }

    static Map<String, Object> oauth(String url, String options) {
        System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
        Map<String, Object> settings = sasl("OAUTHBEARER", "oauthbearer.OAuthBearerLoginModule required" + options + ";");
        settings.put("sasl.login.callback.handler.class", SECURITY + "oauthbearer.OAuthBearerLoginCallbackHandler");
        settings.put("sasl.oauthbearer.token.endpoint.url", url);
        return settings;
    }

    static Map<String, Object> sasl(String mechanism, String module) {
        return new HashMap<>(Map.of("bootstrap.servers", System.getenv("BOOTSTRAP"), "security.protocol", "SASL_PLAINTEXT",
                "sasl.mechanism", mechanism, "sasl.jaas.config", SECURITY + module));
    }
}
