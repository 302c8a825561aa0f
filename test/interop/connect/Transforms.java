import com.fasterxml.jackson.databind.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.storage.SimpleHeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;

/** Applies Kafka's transforms to the cases on standard input, and prints one result for each. */
public class Transforms {
  static final ObjectMapper JSON = new ObjectMapper();

  static String text(byte[] bytes) {
    return bytes == null ? null : new String(bytes, StandardCharsets.UTF_8);
  }

  @SuppressWarnings("unchecked")
  static Object apply(JsonNode test) throws Exception {
    var converter = new JsonConverter();
    converter.configure(Map.of(), false);
    var data = converter.toConnectData("t", test.get("input").asText().getBytes(StandardCharsets.UTF_8));
    var record = new SinkRecord("shop.orders", 3, null, null, data.schema(), data.value(), 42, 1700000000123L, TimestampType.CREATE_TIME);
    for (JsonNode stage : test.get("chain")) {
      var type = Class.forName("org.apache.kafka.connect.transforms." + stage.get(0).asText());
      var transform = (Transformation<SinkRecord>) type.getConstructor().newInstance();
      transform.configure(JSON.convertValue(stage.get(1), Map.class));
      if ((record = transform.apply(record)) == null) return "dropped";
    }
    var headers = new ArrayList<String>();
    for (var header : record.headers())
      headers.add(header.key() + "=" + text(new SimpleHeaderConverter().fromConnectHeader("t", header.key(), header.schema(), header.value())));
    var key = text(converter.fromConnectData("t", record.keySchema(), record.key()));
    return Arrays.asList(record.topic(), key, text(converter.fromConnectData("t", record.valueSchema(), record.value())), headers);
  }

  public static void main(String[] arguments) throws Exception {
    var results = new ArrayList<Object>();
    for (JsonNode test : JSON.readTree(System.in))
      try {
        results.add(apply(test));
      } catch (RuntimeException error) {
        results.add("error");
      }
    System.out.write(JSON.writeValueAsBytes(results));
    System.out.flush();
  }
}
