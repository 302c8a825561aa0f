import java.util.*;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;

/** Makes the admin calls that Kafka 2.3 supports, and prints results that do not depend on the brokers' ids. Arguments: BOOTSTRAP TOPIC */
public class AdminCalls {
  static void print(String name, Callable<Object> call) {
    try {
      System.out.println(name + ": " + call.call());
    } catch (Exception error) {
      System.out.println(name + " FAILED: " + error);
    }
  }

  public static void main(String[] args) {
    String topic = args[1];
    var partition = new TopicPartition(topic, 0);
    var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
    try (var admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
      print("createTopics", () -> admin.createTopics(List.of(new NewTopic(topic, 3, (short) 3))).all().get());
      print("describeCluster", () ->
          new TreeSet<>(admin.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true)).authorizedOperations().get()));
      print("describeTopics", () -> {
        var options = new DescribeTopicsOptions().includeAuthorizedOperations(true);
        var description = admin.describeTopics(List.of(topic), options).allTopicNames().get().get(topic);
        return description.partitions().size() + " " + new TreeSet<>(description.authorizedOperations());
      });
      print("listTopics", () -> admin.listTopics().names().get().contains(topic));
      print("createPartitions", () -> admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(4))).all().get());
      var change = new AlterConfigOp(new ConfigEntry("retention.ms", "7200000"), AlterConfigOp.OpType.SET);
      print("incrementalAlterConfigs", () -> admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get());
      print("describeConfigs", () -> admin.describeConfigs(List.of(resource)).all().get().get(resource).get("retention.ms").value());
      print("listOffsets", () -> admin.listOffsets(Map.of(partition, OffsetSpec.latest())).partitionResult(partition).get().offset());
      print("deleteRecords", () -> admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(0))).all().get());
      print("describeLogDirs", () -> {
        var ids = admin.describeCluster().nodes().get().stream().map(Node::id).toList();
        var directories = admin.describeLogDirs(ids).allDescriptions().get().values().stream().flatMap(one -> one.values().stream());
        return directories.filter(one -> one.replicaInfos().containsKey(partition)).count() + " replicas";
      });
      print("alterReplicaLogDirs", () -> {
        for (var node : admin.describeCluster().nodes().get())
          for (var directory : admin.describeLogDirs(List.of(node.id())).allDescriptions().get().get(node.id()).entrySet())
            if (directory.getValue().replicaInfos().containsKey(partition))
              admin.alterReplicaLogDirs(Map.of(new TopicPartitionReplica(topic, 0, node.id()), directory.getKey())).all().get();
        return null;
      });
      print("electLeaders", () -> admin.electLeaders(ElectionType.PREFERRED, Set.of(partition)).partitions().get().size());
      print("alterConsumerGroupOffsets", () -> admin.alterConsumerGroupOffsets(topic, Map.of(partition, new OffsetAndMetadata(0))).all().get());
      print("listConsumerGroupOffsets", () -> admin.listConsumerGroupOffsets(topic).partitionsToOffsetAndMetadata().get().get(partition).offset());
      print("describeConsumerGroups", () -> admin.describeConsumerGroups(List.of(topic)).all().get().get(topic).groupState());
      print("listGroups", () -> admin.listGroups().all().get().stream().filter(one -> one.groupId().equals(topic)).count());
      print("deleteConsumerGroups", () -> admin.deleteConsumerGroups(List.of(topic)).all().get());
      print("deleteTopics", () -> admin.deleteTopics(List.of(topic)).all().get());
    }
  }
}
