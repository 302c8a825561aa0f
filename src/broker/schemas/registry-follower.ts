/**
 * Keeps the schema ids of the registry's topic. It reads the topic only on demand, so a broker without validated topics pays nothing.
 */
import { messageOf } from '../../common/errors.ts'
import { topicByName } from '../../coordination/metadata/image/image.ts'
import { SchemaIds } from '../../coordination/schemas/schema-ids.ts'
import { limits } from '../../runtime/limits.ts'
import { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import type { Settings } from '../config/settings.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import type { ChannelServices } from '../peers/broker-channel.ts'
import { connectTo } from '../peers/broker-request.ts'
import { localRegistryLog, type RegistryLog, remoteRegistryLog } from './registry-log.ts'

/** How long an append waits for an unknown schema id while lookups are failing. */
const SCHEMA_OUTAGE_WAIT_MS = 50
/** How long a permanently deleted schema id may still be accepted. */
const SCHEMA_REFRESH_MS = 10_000
/** After this long without a read, the registry's topic is read from its start. */
const SCHEMA_RELOAD_MS = 3_600_000

export interface FollowerServices extends ChannelServices {
  readonly settings: Pick<Settings, 'text' | 'schemaScopes'>
  readonly partitions: Pick<PartitionRegistry, 'byTopicId'>
}

/** The ids of one topic, up to an offset. */
interface Replica {
  readonly topicId: string
  readonly ids: SchemaIds
  nextOffset: number
  readMs: number
}

const emptyReplica = (topicId: string): Replica => ({
  topicId,
  ids: new SchemaIds(),
  nextOffset: 0,
  readMs: 0,
})

export class RegistryFollower {
  readonly #services: () => FollowerServices
  #replica = emptyReplica('')
  /** Each resolves to why it has failed, or to null. `#next` starts when `#current` has ended. */
  #current: Promise<string | null> = Promise.resolve(null)
  #next: Promise<string | null> | null = null
  #startedMs = Number.NEGATIVE_INFINITY
  /** Set from a failed or late round until one succeeds. */
  #problem: string | null = null
  #warning: RateLimitedWarning | null = null

  constructor(services: () => FollowerServices) {
    this.#services = services
  }

  /** They may lack the newest ids. Using them starts a refresh now and then, so that deleted ids go. */
  get ids(): SchemaIds {
    if (this.#nowMs() - this.#startedMs > SCHEMA_REFRESH_MS) void this.#requestRound()
    return this.#replica.ids
  }

  /**
   * Resolves to null once `ids` has every id that was issued before the call, and otherwise to the reason.
   *
   * Appends to a partition queue behind the caller. So during an outage, only the first caller waits for the timeout.
   */
  async catchUp(): Promise<string | null> {
    const { clock } = this.#services().world
    const round = this.#requestRound()
    const isOutage = this.#problem !== null
    const late = Promise.withResolvers<string>()
    const timer = clock.schedule(isOutage ? SCHEMA_OUTAGE_WAIT_MS : limits.schemaLookupTimeoutMs, () => {
      this.#problem ??= 'it takes too long'
      late.resolve(this.#problem)
    })
    return await Promise.race([round, late.promise]).finally(() => timer.cancel())
  }

  /** A round that is in progress may have read the end offset already, so a caller joins the next one. */
  #requestRound(): Promise<string | null> {
    this.#startedMs = this.#nowMs()
    this.#next ??= this.#current.then(() => {
      this.#next = null
      this.#current = this.#runRound()
      return this.#current
    })
    return this.#next
  }

  async #runRound(): Promise<string | null> {
    const name = this.#services().settings.text('schema.registry.topic') ?? ''
    try {
      await this.#read(name)
      this.#problem = null
    } catch (error) {
      this.#problem = `topic ${name}: ${messageOf(error)}`
      this.#warn({ topic: name, reason: messageOf(error) })
    }
    return this.#problem
  }

  async #read(name: string): Promise<void> {
    const topic = topicByName(this.#services().quorum.image, name)
    if (topic === undefined) throw new Error('it does not exist')
    const log = await this.#open(name, topic.id, topic.partitions.get(0))
    try {
      const { start, end } = await log.offsets()
      const known = this.#replica
      // After a long pause, compaction may have removed the tombstones of deleted versions.
      const isContinued =
        known.topicId === topic.id &&
        known.nextOffset <= end &&
        this.#nowMs() - known.readMs < SCHEMA_RELOAD_MS
      const replica = isContinued ? known : emptyReplica(topic.id)

      for (replica.nextOffset = Math.max(replica.nextOffset, start); replica.nextOffset < end;)
        await this.#readNext(name, log, replica)
      replica.readMs = this.#nowMs()
      this.#replica = replica
    } finally {
      log.close()
    }
  }

  async #readNext(topic: string, log: RegistryLog, replica: Replica): Promise<void> {
    const { records, nextOffset } = await log.read(replica.nextOffset)
    if (nextOffset <= replica.nextOffset)
      throw new Error(`its leader returns nothing at offset ${nextOffset}`)
    for (const { offset, key, value } of records)
      try {
        replica.ids.apply(key, value)
      } catch {
        // The registry skips it too. The error would quote the record.
        this.#warn({ topic, reason: `skipped the malformed record at offset ${offset}` })
      }
    replica.nextOffset = nextOffset
    await new Promise<void>((resolve) => this.#services().world.clock.endOfTurn(resolve))
  }

  async #open(
    name: string,
    topicId: string,
    { leader, leaderEpoch } = { leader: -1, leaderEpoch: -1 },
  ): Promise<RegistryLog> {
    const services = this.#services()
    if (leader < 0) throw new Error('it has no leader')
    if (leader !== services.config.nodeId) {
      const connection = await connectTo(services, leader, 'schemas', limits.schemaLookupTimeoutMs)
      return remoteRegistryLog(connection, { name, topicId, leaderEpoch })
    }
    const partition = services.partitions.byTopicId(topicId, 0)
    if (typeof partition === 'number') throw new Error('its log is not open')
    return localRegistryLog(partition)
  }

  #warn(fields: Record<string, string>): void {
    const { clock, log } = this.#services().world
    this.#warning ??= new RateLimitedWarning(clock, log, 'Failed to read schema ids')
    this.#warning.warn(fields)
  }

  #nowMs(): number {
    return this.#services().world.clock.monotonicMs()
  }
}
