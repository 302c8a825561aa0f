import java.time.Duration;
import java.util.*;
import java.util.function.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/** Arguments: bootstrap servers and a name for both the topic and the group. Prints `value#deliveryCount` for each delivery. */
public class ShareApp {
  static String servers, name;

  static KafkaShareConsumer<String, String> consumer(String mode) {
    var consumer = new KafkaShareConsumer<>(
        Map.<String, Object>of("bootstrap.servers", servers, "group.id", name, "share.acknowledgement.mode", "explicit",
            "share.acquire.mode", mode, "max.poll.records", 3),
        new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(name));
    return consumer;
  }

  static List<ConsumerRecord<String, String>> next(KafkaShareConsumer<String, String> consumer) {
    var records = new ArrayList<ConsumerRecord<String, String>>();
    while (records.isEmpty()) consumer.poll(Duration.ofMillis(200)).forEach(records::add);
    System.out.println(records.stream().map(r -> r.value() + "#" + r.deliveryCount().get()).toList());
    return records;
  }

  static void commit(KafkaShareConsumer<String, String> consumer, List<ConsumerRecord<String, String>> records,
      Function<String, AcknowledgeType> typeOf) {
    for (var record : records) consumer.acknowledge(record, typeOf.apply(record.value()));
    for (var error : consumer.commitSync().values())
      System.out.println(error.map(e -> e.getClass().getSimpleName()).orElse("committed"));
  }

  static void transaction(KafkaProducer<String, String> producer, boolean commits, String... values) {
    producer.beginTransaction();
    for (var value : values) producer.send(new ProducerRecord<>(name, value));
    producer.flush();
    if (commits) producer.commitTransaction();
    else producer.abortTransaction();
  }

  public static void main(String[] args) throws Exception {
    servers = args[0];
    name = args[1];
    try (var producer = new KafkaProducer<>(
        Map.<String, Object>of("bootstrap.servers", servers, "transactional.id", name, "linger.ms", 10000, "compression.type", "lz4"),
        new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      transaction(producer, false, "aborted");
      transaction(producer, true, "accept", "release", "reject", "slow");
      try (var consumer = consumer("batch_optimized")) {
        var types = Map.of("accept", AcknowledgeType.ACCEPT, "reject", AcknowledgeType.REJECT);
        commit(consumer, next(consumer), value -> types.getOrDefault(value, AcknowledgeType.RELEASE));
        // The locks last 3 s.
        var records = next(consumer);
        Thread.sleep(4000);
        commit(consumer, records, value -> AcknowledgeType.ACCEPT);
        records = next(consumer);
        for (int renewals = 0; renewals < 3; renewals++) {
          Thread.sleep(1200);
          commit(consumer, records, value -> AcknowledgeType.RENEW);
          records = next(consumer);
        }
        commit(consumer, records, value -> AcknowledgeType.ACCEPT);
      }
      transaction(producer, true, "a", "b", "c", "d", "e");
      try (var consumer = consumer("record_limit")) {
        consumer.acknowledge(next(consumer).get(0));
      }
      try (var consumer = consumer("batch_optimized")) {
        commit(consumer, next(consumer), value -> AcknowledgeType.ACCEPT);
      }
    }
  }
}
