import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.RoundRobinAssignor;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Prints the values of a topic until it reads a line. Arguments: bootstrap, topic (also the group), protocol, and optionally a classic assignor's class. */
public class Member {
  public static void main(String[] args) throws Exception {
    var properties = new Properties();
    properties.put("bootstrap.servers", args[0]);
    properties.put("group.id", args[1]);
    properties.put("group.protocol", args[2]);
    properties.put("auto.offset.reset", "earliest");
    if (args[2].equals("classic"))
      properties.put("partition.assignment.strategy", args.length > 3 ? args[3] : RoundRobinAssignor.class.getName());
    try (var consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer())) {
      // A cooperative member keeps consuming after its automatic commit at the start of a rebalance.
      consumer.subscribe(List.of(args[1]), new ConsumerRebalanceListener() {
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}

        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
          try {
            consumer.commitSync();
          } catch (KafkaException e) {
            System.err.println("The commit on revocation failed: " + e);
          }
        }
      });
      while (System.in.available() == 0)
        for (var record : consumer.poll(Duration.ofMillis(100))) System.out.println(record.value());
    }
  }
}
