import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.ConsumerInterceptor;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A consumer on Java's client. test/applications/member.ts describes its commands and reports. */
public class Application implements ConsumerRebalanceListener {
  private static volatile Map<TopicPartition, OffsetAndMetadata> lastCommit = Map.of();

  private final Map<String, String> options;
  private final KafkaConsumer<String, String> consumer;

  /** Shows the automatic commits without a request of its own. */
  public static class CommitListener implements ConsumerInterceptor<String, String> {
    public ConsumerRecords<String, String> onConsume(ConsumerRecords<String, String> records) { return records; }
    public void onCommit(Map<TopicPartition, OffsetAndMetadata> offsets) { lastCommit = Map.copyOf(offsets); }
    public void configure(Map<String, ?> configs) {}
    public void close() {}
  }

  Application(Map<String, String> options) {
    this.options = options;
    var commit = options.get("commit");
    var config = new HashMap<String, Object>();
    config.put("bootstrap.servers", options.get("bootstrap"));
    config.put("group.id", options.get("group"));
    config.put("group.protocol", options.get("protocol"));
    config.put("client.id", options.get("clientId"));
    config.put("auto.offset.reset", options.get("from"));
    config.put("enable.auto.commit", commit.equals("auto") || commit.equals("late"));
    config.put("auto.commit.interval.ms", commit.equals("auto") ? 500 : 3_600_000);
    config.put("isolation.level", "read_committed");
    config.put("fetch.max.wait.ms", 300);
    config.put("heartbeat.interval.ms", options.get("protocol").equals("classic") ? 600 : null);
    config.put("session.timeout.ms", options.get("sessionMs"));
    config.put("metadata.max.age.ms", options.get("metadataMs"));
    if (options.containsKey("cooperative")) config.put("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
    config.put("interceptor.classes", CommitListener.class.getName());
    config.values().removeIf(value -> value == null);
    consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(options.get("topic")), this);
  }

  public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
    if (options.containsKey("queriesWatermarks")) {
      var lows = consumer.beginningOffsets(partitions);
      consumer.endOffsets(partitions).forEach((one, high) -> report("watermarks", one.partition(), lows.get(one), high));
    }
    var seek = partitions.isEmpty() ? null : options.remove("seek");
    if ("beginning".equals(seek)) consumer.seekToBeginning(partitions);
    if ("end".equals(seek)) consumer.seekToEnd(partitions);
    reportAssignment(List.of());
  }

  public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
    // A cooperative consumer reads on during a rebalance, and commits those records only if it is told to.
    if (options.containsKey("cooperative")) consumer.commitSync();
    reportAssignment(partitions);
  }

  private void reportAssignment(Collection<TopicPartition> revoked) {
    var kept = consumer.assignment().stream().filter(one -> !revoked.contains(one));
    report("assigned", kept.map(one -> "" + one.partition()).collect(Collectors.joining(" ")));
  }

  /** Returns whether it got records. */
  private boolean poll() {
    var records = consumer.poll(Duration.ofMillis(100));
    for (var record : records) {
      var id = record.value() != null ? record.value() : new String(record.headers().lastHeader("id").value());
      report("record", record.partition(), record.offset(), id);
    }
    if (!records.isEmpty() && options.get("commit").equals("manual")) consumer.commitSync();
    return !records.isEmpty();
  }

  /** The client reports no end of a partition, so this waits until each partition's leader has had time for three empty fetches. */
  private void settle() {
    for (var idleSince = fetchCount(); fetchCount() < idleSince + 3 * consumer.assignment().size() || !hasCommitted(); )
      if (poll()) idleSince = fetchCount();
  }

  private boolean hasCommitted() {
    if (!options.get("commit").equals("auto")) return true;
    var commit = lastCommit;
    return consumer.assignment().stream().allMatch(one -> commit.containsKey(one) && commit.get(one).offset() == consumer.position(one));
  }

  private double fetchCount() {
    var metrics = consumer.metrics().values().stream().filter(metric -> metric.metricName().name().equals("fetch-total"));
    return (double) metrics.findFirst().orElseThrow().metricValue();
  }

  private void run(BlockingQueue<String> commands) throws InterruptedException {
    while (true) {
      report("done");
      while (commands.isEmpty()) poll();
      if (commands.take().equals("stop")) break;
      settle();
    }
    consumer.close();
    report("done");
  }

  private static void report(Object... words) {
    System.out.println(List.of(words).stream().map(String::valueOf).collect(Collectors.joining(" ")));
  }

  public static void main(String[] args) throws InterruptedException {
    var commands = new LinkedBlockingQueue<String>();
    Executors.newSingleThreadScheduledExecutor().scheduleAtFixedRate(() -> report("alive"), 0, 1, TimeUnit.SECONDS);
    Thread.ofPlatform().start(() -> {
      for (String line; (line = IO.readln()) != null; ) commands.add(line);
      System.exit(0);
    });

    while (true) {
      var options = new HashMap<String, String>();
      for (var pair : commands.take().substring("start ".length()).split(" ")) options.put(pair.split("=")[0], pair.split("=")[1]);
      try {
        new Application(options).run(commands);
      } catch (KafkaException e) {
        report("crashed", e.getClass().getSimpleName());
      }
    }
  }
}
