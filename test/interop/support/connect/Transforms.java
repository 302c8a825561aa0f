import com.fasterxml.jackson.databind.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.storage.*;
import org.apache.kafka.connect.transforms.Transformation;
import org.apache.kafka.connect.transforms.predicates.Predicate;

/** Applies Kafka's converters, transforms and predicates to the cases on standard input, and prints one result for each. */
@SuppressWarnings("unchecked")
public class Transforms {
  static final ObjectMapper JSON = new ObjectMapper();

  static String text(byte[] bytes) {
    return bytes == null ? null : new String(bytes, StandardCharsets.UTF_8);
  }

  static Object create(JsonNode stage) throws Exception {
    if (stage.get(0).asText().startsWith("io.debezium.")) return Class.forName(stage.get(0).asText()).getConstructor().newInstance();
    for (var place : List.of("transforms", "transforms.predicates", "converters", "storage", "json"))
      try {
        return Class.forName("org.apache.kafka.connect." + place + "." + stage.get(0).asText()).getConstructor().newInstance();
      } catch (ClassNotFoundException error) {
        // It is in one of the other packages.
      }
    throw new ClassNotFoundException(stage.get(0).asText());
  }

  static Map<String, Object> configOf(JsonNode stage) {
    return JSON.convertValue(stage.get(1), Map.class);
  }

  static Converter converter(JsonNode stage) throws Exception {
    var converter = (Converter) create(stage);
    converter.configure(configOf(stage), false);
    return converter;
  }

  static Object apply(JsonNode test) throws Exception {
    var data = converter(test.get("reader")).toConnectData("t", test.get("input").binaryValue());
    ConnectRecord<?> record = new SinkRecord("shop.orders", 3, null, null, data.schema(), data.value(), 42, 1700000000123L, TimestampType.CREATE_TIME);
    // A change event comes from a source, with a key and without a partition.
    if (test.has("key")) {
      var key = converter(test.get("reader")).toConnectData("t", test.get("key").asText().getBytes(StandardCharsets.UTF_8));
      record = new SourceRecord(null, null, "shop.orders", null, key.schema(), key.value(), data.schema(), data.value(), 1700000000123L);
    }
    for (JsonNode stage : test.get("chain")) {
      var plugin = create(stage);
      if (plugin instanceof Predicate<?> predicate) {
        predicate.configure(configOf(stage));
        return String.valueOf(((Predicate) predicate).test(record));
      }
      var transform = (Transformation) plugin;
      transform.configure(configOf(stage));
      if ((record = transform.apply(record)) == null) return "dropped";
    }

    var headers = new ArrayList<String>();
    for (var header : record.headers())
      headers.add(header.key() + "=" + text(new SimpleHeaderConverter().fromConnectHeader("t", header.key(), header.schema(), header.value())));
    var json = new JsonConverter();
    json.configure(Map.of(), true);
    var key = json.fromConnectData("t", record.keySchema(), record.key());
    var value = converter(test.get("writer")).fromConnectData("t", record.valueSchema(), record.value());
    return Arrays.asList(record.topic(), key, value, headers, record.kafkaPartition(), record.timestamp());
  }

  public static void main(String[] arguments) throws Exception {
    var results = new ArrayList<Object>();
    for (JsonNode test : JSON.readTree(System.in))
      try {
        results.add(apply(test));
      } catch (RuntimeException error) {
        results.add("! " + error.getClass().getSimpleName());
      }
    System.out.write(JSON.writeValueAsBytes(results));
    System.out.flush();
  }
}
