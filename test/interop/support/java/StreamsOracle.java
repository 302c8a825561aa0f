import java.io.*;
import java.time.*;
import java.util.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.PunctuationType;
import org.apache.kafka.streams.processor.api.*;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.*;

/** Runs the cases of `npm run interop -- streams` on TopologyTestDriver. It prints one line per input record, with what each node emitted. */
public class StreamsOracle {
  static final Serde<String> S = Serdes.String();
  final StreamsBuilder builder = new StreamsBuilder();
  final List<Object> nodes = new ArrayList<>();

  static String mix(Object... parts) {
    int hash = 7;
    for (Object part : parts) for (char c : String.valueOf(part).toCharArray()) hash = (hash * 31 + c) % 9973;
    return String.valueOf(hash);
  }

  static int pick(int limit, Object... parts) { return Integer.parseInt(mix(parts)) % limit; }
  static String keyOf(Object... parts) { return pick(7, parts) == 0 ? null : "k" + pick(3, parts); }
  static String valueOf(Object... parts) { return pick(7, parts) == 0 ? null : mix(parts); }
  static Duration ms(String text) { return Duration.ofMillis(Long.parseLong(text)); }

  @SuppressWarnings("unchecked")
  <T> T node(String index) { return (T) nodes.get(Integer.parseInt(index)); }

  <V> Materialized<String, V, KeyValueStore<org.apache.kafka.common.utils.Bytes, byte[]>> stored(String kind, Serde<V> serde) {
    String name = "store" + nodes.size();
    if (kind.equals("versioned"))
      return Materialized.<String, V>as(Stores.persistentVersionedKeyValueStore(name, Duration.ofMillis(30))).withKeySerde(S).withValueSerde(serde);
    if (kind.equals("named")) return Materialized.<String, V>as(Stores.inMemoryKeyValueStore(name)).withKeySerde(S).withValueSerde(serde);
    return Materialized.with(S, serde);
  }

  /** Words: operator, first parent, second parent, variant, store, and three numbers. */
  Object build(String[] w) {
    int id = nodes.size();
    String variant = w[3], store = w[4];
    ValueJoiner<String, String, String> join = (a, b) -> mix(a, b);
    Aggregator<String, String, String> add = (k, v, total) -> mix(total, v);
    KStream<String, String> stream = w[0].startsWith("stream.") ? node(w[1]) : null;
    KTable<String, String> table = w[0].startsWith("table.") ? node(w[1]) : null;
    switch (w[0]) {
      case "stream": return builder.stream("in" + id, Consumed.with(S, S));
      case "table": return builder.table("in" + id, Consumed.with(S, S), stored(store, S));
      case "global": return builder.globalTable("in" + id, Consumed.with(S, S));
      case "stream.filter": return variant.equals("not") ? stream.filterNot((k, v) -> pick(3, id, k, v) > 0) : stream.filter((k, v) -> pick(3, id, k, v) > 0);
      case "stream.mapValues": return stream.mapValues((k, v) -> valueOf(id, k, v));
      case "stream.flatMapValues": return stream.flatMapValues(v -> Arrays.asList(valueOf(id, v), mix(v)).subList(0, pick(3, v)));
      case "stream.selectKey": return stream.selectKey((k, v) -> keyOf(id, v));
      case "stream.map": return stream.map((k, v) -> KeyValue.pair(keyOf(id, v), valueOf(k, v)));
      case "stream.flatMap": return stream.flatMap((k, v) -> Arrays.asList(KeyValue.pair(keyOf(id, v), v), KeyValue.pair(k, mix(v))).subList(0, pick(3, v)));
      case "stream.split": return stream.split(Named.as("s" + id)).branch((k, v) -> pick(3, v) == 0).branch((k, v) -> pick(2, k, v) == 0).defaultBranch().get("s" + id + variant);
      case "stream.merge": return stream.merge(node(w[2]));
      case "stream.repartition": return stream.repartition(Repartitioned.with(S, S));
      case "stream.toTable": return stream.toTable(stored(store, S));
      case "stream.process": return process(stream, id, ms(w[5]));
      case "stream.aggregate": {
        KGroupedStream<String, String> grouped = w[5].equals("0") ? stream.groupBy((k, v) -> keyOf(id, v), Grouped.with(S, S)) : stream.groupByKey(Grouped.with(S, S));
        // Without a cache, Java sends the initial aggregate downstream as the old value of a new row. These make that null, as with a cache.
        if (variant.equals("count")) return grouped.count(stored(store, Serdes.Long())).mapValues(v -> v == 0 ? null : String.valueOf(v));
        if (variant.equals("reduce")) return grouped.reduce((a, b) -> valueOf(a, b), stored(store, S));
        if (variant.equals("aggregate")) return grouped.aggregate(() -> null, add, stored(store, S));
        return cogroup(grouped, node(w[2]), add).aggregate(() -> null, stored(store, S));
      }
      case "stream.window": return window(stream.groupByKey(Grouped.with(S, S)), w, add);
      case "stream.joinStream": {
        JoinWindows windows = JoinWindows.ofTimeDifferenceAndGrace(ms(w[5]), ms(w[7])).after(ms(w[6]));
        KStream<String, String> other = node(w[2]);
        StreamJoined<String, String, String> with = StreamJoined.with(S, S, S);
        return variant.equals("inner") ? stream.join(other, join, windows, with) : variant.equals("left") ? stream.leftJoin(other, join, windows, with) : stream.outerJoin(other, join, windows, with);
      }
      case "stream.joinTable": {
        KTable<String, String> other = node(w[2]);
        return variant.equals("inner") ? stream.join(other, join, Joined.with(S, S, S)) : stream.leftJoin(other, join, Joined.with(S, S, S));
      }
      case "stream.joinGlobal": {
        GlobalKTable<String, String> other = node(w[2]);
        return variant.equals("inner") ? stream.join(other, (k, v) -> keyOf(v), join) : stream.leftJoin(other, (k, v) -> keyOf(v), join);
      }
      case "table.toStream": return table.toStream();
      case "table.filter": {
        // Any Materialized, even one without a store, would end the versioned semantics of the table.
        Predicate<String, String> keeps = (k, v) -> pick(3, id, k, v) > 0;
        return store.equals("none") ? table.filter(keeps) : table.filter(keeps, stored(store, S));
      }
      case "table.mapValues": {
        ValueMapperWithKey<String, String, String> mapper = (k, v) -> mix(id, k, v);
        return store.equals("none") ? table.mapValues(mapper) : table.mapValues(mapper, stored(store, S));
      }
      case "table.suppress":
        return table.suppress(Suppressed.untilTimeLimit(ms(w[5]), variant.equals("bounded") ? Suppressed.BufferConfig.maxRecords(2) : Suppressed.BufferConfig.unbounded())).toStream();
      case "table.aggregate": {
        KGroupedTable<String, String> grouped = table.groupBy((k, v) -> KeyValue.pair(keyOf(id, v), valueOf(v)), Grouped.with(S, S));
        if (variant.equals("count")) return grouped.count(stored(store, Serdes.Long())).mapValues(v -> String.valueOf(v));
        if (variant.equals("reduce")) return grouped.reduce((a, b) -> mix(a, b), (a, b) -> valueOf(b, a), stored(store, S));
        return grouped.aggregate(() -> "0", add, (k, v, total) -> mix(v, total), stored(store, S));
      }
      case "table.join": {
        KTable<String, String> other = node(w[2]);
        return variant.equals("inner") ? table.join(other, join, stored(store, S)) : variant.equals("left") ? table.leftJoin(other, join, stored(store, S)) : table.outerJoin(other, join, stored(store, S));
      }
      case "table.joinOnForeignKey": {
        KTable<String, String> other = node(w[2]);
        java.util.function.Function<String, String> foreignKey = v -> keyOf(id, v);
        return variant.equals("inner") ? table.join(other, foreignKey, join, stored(store, S)) : table.leftJoin(other, foreignKey, join, stored(store, S));
      }
      default: throw new IllegalArgumentException(w[0]);
    }
  }

  static CogroupedKStream<String, String> cogroup(KGroupedStream<String, String> first, KStream<String, String> second, Aggregator<String, String, String> add) {
    return first.<String>cogroup(add).cogroup(second.groupByKey(Grouped.with(S, S)), (k, v, total) -> mix(v, total));
  }

  /** The variant is the kind of window and the aggregate. The store says whether results are final. */
  KStream<String, String> window(KGroupedStream<String, String> grouped, String[] w, Aggregator<String, String, String> add) {
    String kind = w[3].split("-")[0], how = w[3].split("-")[1];
    Reducer<String> reduce = (a, b) -> b == null ? a : mix(a, b);
    Merger<String, String> merge = (k, a, b) -> mix(a, b);
    TimeWindows time = TimeWindows.ofSizeAndGrace(ms(w[5]), ms(w[7])).advanceBy(ms(kind.equals("hopping") ? w[6] : w[5]));
    SlidingWindows sliding = SlidingWindows.ofTimeDifferenceAndGrace(ms(w[5]), ms(w[7]));
    SessionWindows session = SessionWindows.ofInactivityGapAndGrace(ms(w[5]), ms(w[7]));
    KTable<Windowed<String>, ?> result;
    if (how.equals("cogroup")) {
      CogroupedKStream<String, String> both = cogroup(grouped, node(w[2]), add);
      result = kind.equals("session") ? both.windowedBy(session).aggregate(() -> "0", merge, Materialized.with(S, S))
          : (kind.equals("sliding") ? both.windowedBy(sliding) : both.windowedBy(time)).aggregate(() -> "0", Materialized.with(S, S));
    } else if (kind.equals("session")) {
      SessionWindowedKStream<String, String> windowed = grouped.windowedBy(session);
      result = how.equals("count") ? windowed.count(Materialized.with(S, Serdes.Long())) : how.equals("reduce") ? windowed.reduce(reduce, Materialized.with(S, S)) : windowed.aggregate(() -> "0", add, merge, Materialized.with(S, S));
    } else {
      TimeWindowedKStream<String, String> windowed = kind.equals("sliding") ? grouped.windowedBy(sliding) : grouped.windowedBy(time);
      result = how.equals("count") ? windowed.count(Materialized.with(S, Serdes.Long())) : how.equals("reduce") ? windowed.reduce(reduce, Materialized.with(S, S)) : windowed.aggregate(() -> "0", add, Materialized.with(S, S));
    }
    if (w[4].equals("final")) result = result.suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()));
    return result.toStream().map((k, v) -> KeyValue.pair(k.key(), k.window().start() + "-" + k.window().end() + ":" + v));
  }

  KStream<String, String> process(KStream<String, String> stream, int id, Duration interval) {
    String name = "processor" + id;
    builder.addStateStore(Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore(name), S, S));
    ProcessorSupplier<String, String, String, String> supplier = () -> new Processor<>() {
      KeyValueStore<String, String> store;
      ProcessorContext<String, String> context;

      public void init(ProcessorContext<String, String> context) {
        this.context = context;
        store = context.getStateStore(name);
        context.schedule(interval, PunctuationType.STREAM_TIME, time -> {
          try (KeyValueIterator<String, String> rows = store.all()) {
            rows.forEachRemaining(row -> context.forward(new Record<>(row.key, row.value, time)));
          }
        });
      }

      public void process(Record<String, String> record) {
        String key = String.valueOf(record.key()), previous = store.get(key);
        store.put(key, record.value());
        context.forward(record.withValue(previous).withTimestamp(record.timestamp() + 1));
      }
    };
    return stream.repartition(Repartitioned.with(S, S)).process(supplier, name);
  }

  @SuppressWarnings("unchecked")
  void run(List<String[]> steps, List<String[]> inputs, PrintStream out) {
    for (String[] step : steps) nodes.add(build(step));
    List<Integer> sinks = new ArrayList<>();
    for (int id = 0; id < nodes.size(); id++) {
      Object node = nodes.get(id);
      if (node instanceof GlobalKTable) continue;
      (node instanceof KTable ? ((KTable<String, String>) node).toStream() : (KStream<String, String>) node).to("out" + id, Produced.with(S, S));
      sinks.add(id);
    }
    Properties config = new Properties();
    config.put("default.key.serde", Serdes.StringSerde.class);
    config.put("default.value.serde", Serdes.StringSerde.class);
    config.put("statestore.cache.max.bytes", 0);
    // Otherwise the output would depend on the wall clock.
    config.put("__emit.interval.ms.kstreams.outer.join.spurious.results.fix__", 0L);
    try (TopologyTestDriver driver = new TopologyTestDriver(builder.build(), config)) {
      for (String[] input : inputs) {
        driver.createInputTopic("in" + input[1], S.serializer(), S.serializer())
            .pipeInput(input[2].equals("null") ? null : input[2], input[3].equals("null") ? null : input[3], Long.parseLong(input[4]));
        StringBuilder line = new StringBuilder();
        for (int id : sinks)
          for (var record : driver.createOutputTopic("out" + id, S.deserializer(), S.deserializer()).readRecordsToList())
            line.append(id + ":" + record.key() + "=" + record.value() + "@" + record.timestamp() + " ");
        out.println(line.toString().trim());
      }
    }
  }

  public static void main(String[] args) throws IOException {
    PrintStream out = new PrintStream(new BufferedOutputStream(System.out));
    List<String[]> steps = new ArrayList<>(), inputs = new ArrayList<>();
    for (String line : new BufferedReader(new InputStreamReader(System.in)).lines().toList()) {
      if (!line.equals("end")) {
        (line.startsWith("input") ? inputs : steps).add(line.split(" "));
        continue;
      }
      try {
        new StreamsOracle().run(steps, inputs, out);
      } catch (RuntimeException error) {
        Throwable cause = error;
        while (cause.getCause() != null) cause = cause.getCause();
        out.println("error " + cause.toString().replace('\n', ' '));
      }
      out.println("end");
      steps.clear();
      inputs.clear();
    }
    out.flush();
  }
}
