import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringSerializer;

/** Commits, aborts and gets fenced. Arguments: bootstrap servers and topic. */
public class Client {
  static KafkaProducer<String, String> producer(String[] args) {
    Map<String, Object> config = Map.of("bootstrap.servers", args[0], "transactional.id", args[1]);
    var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    return producer;
  }

  static void begin(KafkaProducer<String, String> producer, String topic, String value) throws Exception {
    producer.beginTransaction();
    producer.send(new ProducerRecord<>(topic, value)).get();
  }

  public static void main(String[] args) throws Exception {
    var first = producer(args);
    begin(first, args[1], "committed");
    first.commitTransaction();
    begin(first, args[1], "aborted");
    first.abortTransaction();
    begin(first, args[1], "fenced");
    var second = producer(args);
    try {
      first.commitTransaction();
    } catch (KafkaException error) {
      System.out.println(error.getClass().getSimpleName());
    }
    begin(second, args[1], "successor");
    second.commitTransaction();
    System.exit(0);
  }
}
