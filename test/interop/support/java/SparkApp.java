import java.nio.file.Files;
import org.apache.spark.sql.SparkSession;

/** Copies a topic at least once with Structured Streaming. Arguments: bootstrap servers, input and output. */
public class SparkApp {
  public static void main(String[] args) throws Exception {
    var spark =
        SparkSession.builder()
            .master("local[2]")
            .config("spark.ui.enabled", false)
            .config("spark.driver.host", "127.0.0.1")
            .config("spark.log.level", "ERROR")
            .getOrCreate();
    spark
        .readStream()
        .format("kafka")
        .option("kafka.bootstrap.servers", args[0])
        .option("subscribe", args[1])
        .option("startingOffsets", "earliest")
        .load()
        .select("key", "value")
        .writeStream()
        .format("kafka")
        .option("kafka.bootstrap.servers", args[0])
        .option("topic", args[2])
        .option("checkpointLocation", Files.createTempDirectory("checkpoints").toString())
        .start()
        .awaitTermination();
  }
}
