/**
 * A kafkajs consumer group that checks the records it receives and the offsets it commits.
 *
 * Each record must match the final log at its offset; a mismatch means a read above the high watermark. A
 * member must start at or after the last acknowledged commit, and not beyond what the group has received. It
 * must then read without gaps. Redelivery after a rebalance is allowed.
 *
 * Consumers that hit one of these kafkajs problems are replaced and counted:
 *
 * 1. It looks up its coordinator only when it joins. If the coordinator is gone, it retries five times, emits
 *    CRASH, and does not always restart itself.
 *
 * 2. It never processes a batch that arrives while its only worker is handling an error
 *    (`consumer/worker.js`).
 *
 * 3. It keeps a partial response across a reconnect (`processData` in `network/connection.js`). Every later
 *    fetch from that broker then times out, even after a consumer restart.
 */
import type { Consumer, Kafka } from 'kafkajs'
import { describeGroup } from '../../../src/client/admin/groups/group-lag.ts'
import type { Cluster } from '../../../src/client/cluster.ts'
import { committedOffsets } from '../../../src/client/group/offsets.ts'
import { until } from '../../support/wait.ts'
import { labelOf } from './numbered-writer.ts'
import { disconnected } from './stock-client.ts'
import type { WrittenTopic } from './written-topic.ts'

const CATCH_UP_MS_MAX = 120_000
/** A consumer that fetches nothing for this long is stuck. It exceeds the session and request timeouts. */
const STUCK_MS = 20_000
const NO_COMMIT = -1

export type HandOver = 'batches' | 'messages'

interface Handed {
  readonly offset: string
  readonly value: Buffer | null
}

/** The kind of a kafkajs error, without the details that vary. */
function kindOf(error: Error): string {
  const cause = error.cause instanceof Error ? error.cause : error
  const type =
    'type' in cause && typeof cause.type === 'string' ? cause.type : cause.message.replace(/[\d.:]{4,}/g, '…')
  return error === cause ? `${error.name} (${type})` : `${error.name} of ${cause.name} (${type})`
}

export class StockGroup {
  readonly name: string
  readonly #kafka: Kafka
  readonly #topic: WrittenTopic
  readonly #handOver: HandOver
  readonly #members = new Map<number, Consumer>()
  /** The time of each member's last activity. */
  readonly #seenMs = new Map<number, number>()
  /** The first label received, by partition and offset. */
  readonly #labels: readonly string[][]
  /** The latest acknowledged commit by partition, or -1 as in OffsetFetch. */
  readonly #acknowledged: number[]
  readonly #violations: string[] = []
  readonly #starting = new Set<Promise<void>>()
  #isEnded = false
  #deliveries = 0
  #commits = 0
  #joins = 0
  /** kafkajs crash counts, by cause. */
  readonly #crashes = new Map<string, number>()
  #replacements = 0
  #stuckCount = 0

  constructor(name: string, kafka: Kafka, topic: WrittenTopic, handOver: HandOver) {
    this.name = name
    this.#kafka = kafka
    this.#topic = topic
    this.#handOver = handOver
    this.#labels = Array.from({ length: topic.partitions }, () => [])
    this.#acknowledged = Array.from({ length: topic.partitions }, () => NO_COMMIT)
  }

  get summary(): string {
    const crashes = [...this.#crashes].map(([why, count]) => `${count} × ${why}`).join(', ') || 'none'
    return `${this.name}: ${this.#deliveries} delivered, ${this.#commits} commits, ${this.#joins} joins, ${this.#replacements} consumers replaced (${this.#stuckCount} stuck), kafkajs crashes: ${crashes}`
  }

  async start(members: number): Promise<void> {
    for (let member = 0; member < members; member++) await this.#startMember(member)
  }

  /**
   * Waits until the group has committed the whole topic, then checks it. Throws on timeout. Producers must be
   * paused.
   */
  async compare(cluster: Cluster, violations: string[]): Promise<void> {
    let offsets: readonly number[] = []
    let committed = 0
    let movedMs = performance.now()
    await until(`${this.name} at the end of ${this.#topic.name}`, CATCH_UP_MS_MAX, async () => {
      const isGroupStill = performance.now() - movedMs > STUCK_MS
      this.#replaceStuckMembers(isGroupStill)
      offsets = await this.#committed(cluster, violations)
      const committedNow = offsets.reduce((sum, offset) => sum + offset, 0)
      if (committedNow > committed || isGroupStill) movedMs = performance.now()
      committed = committedNow
      const isThere = offsets.every((offset, partition) => offset === this.#topic.endOf(partition))
      return isThere || violations.length > 0
    }).catch(async (error: unknown) => {
      throw new Error(`${String(error)}; ${await this.#describeState(cluster, offsets)}`)
    })
    violations.push(...this.#violations.splice(0))
    for (const [partition, labels] of this.#labels.entries())
      for (const [offset, label] of labels.entries())
        if (label !== this.#topic.labelAt(partition, offset)) {
          const held = this.#topic.labelAt(partition, offset)
          violations.push(`${this.name} read ${label} at ${partition}:${offset}; the log holds ${held}`)
        }
  }

  async close(): Promise<void> {
    this.#isEnded = true
    await Promise.all(this.#starting)
    await Promise.all([...this.#members.values()].map((member) => disconnected(member)))
  }

  async #committed(cluster: Cluster, violations: string[]): Promise<number[]> {
    const wanted = this.#acknowledged.map((_, partition) => ({ topic: this.#topic.name, partition }))
    // Only commits acknowledged before the request count.
    const acknowledged = [...this.#acknowledged]
    const response = await committedOffsets(cluster, this.name, wanted)
    return acknowledged.map((least, partition) => {
      const offset = response.find((one) => one.partition === partition)?.offset ?? NO_COMMIT
      if (offset < least)
        violations.push(`${this.name} has ${offset} of partition ${partition}; ${least} was acknowledged`)
      return Math.max(0, offset)
    })
  }

  /** Describes the group's state, for debugging a stall. */
  async #describeState(cluster: Cluster, committed: readonly number[]): Promise<string> {
    const { state, memberCount, members } = await describeGroup(cluster, this.name)
    const owned = members.map(
      ({ assignment, memberId }) => `${assignment.map(({ partition }) => partition)} by ${memberId}`,
    )
    const partitions = this.#labels.map(
      (labels, partition) =>
        `${partition}: committed ${committed[partition]}, delivered ${labels.length}, ends at ${this.#topic.endOf(partition)}`,
    )
    return `${partitions.join('; ')}; the group is ${state} with ${memberCount} members, ${owned.join(', ')}; ${this.summary}`
  }

  async #startMember(member: number): Promise<void> {
    const consumer = this.#kafka.consumer({
      groupId: this.name,
      maxWaitTimeInMs: 200,
      heartbeatInterval: 500,
      sessionTimeout: 10_000,
      rebalanceTimeout: 10_000,
      // Cover both read limits: the high watermark and the last stable offset.
      readUncommitted: this.#handOver === 'messages',
    })
    this.#members.set(member, consumer)
    const seen = (): void => {
      this.#seenMs.set(member, performance.now())
    }
    seen()
    for (const event of [consumer.events.FETCH_START, consumer.events.HEARTBEAT, consumer.events.CRASH])
      consumer.on(event, seen)
    /** This member's positions since it last joined, by partition. */
    const positions = new Map<number, number>()
    consumer.on(consumer.events.GROUP_JOIN, () => {
      this.#joins++
      positions.clear()
    })
    consumer.on(consumer.events.COMMIT_OFFSETS, ({ payload }) => {
      for (const { partitions } of payload.topics)
        for (const { partition, offset } of partitions) this.#acknowledge(Number(partition), Number(offset))
    })
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      const why = kindOf(payload.error)
      this.#crashes.set(why, (this.#crashes.get(why) ?? 0) + 1)
      if (!payload.restart && !this.#isEnded) this.#replace(member)
    })
    const take = (partition: number, messages: readonly Handed[]): void => {
      for (const message of messages) this.#take(positions, partition, message)
    }
    await consumer.connect()
    await consumer.subscribe({ topics: [this.#topic.name], fromBeginning: true })
    await consumer.run(
      this.#handOver === 'batches'
        ? { eachBatch: async ({ batch }) => take(batch.partition, batch.messages) }
        : { eachMessage: async ({ partition, message }) => take(partition, [message]) },
    )
  }

  /** `isGroupStill` means that records remain and no member makes progress. */
  #replaceStuckMembers(isGroupStill: boolean): void {
    for (const [member, consumer] of this.#members) {
      if (!isGroupStill && performance.now() - (this.#seenMs.get(member) ?? 0) < STUCK_MS) continue
      this.#stuckCount++
      void disconnected(consumer)
      this.#replace(member)
    }
  }

  #replace(member: number): void {
    this.#replacements++
    const started = this.#startMember(member).catch((error: unknown) => {
      this.#violations.push(`${this.name} could not start a new consumer: ${String(error)}`)
    })
    this.#starting.add(started)
    void started.then(() => this.#starting.delete(started))
  }

  #acknowledge(partition: number, offset: number): void {
    this.#commits++
    this.#acknowledged[partition] = Math.max(this.#acknowledged[partition] ?? NO_COMMIT, offset)
  }

  #take(positions: Map<number, number>, partition: number, { offset: text, value }: Handed): void {
    const offset = Number(text)
    const labels = this.#labels[partition] ?? []
    const position = positions.get(partition)
    const least = this.#acknowledged[partition] ?? NO_COMMIT
    if (position === undefined && (offset < least || offset > labels.length))
      this.#violations.push(
        `${this.name} starts at ${partition}:${offset}; committed ${least}, delivered ${labels.length}`,
      )
    if (position !== undefined && offset !== position)
      this.#violations.push(`${this.name} received ${partition}:${offset}, expected ${position}`)
    positions.set(partition, offset + 1)
    this.#deliveries++
    const label = labelOf(value)
    const known = labels[offset]
    if (known === undefined) labels[offset] = label
    else if (known !== label)
      this.#violations.push(`${this.name} received both ${known} and ${label} at ${partition}:${offset}`)
  }
}
