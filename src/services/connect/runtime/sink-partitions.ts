/** The partitions that a sink task has opened, and how far each may be committed. */

import type { ConsumerBatch, OffsetToCommit } from '../../../client/index.ts'
import { partitionName } from '../../../client/internal.ts'
import type { PartitionOffset, TopicPartition } from '../api/index.ts'

interface OpenPartition {
  /** After the records that the task has accepted. */
  current: PartitionOffset | null
  /** Of the record before `current`. */
  leaderEpoch?: number | undefined
  committed: number | null
  /** The offset of the record that has failed. */
  haltedAt: number
  /** Of the records that the task has received. */
  topicId: string | undefined
}

export class SinkPartitions {
  /** By name. */
  readonly #open = new Map<string, OpenPartition>()

  get names(): string[] {
    return [...this.#open.keys()]
  }

  isOpen(partition: TopicPartition): boolean {
    return this.#get(partition) !== undefined
  }

  open(partition: TopicPartition): void {
    const state = { current: null, committed: null, haltedAt: Number.POSITIVE_INFINITY, topicId: undefined }
    this.#open.set(partitionName(partition), state)
  }

  close(partition: TopicPartition): void {
    this.#open.delete(partitionName(partition))
  }

  /** Undefined until the task has received records. */
  topicIdOf(partition: TopicPartition): string | undefined {
    return this.#get(partition)?.topicId
  }

  /** Whether the task has received records of an earlier topic with the batch's name. */
  isReplacedBy(batch: ConsumerBatch): boolean {
    return (this.topicIdOf(batch) ?? batch.topicId) !== batch.topicId
  }

  /** Infinity unless the partition has halted. */
  haltedAt(partition: TopicPartition): number {
    return this.#get(partition)?.haltedAt ?? Number.POSITIVE_INFINITY
  }

  /** Returns false if the partition is not open, or has already halted before this offset. */
  halt(position: PartitionOffset): boolean {
    const state = this.#get(position)
    if (state === undefined || state.haltedAt <= position.offset) return false
    state.haltedAt = position.offset
    return true
  }

  moveTo({ topic, partition, offset, leaderEpoch }: OffsetToCommit, topicId?: string): void {
    const state = this.#get({ topic, partition })
    if (state === undefined) return
    state.current = { topic, partition, offset }
    state.leaderEpoch = leaderEpoch
    state.topicId = topicId ?? state.topicId
  }

  /** The offsets after the accepted records, but not past a halt. */
  current(names: readonly string[]): PartitionOffset[] {
    return names.flatMap((name) => this.#open.get(name)?.current ?? []).map((one) => this.#capped(one))
  }

  /** After a halt, the epoch is that of a later record. It serves too, because a leader that truncates the log has a higher one. */
  processed(): OffsetToCommit[] {
    return this.current(this.names).map((one) => ({
      ...this.identified(one),
      leaderEpoch: this.#get(one)?.leaderEpoch ?? -1,
    }))
  }

  /** Of the offsets that the task calls safe, those that are new and that it can know about. */
  committable(offsets: readonly PartitionOffset[]): PartitionOffset[] {
    return offsets
      .filter((one) => one.offset <= (this.#get(one)?.current?.offset ?? -1))
      .map((one) => this.#capped(one))
      .filter((one) => one.offset !== this.#get(one)?.committed)
  }

  /** Without the id, an offset of a deleted topic would be committed for its successor. */
  identified(offset: PartitionOffset): OffsetToCommit {
    return { ...offset, topicId: this.topicIdOf(offset) }
  }

  onCommitted(offset: PartitionOffset): void {
    const state = this.#get(offset)
    if (state !== undefined) state.committed = offset.offset
  }

  #capped(position: PartitionOffset): PartitionOffset {
    const { topic, partition, offset } = position
    const haltedAt = this.haltedAt(position)
    return offset <= haltedAt ? position : { topic, partition, offset: haltedAt }
  }

  #get(partition: TopicPartition): OpenPartition | undefined {
    return this.#open.get(partitionName(partition))
  }
}
