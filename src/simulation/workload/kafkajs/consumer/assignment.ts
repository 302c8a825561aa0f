/** The partitions that one SyncGroup gave to a kafkajs consumer, with their positions and commits. */
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import { offsetCommit } from '../../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../../protocol/messages/offset-fetch.ts'
import type { Broker, BrokerPool } from './broker-pool.ts'
import { asFailure, throwFirstError } from './retries.ts'

export type Offsets = ReadonlyMap<number, number>

export interface AssignmentOptions {
  readonly groupId: string
  readonly topic: string
  readonly fromBeginning: boolean
  /** True if omitted. */
  readonly autoCommit?: boolean
  /** With the default offsets of the partitions that have no commit. */
  readonly onLookedUp?: (offsets: Offsets) => void
  readonly onCommitted?: (offsets: Offsets) => void
}

export interface Generation {
  readonly generationId: number
  readonly memberId: string
  readonly coordinator: Broker
  readonly partitions: readonly number[]
}

export const READ_COMMITTED = 1
const LATEST = -1
const EARLIEST = -2

export class Assignment {
  readonly partitions: readonly number[]
  readonly #pool: BrokerPool
  readonly #options: AssignmentOptions
  readonly #generation: Generation
  /** Also has the default offset of a partition without a commit. kafkajs never commits that one, and forgets it at a rejoin. */
  readonly #committed = new Map<number, number>()
  readonly #positions = new Map<number, number>()
  #coordinator: Broker

  constructor(pool: BrokerPool, options: AssignmentOptions, generation: Generation) {
    this.partitions = generation.partitions
    this.#pool = pool
    this.#options = options
    this.#generation = generation
    this.#coordinator = generation.coordinator
  }

  /** Undefined until `resolveOffsets` has found one. */
  fetchOffset(partition: number): number | undefined {
    const committed = this.#committed.get(partition)
    if (committed === undefined) return undefined
    if (!this.#positions.has(partition)) this.#positions.set(partition, committed)
    return this.#positions.get(partition)
  }

  /** Whether the next fetch goes beyond a record that this assignment has received. */
  hasAdvanced(partition: number): boolean {
    return this.fetchOffset(partition) !== this.#committed.get(partition)
  }

  markProcessed(partition: number, offset: number): void {
    this.#positions.set(partition, offset + 1)
  }

  /** Every fetcher does this before each fetch, for all partitions. */
  async resolveOffsets(): Promise<void> {
    const { groupId, topic: name } = this.#options
    const partitionIndexes = this.partitions.filter((partition) => !this.#committed.has(partition))
    if (partitionIndexes.length === 0) return

    const coordinator = await this.#findCoordinator()
    const response = await coordinator.request(offsetFetch, { groupId, topics: [{ name, partitionIndexes }] })
    const results = response.topics.flatMap(({ partitions }) => partitions)
    throwFirstError('OffsetFetch', [response, ...results])

    const offsets = new Map(results.map((result) => [result.partitionIndex, Number(result.committedOffset)]))
    // kafkajs keeps the partitions that the response repeats.
    const uncommitted = results
      .filter((result) => result.committedOffset < 0n)
      .map((result) => result.partitionIndex)
    const byLeader = Map.groupBy(uncommitted, (partition) => this.#pool.leaders[partition] ?? -1)
    const defaults = await Promise.all([...byLeader].map(([leader, led]) => this.#listOffsets(leader, led)))
    this.#options.onLookedUp?.(new Map(defaults.flat()))
    for (const [partition, offset] of new Map([...offsets, ...defaults.flat()]))
      if (offset >= 0) this.#committed.set(partition, offset)
  }

  async commit(): Promise<void> {
    const changed = new Map(
      [...this.#positions].filter(([partition, offset]) => offset !== this.#committed.get(partition)),
    )
    if (changed.size === 0 || this.#options.autoCommit === false) return
    try {
      await this.#send(changed)
    } catch (error) {
      if (asFailure(error).type === 'NOT_COORDINATOR') await this.#pool.refresh()
      throw error
    }
    for (const [partition, offset] of changed) this.#committed.set(partition, offset)
    this.#options.onCommitted?.(changed)
  }

  /** After OFFSET_OUT_OF_RANGE, kafkajs commits the negative timestamp of its default offset. */
  async reset(partition: number): Promise<void> {
    await this.#send(new Map([[partition, this.#defaultTimestamp]]))
    this.#committed.delete(partition)
    this.#positions.delete(partition)
  }

  get #defaultTimestamp(): number {
    return this.#options.fromBeginning ? EARLIEST : LATEST
  }

  /** Reconnects to the same broker. Only a join looks the coordinator up. */
  async #findCoordinator(): Promise<Broker> {
    if (!this.#coordinator.isConnected) this.#coordinator = await this.#pool.findBroker(this.#coordinator.id)
    return this.#coordinator
  }

  async #listOffsets(leader: number, led: readonly number[]): Promise<(readonly [number, number])[]> {
    const broker = await this.#pool.findBroker(leader)
    const partitions = led.map((partitionIndex) => ({
      partitionIndex,
      timestamp: BigInt(this.#defaultTimestamp),
    }))
    const topics = [{ name: this.#options.topic, partitions }]
    const response = await broker.request(listOffsets, {
      replicaId: -1,
      isolationLevel: READ_COMMITTED,
      topics,
    })
    const results = response.topics.flatMap((topic) => topic.partitions)
    throwFirstError('ListOffsets', results)
    return results.map(({ partitionIndex, offset }) => [partitionIndex, Number(offset)])
  }

  async #send(offsets: Offsets): Promise<void> {
    const { groupId, topic: name } = this.#options
    const { generationId, memberId } = this.#generation
    const partitions = [...offsets].map(([partitionIndex, offset]) => ({
      partitionIndex,
      committedOffset: BigInt(offset),
      committedMetadata: null,
    }))
    const coordinator = await this.#findCoordinator()
    const request = {
      groupId,
      generationIdOrMemberEpoch: generationId,
      memberId,
      topics: [{ name, partitions }],
    }
    const { topics } = await coordinator.request(offsetCommit, request)
    throwFirstError(
      'OffsetCommit',
      topics.flatMap((topic) => topic.partitions),
    )
  }
}
