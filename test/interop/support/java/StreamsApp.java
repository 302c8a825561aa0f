import java.nio.file.Files;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Repartitioned;

/** Copies a topic exactly once, through a repartition topic. Arguments: bootstrap servers, input and output. */
public class StreamsApp {
  public static void main(String[] args) throws Exception {
    var config = new Properties();
    config.put("bootstrap.servers", args[0]);
    config.put("application.id", args[1]);
    config.put("processing.guarantee", "exactly_once_v2");
    config.put("state.dir", Files.createTempDirectory("streams").toString());
    var builder = new StreamsBuilder();
    builder
        .stream(args[1], Consumed.with(Serdes.String(), Serdes.String()))
        .repartition(Repartitioned.with(Serdes.String(), Serdes.String()))
        .to(args[2], Produced.with(Serdes.String(), Serdes.String()));
    new KafkaStreams(builder.build(), config).start();
  }
}
