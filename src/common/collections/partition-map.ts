/** A map by topic and partition, for lookups in every request. With `partitionKey`, each would build and hash a string. */
export class PartitionMap<Value> {
  readonly #topics = new Map<string, Map<number, Value>>()
  #size = 0

  get size(): number {
    return this.#size
  }

  get(topicId: string, partition: number): Value | undefined {
    return this.#topics.get(topicId)?.get(partition)
  }

  set(topicId: string, partition: number, value: Value): void {
    const partitions = this.#topics.get(topicId) ?? new Map<number, Value>()
    if (!partitions.has(partition)) this.#size++
    this.#topics.set(topicId, partitions.set(partition, value))
  }

  delete(topicId: string, partition: number): void {
    const partitions = this.#topics.get(topicId)
    if (partitions?.delete(partition)) this.#size--
    if (partitions?.size === 0) this.#topics.delete(topicId)
  }
}
