import java.time.Duration;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.zip.CRC32;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Prints the partition, key and CRC-32 of each committed record. Arguments: bootstrap servers, topic and partition count. */
public class HistoryReader {
  public static void main(String[] args) {
    Map<String, Object> config =
        Map.of("bootstrap.servers", args[0], "isolation.level", "read_committed", "auto.offset.reset", "none");
    var partitions =
        IntStream.range(0, Integer.parseInt(args[2])).mapToObj(index -> new TopicPartition(args[1], index)).toList();

    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new ByteArrayDeserializer())) {
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      var ends = consumer.endOffsets(partitions);
      while (partitions.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition)))
        for (var record : consumer.poll(Duration.ofSeconds(1))) {
          var crc = new CRC32();
          crc.update(record.value());
          System.out.println(record.partition() + " " + record.key() + " " + crc.getValue());
        }
    }
  }
}
