import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.stream.Collectors;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.Encoder;
import org.apache.avro.io.EncoderFactory;

/**
 * Answers each line "READER WRITER PAYLOAD" with "TEXT KINDS JSON", separated by tabs: the reader's
 * printed text, the kinds of incompatibility, and the writer's payload in Avro's JSON encoding.
 * A failure takes the place of the answer, as "error MESSAGE".
 */
public final class AvroOracle {
    public static void main(String[] args) throws IOException {
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var out = new PrintStream(System.out, false, StandardCharsets.UTF_8);
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            try {
                out.println(answer(line.split("\t", -1)));
            } catch (IOException | RuntimeException e) {
                out.println("error\t" + e.toString().replaceAll("\\s", " "));
            }
        }
        out.flush();
    }

    private static String answer(String[] question) throws IOException {
        Schema reader = new Schema.Parser().parse(question[0]);
        Schema writer = new Schema.Parser().parse(question[1]);
        String kinds = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult().getIncompatibilities()
            .stream().map(i -> i.getType().name()).distinct().sorted().collect(Collectors.joining("+"));
        var decoder = DecoderFactory.get().binaryDecoder(HexFormat.of().parseHex(question[2]), null);
        Object datum = new GenericDatumReader<>(writer).read(null, decoder);
        if (!decoder.isEnd()) throw new IOException("bytes are left after the value");
        var json = new ByteArrayOutputStream();
        Encoder encoder = EncoderFactory.get().jsonEncoder(writer, json);
        new GenericDatumWriter<>(writer).write(datum, encoder);
        encoder.flush();
        return reader + "\t" + kinds + "\t" + json.toString(StandardCharsets.UTF_8);
    }
}
