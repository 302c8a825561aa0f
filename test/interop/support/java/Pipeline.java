import java.io.IOException;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Behaves like test/faults/support/pipeline-client.ts, with the Java client's defaults. */
public class Pipeline {
  static final Map<String, Object> common = new HashMap<>();
  static String name;

  static KafkaProducer<String, String> producer(Map<String, Object> more) {
    var configs = new HashMap<>(common);
    configs.putAll(more);
    return new KafkaProducer<>(configs, new StringSerializer(), new StringSerializer());
  }

  static KafkaConsumer<String, String> join(String role, List<String> topics) {
    var configs = new HashMap<>(common);
    configs.put("group.id", name + "-" + role);
    configs.put("auto.offset.reset", "earliest");
    configs.put("isolation.level", "read_committed");
    configs.put("enable.auto.commit", role.equals("reader"));
    var consumer = new KafkaConsumer<>(configs, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(topics, new ConsumerRebalanceListener() {
      public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        System.out.println("event join-" + role);
      }

      public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}
    });
    return consumer;
  }

  static void copyUntilError() throws InterruptedException {
    try (var producer = producer(Map.of("transactional.id", name + "-copier"));
        var consumer = join("copier", List.of(name + "-in"))) {
      producer.initTransactions();
      for (; ; Thread.sleep(200)) {
        var records = consumer.poll(Duration.ofSeconds(1));
        if (records.isEmpty()) continue;
        producer.beginTransaction();
        for (var record : records) producer.send(new ProducerRecord<>(name + "-out", record.key(), record.value()));
        producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
        producer.commitTransaction();
      }
    } catch (KafkaException error) {
      System.out.println("event failed-transaction " + error);
    }
  }

  static void read() {
    var consumer = join("reader", List.of(name + "-in", name + "-out"));
    while (true)
      for (var record : consumer.poll(Duration.ofSeconds(1)))
        System.out.println("read " + record.topic() + " " + record.partition() + ":" + record.offset() + " " + record.value());
  }

  public static void main(String[] args) throws IOException, InterruptedException {
    name = args[1];
    common.put("bootstrap.servers", args[0]);
    if (System.getenv("CLIENT_ID") != null) common.put("client.id", System.getenv("CLIENT_ID"));
    if (System.getenv("CA_FILE") != null) {
      common.put("security.protocol", "SASL_SSL");
      common.put("ssl.truststore.type", "PEM");
      common.put("ssl.truststore.location", System.getenv("CA_FILE"));
      common.put("sasl.mechanism", "SCRAM-SHA-512");
      common.put("sasl.jaas.config", "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";"
          .formatted(name, System.getenv("PASSWORD")));
    }

    new Thread(Pipeline::read).start();
    var sender = new Thread(() -> {
      try (var producer = producer(Map.of())) {
        for (int count = 0; ; count++) {
          var value = String.valueOf(count);
          producer.send(new ProducerRecord<>(name + "-in", value, value),
              (metadata, error) -> System.out.println(error == null ? "acked " + value : "event rejected " + error));
          Thread.sleep(30);
        }
      } catch (InterruptedException stopped) {
        // Standard input has ended.
      }
    });
    sender.start();
    new Thread(() -> {
      try {
        System.in.read();
      } catch (IOException ended) {
        // The same as its end.
      }
      sender.interrupt();
    }).start();
    while (true) copyUntilError();
  }
}
