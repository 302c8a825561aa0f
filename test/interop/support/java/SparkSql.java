import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Scanner;
import org.apache.spark.sql.SparkSession;

/**
 * Runs statements in Spark, whose configs are system properties. Each line of standard input is a JSON array of a statement and
 * the directory for its result in Parquet, and gets a line in response.
 */
public class SparkSql {
  public static void main(String[] args) throws Exception {
    var json = new ObjectMapper();
    var spark = SparkSession.builder().master("local[1]").getOrCreate();
    for (var input = new Scanner(System.in, StandardCharsets.UTF_8); input.hasNextLine(); ) {
      var request = json.readValue(input.nextLine(), String[].class);
      try {
        var result = spark.sql(request[0]);
        var hasRows = !result.schema().isEmpty();
        if (hasRows) result.write().mode("overwrite").parquet(request[1]);
        System.out.println(json.writeValueAsString(Map.of("result", hasRows)));
      } catch (Exception error) {
        System.out.println(json.writeValueAsString(Map.of("error", error + "\n" + error.getCause())));
      }
    }
    System.exit(0);
  }
}
