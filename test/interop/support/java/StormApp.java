import java.util.Properties;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.logging.log4j.Level;
import org.apache.logging.log4j.core.config.Configurator;
import org.apache.storm.Config;
import org.apache.storm.LocalCluster;
import org.apache.storm.kafka.bolt.KafkaBolt;
import org.apache.storm.kafka.bolt.mapper.FieldNameBasedTupleToKafkaMapper;
import org.apache.storm.kafka.spout.KafkaSpout;
import org.apache.storm.kafka.spout.KafkaSpoutConfig;
import org.apache.storm.topology.TopologyBuilder;

/** Copies a topic at least once, with two spouts and two bolts in a local cluster. Arguments: bootstrap servers, input and output. */
public class StormApp {
  public static void main(String[] args) throws Exception {
    Configurator.setAllLevels("", Level.ERROR);

    var spout =
        KafkaSpoutConfig.builder(args[0], args[1]).setProp("group.id", args[1]).setOffsetCommitPeriodMs(500).build();

    var producer = new Properties();
    producer.put("bootstrap.servers", args[0]);
    producer.put("key.serializer", StringSerializer.class.getName());
    producer.put("value.serializer", StringSerializer.class.getName());
    var bolt =
        new KafkaBolt<String, String>()
            .withProducerProperties(producer)
            .withTopicSelector(args[2])
            .withTupleToKafkaMapper(new FieldNameBasedTupleToKafkaMapper<>("key", "value"));

    var topology = new TopologyBuilder();
    topology.setSpout("input", new KafkaSpout<>(spout), 2);
    topology.setBolt("output", bolt, 2).shuffleGrouping("input");
    new LocalCluster().submitTopology("copy", new Config(), topology.createTopology());
    Thread.currentThread().join();
  }
}
