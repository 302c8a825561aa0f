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
