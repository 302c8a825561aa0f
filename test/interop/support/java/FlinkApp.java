import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Copies a topic to an exactly-once sink. Arguments: bootstrap servers, input and output. */
public class FlinkApp {
  public static void main(String[] args) throws Exception {
    var environment = StreamExecutionEnvironment.getExecutionEnvironment().setParallelism(1).enableCheckpointing(1000);
    var source =
        KafkaSource.<String>builder()
            .setBootstrapServers(args[0])
            .setTopics(args[1])
            .setGroupId(args[1])
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
    var records =
        KafkaRecordSerializationSchema.<String>builder().setTopic(args[2]).setValueSerializationSchema(new SimpleStringSchema()).build();
    var sink =
        KafkaSink.<String>builder()
            .setBootstrapServers(args[0])
            .setRecordSerializer(records)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix(args[1])
            // Flink's default of one hour exceeds the default transaction.max.timeout.ms, as it does on Kafka.
            .setProperty("transaction.timeout.ms", "600000")
            .build();
    environment.fromSource(source, WatermarkStrategy.noWatermarks(), "input").sinkTo(sink);
    environment.execute();
  }
}
