import io.apicurio.registry.utils.converter.avro.AvroData;
import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.connect.json.JsonConverter;

/** For each line of JSON with a schema, prints the Avro schema and the payload in base64, as Apicurio's converter writes them. */
public class ToAvro {
  public static void main(String[] words) throws Exception {
    var json = new JsonConverter();
    json.configure(Map.of("replace.null.with.default", "false"), false);
    var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
    for (String line; (line = lines.readLine()) != null; ) {
      // Its cache knows a schema only by name, and would miss an added column.
      var avro = new AvroData(1000);
      var read = json.toConnectData("topic", line.getBytes(StandardCharsets.UTF_8));
      var schema = avro.fromConnectSchema(read.schema());
      var bytes = new ByteArrayOutputStream();
      var encoder = EncoderFactory.get().directBinaryEncoder(bytes, null);
      new GenericDatumWriter<>(schema).write(avro.fromConnectData(read.schema(), read.value()), encoder);
      out.println(schema + "\t" + Base64.getEncoder().encodeToString(bytes.toByteArray()));
    }
  }
}
