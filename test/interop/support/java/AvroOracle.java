import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** Reads "READER\tWRITER" lines, and prints "VERDICT\tREADER\tWRITER" with each schema as Java prints it, or INVALID. */
public class AvroOracle {
  public static void main(String[] arguments) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var output = new PrintStream(System.out, false, StandardCharsets.UTF_8);
    for (String line; (line = input.readLine()) != null; ) {
      String[] texts = line.split("\t");
      Schema reader = parse(texts[0]);
      Schema writer = parse(texts[1]);
      output.println(verdict(reader, writer) + "\t" + print(reader) + "\t" + print(writer));
    }
    output.flush();
  }

  static Schema parse(String text) {
    try {
      return new Schema.Parser().setValidateDefaults(true).parse(text);
    } catch (RuntimeException invalid) {
      return null;
    }
  }

  static String print(Schema schema) {
    return schema == null ? "INVALID" : schema.toString();
  }

  static String verdict(Schema reader, Schema writer) {
    if (reader == null || writer == null) return "INVALID";
    try {
      return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType().name();
    } catch (RuntimeException ambiguousAlias) {
      return "THROWS";
    }
  }
}
