import java.util.Properties;
import java.util.Scanner;
import java.util.TreeSet;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;

/**
 * Counts the values of a topic exactly once on the streams protocol, and writes each update as "value=count".
 *
 * <p>Arguments: bootstrap servers, application id, state directory and endpoint. For each line on stdin it prints the
 * hosts that have active partitions of its store. It stops at the end of stdin.
 */
public class CountingApp {
  public static void main(String[] args) {
    var config = new Properties();
    config.put("bootstrap.servers", args[0]);
    config.put("application.id", args[1]);
    config.put("state.dir", args[2]);
    config.put("application.server", args[3]);
    config.put("group.protocol", "streams");
    config.put("processing.guarantee", "exactly_once_v2");
    config.put("num.stream.threads", "2");
    config.put("statestore.cache.max.bytes", "0");
    config.put("default.key.serde", Serdes.StringSerde.class);
    config.put("default.value.serde", Serdes.StringSerde.class);
    var builder = new StreamsBuilder();
    builder
        .<String, String>stream(args[1] + "-in")
        .groupBy((key, value) -> value)
        .count(Materialized.as("counts"))
        .toStream()
        .mapValues((value, count) -> value + "=" + count)
        .to(args[1] + "-out");
    try (var streams = new KafkaStreams(builder.build(), config)) {
      streams.start();
      for (var input = new Scanner(System.in); input.hasNextLine(); input.nextLine()) {
        var hosts = new TreeSet<String>();
        for (var instance : streams.streamsMetadataForStore("counts"))
          if (instance.stateStoreNames().contains("counts")) hosts.add(instance.host());
        System.out.println(String.join(",", hosts));
      }
    }
  }
}
