/**
 * Decides which records run when, and how far each partition may be committed. It does no I/O.
 *
 * A record that is dropped or has failed stays unfinished, so that no commit passes it.
 */
import type { ConsumerRecord } from '../consumer/consumer-record.ts'
import type { OffsetToCommit, TopicPartition } from '../types.ts'

export interface Task {
  readonly record: ConsumerRecord
  readonly queue: PartitionQueue
  /** Tasks of a partition with the same lane run one after another. Null has no order. */
  readonly lane: string | null
  /** The task's position among all tasks of its partition. Offsets have gaps, and go back after a truncation. */
  readonly index: number
  /** What to commit while this is the partition's oldest unfinished task. */
  readonly resumeAt: OffsetToCommit
  nextInLane: Task | null
}

/** One partition, from its assignment until its revocation. */
export class PartitionQueue implements TopicPartition {
  readonly topic: string
  readonly partition: number
  /** The topic that the next task's record is from. It changes if the topic is recreated. */
  topicId: string | undefined
  /** In offset order. */
  readonly unfinished = new Set<Task>()
  readonly lastInLane = new Map<string, Task>()
  /** The position after the last task. Null until it is known. */
  end: OffsetToCommit | null = null
  addedCount = 0
  /** One more than the highest index that has started. */
  startedEnd = 0
  /** Tasks from this index on are dropped. */
  limit = Number.POSITIVE_INFINITY
  /** The tasks that are waiting or running. */
  pendingCount = 0

  constructor({ topic, partition }: TopicPartition) {
    this.topic = topic
    this.partition = partition
  }

  /** The end of the finished prefix. */
  get committable(): OffsetToCommit | null {
    return this.oldest?.resumeAt ?? this.end
  }

  /** The number of tasks from the oldest unfinished one on, all of which would run again after a crash. */
  get span(): number {
    return this.addedCount - (this.oldest?.index ?? this.addedCount)
  }

  /** Drops the waiting tasks, except those before one that has started: without them it could not be committed. */
  drain(): void {
    this.limit = Math.min(this.limit, this.startedEnd)
  }

  /** The oldest unfinished task. */
  get oldest(): Task | undefined {
    return this.unfinished.values().next().value
  }
}

export class Scheduler {
  readonly #concurrency: number
  readonly #start: (task: Task) => void
  /** The first task of each lane, oldest first. */
  readonly #ready = new Set<Task>()
  #runningCount = 0
  #pendingCount = 0

  /** `start` must later call `complete`. */
  constructor(concurrency: number, start: (task: Task) => void) {
    this.#concurrency = concurrency
    this.#start = start
  }

  get pendingCount(): number {
    return this.#pendingCount
  }

  /** Call `dispatch` afterwards. */
  add(queue: PartitionQueue, record: ConsumerRecord, lane: string | null): void {
    const { topic, partition, offset, leaderEpoch } = record
    const { topicId } = queue
    const resumeAt = queue.end?.offset === offset ? queue.end : { topic, topicId, partition, offset }
    const task: Task = { record, queue, lane, index: queue.addedCount++, resumeAt, nextInLane: null }
    queue.end = { topic, topicId, partition, offset: offset + 1, leaderEpoch }
    queue.unfinished.add(task)
    queue.pendingCount++
    this.#pendingCount++
    const previous = lane === null ? undefined : queue.lastInLane.get(lane)
    if (lane !== null) queue.lastInLane.set(lane, task)
    if (previous === undefined) this.#ready.add(task)
    else previous.nextInLane = task
  }

  /** After a task that did not finish, nothing behind it in its partition starts. */
  complete(task: Task, isFinished: boolean): void {
    const { queue } = task
    if (isFinished) queue.unfinished.delete(task)
    else queue.limit = Math.min(queue.limit, task.index)
    this.#runningCount--
    this.#release(task)
    this.dispatch()
  }

  /** Starts ready tasks, up to the concurrency. */
  dispatch(): void {
    for (const task of this.#ready) {
      if (task.index >= task.queue.limit) this.#release(task)
      else if (this.#runningCount >= this.#concurrency) return
      else {
        this.#ready.delete(task)
        this.#runningCount++
        task.queue.startedEnd = Math.max(task.queue.startedEnd, task.index + 1)
        this.#start(task)
      }
    }
  }

  /** Drops the ready tasks that are beyond their partition's limit, even if they are not next in turn. */
  prune(): void {
    for (const task of this.#ready) if (task.index >= task.queue.limit) this.#release(task)
  }

  #release(task: Task): void {
    const { queue, lane, nextInLane } = task
    this.#ready.delete(task)
    queue.pendingCount--
    this.#pendingCount--
    if (nextInLane !== null) this.#ready.add(nextInLane)
    else if (lane !== null) queue.lastInLane.delete(lane)
  }
}
