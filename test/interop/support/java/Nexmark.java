import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;

/** The queries of bench/support/nexmark/queries.ts. Arguments: query, bootstrap, application id, output topic, state directory. */
public class Nexmark {
  public record Person(long id, String name, String emailAddress, String creditCard, String city, String state, long dateTime, String extra) {}
  public record Auction(long id, String itemName, String description, long initialBid, long reserve, long dateTime, long expires, long seller, long category, String extra) {}
  public record Bid(long auction, long bidder, long price, String channel, long dateTime, String extra) {}
  public record Seller(String name, String city, String state, long id) {}
  public record HotItem(long auction, long count) {}
  public record NewUser(long id, String name, long startMs) {}
  public record Session(long count, long startMs, long endMs) {}
  public record Statistics(long total, long rank1, long rank2, long rank3, long min, long max, long sum) {
    Statistics add(long price) {
      int rank = price < 10_000 ? 1 : price < 1_000_000 ? 2 : 3;
      return new Statistics(total + 1, rank1 + (rank == 1 ? 1 : 0), rank2 + (rank == 2 ? 1 : 0), rank3 + (rank == 3 ? 1 : 0),
          Math.min(min, price), Math.max(max, price), sum + price);
    }
  }

  static final ObjectMapper MAPPER = new ObjectMapper();
  static final Serde<String> KEY = Serdes.String();
  static final Duration WINDOW = Duration.ofSeconds(10);
  static final StreamsBuilder BUILDER = new StreamsBuilder();

  static <T> Serde<T> json(Class<T> type) {
    var reader = MAPPER.readerFor(type);
    var writer = MAPPER.writerFor(type);
    return Serdes.serdeFrom(
        (topic, value) -> {
          try { return value == null ? null : writer.writeValueAsBytes(value); } catch (IOException e) { throw new UncheckedIOException(e); }
        },
        (topic, bytes) -> {
          try { return bytes == null ? null : reader.<T>readValue(bytes); } catch (IOException e) { throw new UncheckedIOException(e); }
        });
  }

  static <T> KStream<String, T> read(String topic, Class<T> type) { return BUILDER.stream(topic, Consumed.with(KEY, json(type))); }
  static <T> Produced<String, T> as(Class<T> type) { return Produced.with(KEY, json(type)); }
  static KStream<String, Bid> bids() { return read("bid", Bid.class); }
  static long windowOf(long timeMs) { return timeMs - timeMs % WINDOW.toMillis(); }

  static void build(String query, String output) {
    var whenClosed = Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded());
    switch (query) {
      case "q1" -> bids()
          .mapValues(b -> new Bid(b.auction, b.bidder, b.price * 908 / 1_000, b.channel, b.dateTime, b.extra))
          .to(output, as(Bid.class));
      case "q3" -> read("auction", Auction.class)
          .filter((seller, a) -> a.category == 10)
          .join(
              read("person", Person.class)
                  .filter((id, p) -> p.state.equals("OR") || p.state.equals("ID") || p.state.equals("CA"))
                  .toTable(Materialized.with(KEY, json(Person.class))),
              (a, p) -> new Seller(p.name, p.city, p.state, a.id))
          .to(output, as(Seller.class));
      case "q5" -> bids()
          .groupByKey()
          .windowedBy(TimeWindows.ofSizeWithNoGrace(WINDOW).advanceBy(Duration.ofSeconds(2)))
          .count(Materialized.with(KEY, Serdes.Long()))
          .suppress(whenClosed)
          .toStream()
          .map((w, count) -> KeyValue.pair(String.valueOf(w.window().start()), new HotItem(Long.parseLong(w.key()), count)))
          .groupByKey(Grouped.with(KEY, json(HotItem.class)))
          .reduce((a, b) -> b.count > a.count || (b.count == a.count && b.auction < a.auction) ? b : a)
          .toStream()
          .to(output, as(HotItem.class));
      case "q7" -> bids()
          .groupBy((auction, b) -> "all", Grouped.with(KEY, json(Bid.class)))
          .windowedBy(TimeWindows.ofSizeWithNoGrace(WINDOW))
          .reduce((a, b) -> b.price > a.price ? b : a, Materialized.with(KEY, json(Bid.class)))
          .suppress(whenClosed)
          .toStream((w, b) -> String.valueOf(w.window().start()))
          .to(output, as(Bid.class));
      case "q8" -> read("person", Person.class)
          .join(
              read("auction", Auction.class),
              (p, a) -> windowOf(p.dateTime) == windowOf(a.dateTime) ? new NewUser(p.id, p.name, windowOf(p.dateTime)) : null,
              JoinWindows.ofTimeDifferenceWithNoGrace(WINDOW),
              StreamJoined.with(KEY, json(Person.class), json(Auction.class)))
          .filter((id, user) -> user != null)
          .to(output, as(NewUser.class));
      case "q11" -> bids()
          .groupBy((auction, b) -> String.valueOf(b.bidder), Grouped.with(KEY, json(Bid.class)))
          .windowedBy(SessionWindows.ofInactivityGapWithNoGrace(WINDOW))
          .count(Materialized.with(KEY, Serdes.Long()))
          .suppress(whenClosed)
          .toStream()
          .map((w, count) -> KeyValue.pair(w.key(), new Session(count, w.window().start(), w.window().end())))
          .to(output, as(Session.class));
      case "q17" -> bids()
          .groupByKey()
          .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofDays(1)))
          .aggregate(() -> new Statistics(0, 0, 0, 0, Long.MAX_VALUE, 0, 0), (auction, b, s) -> s.add(b.price),
              Materialized.with(KEY, json(Statistics.class)))
          .toStream((w, s) -> w.key() + "@" + w.window().start())
          .to(output, as(Statistics.class));
      default -> throw new IllegalArgumentException("No query " + query);
    }
  }

  public static void main(String[] args) {
    build(args[0], args[3]);
    var config = new Properties();
    config.put("bootstrap.servers", args[1]);
    config.put("application.id", args[2]);
    config.put("state.dir", args[4]);
    config.put("processing.guarantee", "exactly_once_v2");
    // The events are older than a changelog's retention, and the batch size is that of Sluice's producer.
    config.put("windowstore.changelog.additional.retention.ms", String.valueOf(Duration.ofDays(36_500).toMillis()));
    config.put("producer.batch.size", "262144");
    var streams = new KafkaStreams(BUILDER.build(), config);
    streams.setUncaughtExceptionHandler(error -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
      return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    streams.start();
  }
}
