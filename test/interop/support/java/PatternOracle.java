import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.time.temporal.ChronoField;
import java.time.temporal.TemporalAccessor;
import java.time.temporal.TemporalQueries;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Locale;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Runs regular expressions and time patterns. A line has an operation and three URL-encoded arguments, between tabs. */
public class PatternOracle {
  public static void main(String[] args) {
    new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
      String[] words = Arrays.stream(line.split("\t", -1)).map(word -> URLDecoder.decode(word, StandardCharsets.UTF_8)).toArray(String[]::new);
      try {
        System.out.println(URLEncoder.encode(run(words[0], words[1], words[2], words[3]), StandardCharsets.UTF_8).replace("+", "%20"));
      } catch (RuntimeException e) {
        System.out.println("refused");
      }
    });
  }

  static String run(String operation, String pattern, String value, String option) {
    return switch (operation) {
      case "find" -> find(Pattern.compile(pattern), value);
      case "replace" -> value.replaceAll(pattern, option);
      case "print" -> DateTimeFormatter.ofPattern(pattern, Locale.US).format(Instant.parse(value).atZone(ZoneId.of(option)));
      case "parse" -> Long.toString(parse(pattern, value, ZoneId.of(option)).toInstant().toEpochMilli());
      default -> throw new Error(operation);
    };
  }

  /** Whether the whole text matches, and the bounds of the groups of each match. */
  static String find(Pattern pattern, String text) {
    StringBuilder result = new StringBuilder(Boolean.toString(pattern.matcher(text).matches()));
    for (Matcher matcher = pattern.matcher(text); matcher.find(); )
      for (int group = 0; group <= matcher.groupCount(); group++)
        result.append(group == 0 ? " " : ",").append(matcher.start(group)).append(",").append(matcher.end(group));
    return result.toString();
  }

  /** As in ksqlDB, the fields that the text has replace those of the start of 1970, the largest first. */
  static ZonedDateTime parse(String pattern, String text, ZoneId zone) {
    TemporalAccessor parsed = new DateTimeFormatterBuilder().parseCaseInsensitive().appendPattern(pattern).toFormatter(Locale.US).parse(text);
    ZonedDateTime time = ZonedDateTime.of(1970, 1, 1, 0, 0, 0, 0, Objects.requireNonNullElse(parsed.query(TemporalQueries.zone()), zone));
    ChronoField[] fields = ChronoField.values();
    Arrays.sort(fields, Comparator.comparing((ChronoField field) -> field.getBaseUnit().getDuration()).reversed());
    for (ChronoField field : fields) if (parsed.isSupported(field)) time = time.with(field, parsed.getLong(field));
    return time;
  }
}
