/** How a partition is identified, by its topic's name or id. */

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** Kafka's notation. It is unique, because the partition number follows the last dash. */
export function partitionName({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`
}

/** Identifies a partition in a Map or a Set. The key has the topic's id, because a name can be reused. It is never stored. */
export function partitionKey({
  topicId,
  partition,
}: {
  readonly topicId: string
  readonly partition: number
}): string {
  return `${topicId}:${partition}`
}
