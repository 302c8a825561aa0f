import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.text.SimpleDateFormat;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.util.Date;
import java.util.Locale;
import java.util.TimeZone;

/** Prints and parses times and numbers. A line of input has an operation, a pattern, a zone and a value, between tabs. */
public class TextOracle {
  public static void main(String[] args) {
    new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
      String[] words = line.split("\t", -1);
      try {
        System.out.println(run(words[0], words[1], words[2], words[3]));
      } catch (Exception e) {
        System.out.println("refused");
      }
    });
  }

  static Object run(String operation, String pattern, String zone, String value) throws Exception {
    return switch (operation) {
      case "double" -> Double.parseDouble(value);
      case "float" -> Float.parseFloat(value);
      case "DateTimeFormatter print" -> formatter(pattern, zone).format(Instant.parse(value));
      case "DateTimeFormatter parse" -> Instant.from(formatter(pattern, zone).parse(value));
      case "SimpleDateFormat print" -> simple(pattern).format(Date.from(Instant.parse(value)));
      case "SimpleDateFormat parse" -> simple(pattern).parse(value).toInstant();
      case "Joda print" -> org.joda.time.format.DateTimeFormat.forPattern(pattern).withZoneUTC().print(Instant.parse(value).toEpochMilli());
      default -> throw new Error(operation);
    };
  }

  static DateTimeFormatter formatter(String pattern, String zone) {
    return new DateTimeFormatterBuilder().parseCaseInsensitive().appendPattern(pattern).toFormatter(Locale.US).withZone(ZoneId.of(zone));
  }

  static SimpleDateFormat simple(String pattern) {
    SimpleDateFormat format = new SimpleDateFormat(pattern, Locale.US);
    format.setTimeZone(TimeZone.getTimeZone("UTC"));
    format.set2DigitYearStart(Date.from(Instant.parse("1947-01-01T00:00:00Z")));
    return format;
  }
}
