import java.io.FileReader;
import java.nio.charset.StandardCharsets;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Produces for longer than a session lasts, and prints "produced" or the error. Argument: a properties file. */
public class Login {
  public static void main(String[] args) throws Exception {
    var properties = new Properties();
    properties.load(new FileReader(args[0], StandardCharsets.UTF_8));
    try (var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
      for (int i = 0; i < 10; i++) {
        producer.send(new ProducerRecord<>("logins", "java")).get();
        Thread.sleep(300);
      }
      System.out.println("produced");
    } catch (ExecutionException error) {
      System.out.println(error.getCause());
    }
  }
}
