import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.HexFormat;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.avro.Conversions;
import org.apache.avro.Schema;
import org.apache.avro.data.TimeConversions;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.mapred.AvroKey;
import org.apache.avro.mapreduce.AvroKeyInputFormat;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.io.LongWritable;
import org.apache.hadoop.io.Text;
import org.apache.hadoop.mapreduce.Job;
import org.apache.hadoop.mapreduce.Mapper;
import org.apache.hadoop.mapreduce.lib.input.FileInputFormat;
import org.apache.hadoop.mapreduce.lib.output.FileOutputFormat;
import org.apache.hadoop.util.GenericOptionsParser;
import org.apache.parquet.avro.AvroParquetInputFormat;

/**
 * Sorts the rows of the S3 sink's files by their id, and writes them as text. Arguments: Hadoop's -D options, then for each job
 * "avro" or "parquet", the input and the output.
 */
public class HadoopJob {
  private static final GenericData LOGICAL = new GenericData();

  static {
    LOGICAL.addLogicalTypeConversion(new Conversions.DecimalConversion());
    LOGICAL.addLogicalTypeConversion(new TimeConversions.DateConversion());
    LOGICAL.addLogicalTypeConversion(new TimeConversions.TimestampMicrosConversion());
  }

  /** AvroKeyInputFormat passes a row as the key, and AvroParquetInputFormat as the value. */
  public static class RowMapper extends Mapper<Object, Object, LongWritable, Text> {
    @Override
    protected void map(Object key, Object value, Context context) throws IOException, InterruptedException {
      var row = (GenericRecord) (key instanceof AvroKey<?> wrapper ? wrapper.datum() : value);
      context.write(new LongWritable((Long) row.get("id")), new Text(textOf(row.getSchema(), row)));
    }
  }

  /** Takes each logical type from the file's schema, so a missing annotation changes the text. */
  static String textOf(Schema schema, Object value) {
    if (value == null) return "null";
    if (schema.isUnion()) return textOf(schema.getTypes().get(LOGICAL.resolveUnion(schema, value)), value);

    var logicalType = schema.getLogicalType();
    var isRaw = value instanceof Integer || value instanceof Long || value instanceof ByteBuffer || value instanceof GenericData.Fixed;
    if (logicalType != null && isRaw)
      return Conversions.convertToLogicalType(value, schema, logicalType, LOGICAL.getConversionFor(logicalType)).toString();

    if (value instanceof GenericRecord row)
      return listOf(schema.getFields().stream().map(field -> textOf(field.schema(), row.get(field.pos()))));
    if (value instanceof Collection<?> items) return listOf(items.stream().map(item -> textOf(schema.getElementType(), item)));
    if (value instanceof Map<?, ?> map)
      return listOf(map.entrySet().stream().map(entry -> entry.getKey() + "=" + textOf(schema.getValueType(), entry.getValue())));
    if (value instanceof ByteBuffer buffer) {
      var bytes = new byte[buffer.remaining()];
      buffer.duplicate().get(bytes);
      return HexFormat.of().formatHex(bytes);
    }
    return value.toString();
  }

  static String listOf(Stream<String> items) {
    return items.collect(Collectors.joining(",", "[", "]"));
  }

  public static void main(String[] allArgs) throws Exception {
    var options = new GenericOptionsParser(allArgs);
    var args = options.getRemainingArgs();
    for (var at = 0; at < args.length; at += 3) {
      var job = Job.getInstance(options.getConfiguration());
      job.setInputFormatClass(args[at].equals("avro") ? AvroKeyInputFormat.class : AvroParquetInputFormat.class);
      job.setMapperClass(RowMapper.class);
      job.setOutputKeyClass(LongWritable.class);
      job.setOutputValueClass(Text.class);
      FileInputFormat.addInputPath(job, new Path(args[at + 1]));
      FileOutputFormat.setOutputPath(job, new Path(args[at + 2]));
      if (!job.waitForCompletion(false)) throw new IllegalStateException("The job over " + args[at + 1] + " failed");
    }
  }
}
