import java.util.Map;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.BatchMessageListener;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.kafka.transaction.KafkaTransactionManager;

/** Copies a topic exactly once, with a transactional listener container. Arguments: bootstrap servers, input and output. */
public class SpringApp {
  public static void main(String[] args) throws Exception {
    var producers =
        new DefaultKafkaProducerFactory<>(Map.of("bootstrap.servers", args[0]), new StringSerializer(), new StringSerializer());
    producers.setTransactionIdPrefix(args[1] + "-");
    var template = new KafkaTemplate<>(producers);
    Map<String, Object> config =
        Map.of("bootstrap.servers", args[0], "group.id", args[1], "auto.offset.reset", "earliest", "isolation.level", "read_committed");
    var consumers = new DefaultKafkaConsumerFactory<>(config, new StringDeserializer(), new StringDeserializer());
    var properties = new ContainerProperties(args[1]);
    properties.setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers));
    BatchMessageListener<String, String> copy = records -> records.forEach(record -> template.send(args[2], record.key(), record.value()));
    properties.setMessageListener(copy);
    new KafkaMessageListenerContainer<>(consumers, properties).start();
    Thread.currentThread().join();
  }
}
