import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import org.apache.flink.avro.shaded.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.avro.shaded.com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.exceptions.RestClientException;
import org.apache.flink.avro.shaded.org.apache.avro.Schema;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumReader;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericRecord;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroDeserializationSchema;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroSerializationSchema;

/**
 * Flink's Avro format, which holds Confluent's Java client. Usage: FlinkClient write|read JOB, with
 * values in hex on the standard streams; clients_test.go describes both.
 */
public final class FlinkClient {
    private static final PrintStream OUT = new PrintStream(System.out, true, StandardCharsets.UTF_8);

    public static void main(String[] args) throws IOException {
        JsonNode job = new ObjectMapper().readTree(args[1]);
        if (args[0].equals("write")) {
            for (JsonNode version : job.get("versions")) write(job, version);
        } else {
            read(job);
        }
    }

    private static Schema schemaOf(JsonNode version) { return new Schema.Parser().parse(version.get("text").asText()); }

    private static void write(JsonNode job, JsonNode version) throws IOException {
        Schema schema = schemaOf(version);
        var json = DecoderFactory.get().jsonDecoder(schema, version.get("document").toString());
        GenericRecord order = new GenericDatumReader<GenericRecord>(schema).read(null, json);
        var format = ConfluentRegistryAvroSerializationSchema.forGeneric(job.get("topic").asText() + "-value", schema, job.get("registry").asText());
        try {
            OUT.println(HexFormat.of().formatHex(format.serialize(order)));
        } catch (RuntimeException e) {
            Throwable cause = e;
            while (cause.getCause() != null) cause = cause.getCause();
            if (!(cause instanceof RestClientException refusal)) throw e;
            OUT.println("refused " + refusal.getStatus());
        }
    }

    /** Reads every version with the second, so that the first record gets the default of "note". */
    private static void read(JsonNode job) throws IOException {
        var format = ConfluentRegistryAvroDeserializationSchema.forGeneric(schemaOf(job.get("versions").get(1)), job.get("registry").asText());
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            OUT.println(format.deserialize(HexFormat.of().parseHex(line)));
        }
    }
}
