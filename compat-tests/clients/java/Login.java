import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;

/** Logs in as alice with each MECHANISM:PASSWORD argument and prints the outcomes. */
public class Login {
    public static void main(String[] args) throws InterruptedException {
        for (String attempt : args) {
            String[] parts = attempt.split(":", 2);
            String module = parts[0].equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
            try (Admin admin = Admin.create(Map.<String, Object>of(
                    "bootstrap.servers", System.getenv("BOOTSTRAP"),
                    "security.protocol", "SASL_PLAINTEXT",
                    "sasl.mechanism", parts[0],
                    "sasl.jaas.config", "org.apache.kafka.common.security." + module
                            + " required username=\"alice\" password=\"" + parts[1] + "\";"))) {
                admin.listTopics().names().get();
                System.out.println(attempt + " accepted");
            } catch (ExecutionException e) {
                System.out.println(attempt + " refused " + e.getCause());
            }
        }
    }
}
