/**
 * Proves that a kafkajs group reads on without commits (`coordination/groups/start-offsets.ts`).
 *
 * kafkajs fetches past a whole response only when its handler has returned, and with `autoCommit` only after its commit. Part of a response
 * proves nothing: after a change of the gateway, a second fetcher follows the handler record by record.
 *
 * A fetch names no group, and several may have its client id. Its host tells nothing, because each broker may see another address. So
 * the proof is by counting:
 *
 * 1. A connection fetches past all records that it has received of a partition.
 * 2. Every coordinator lists the groups in which that client id owns the partition.
 * 3. A member has one connection for its fetches, and each connection that still fetches is a member's. So if as many of them have
 *    passed records as there are groups, the member of each group has.
 * 4. The coordinators list the same groups again, so none has come or gone during step 3.
 * 5. The proof is stored for each group whose member has not tried to commit those records.
 *
 * If a step fails, the groups keep their starts, and a later fetch tries again.
 */
import { partitionName, type TopicPartition } from '../../../common/partitions.ts'
import { requestNeeds } from '../../../coordination/client-profile.ts'
import { type MetadataImage, topicByName } from '../../../coordination/metadata/image/image.ts'
import { OFFSETS_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import {
  type FoundReaders,
  findReaders,
  type ReaderGroup,
  type ReadersQuery,
} from '../../../protocol/extensions/groups/commitless-reads.ts'
import { type FetchRequest, type FetchResponseInput, fetch } from '../../../protocol/messages/fetch.ts'
import {
  baseOffset,
  batchSizeBytes,
  isControl,
  lastOffset,
  producerId,
  recordCount,
} from '../../../protocol/records/batch.ts'
import { findOwnReaders, type ReaderServices } from '../../coordinators/groups/find-readers.ts'
import { BrokerChannel, type ChannelServices } from '../../peers/broker-channel.ts'
import type { RequestContext, RequestInterceptor } from '../../requests/interceptor.ts'

const RETRY_MS = 5_000

type Services = ChannelServices & ReaderServices
type Connection = RequestContext['connection']
type FetchedPartition = NonNullable<
  NonNullable<FetchResponseInput['responses']>[number]['partitions']
>[number]

/** The last record of a partition in a response. Times are monotonic. */
interface Delivery extends TopicPartition {
  readonly offset: bigint
  readonly atMs: number
}

/** A connection on which kafkajs fetches. */
interface Reader {
  readonly client: Pick<ReadersQuery, 'principal' | 'clientId'>
  /** The readers with this client id, including this one. */
  readonly lookalikes: Set<Reader>
  /** Of its last fetch. */
  topics: FetchRequest['topics']
  /** When its last fetch ended. Infinity while that is in flight. */
  fetchingUntilMs: number
  onFetch: (() => void) | null
  /** Of its last response. */
  delivered: Delivery[]
  /** The latest records that it has fetched past, by `partitionName`. */
  readonly passed: Map<string, Delivery>
  lastPassed: Delivery | null
  /** Infinity during an attempt, and once no group needs a proof. */
  nextAttemptMs: number
}

function isOnDemandFetch(context: RequestContext): boolean {
  return context.api.key === fetch.key && requestNeeds('Fetch', context).fetchesOnDemand
}

function fetchOffsetOf({ topics }: Reader, id: TopicPartition): bigint | undefined {
  const { partitions = [] } = topics.find(({ topic }) => topic === id.topic) ?? {}
  return partitions.find(({ partition }) => partition === id.partition)?.fetchOffset
}

/** The end of the last batch that reaches the handler whole. kafkajs passes markers and aborted records without a commit. */
function lastHandledOffset(
  { records, abortedTransactions }: FetchedPartition,
  fromOffset: bigint,
): bigint | null {
  let handledOffset: bigint | null = null
  // A kafkajs consumer gets no file regions.
  for (const buffer of (records ?? []) as readonly Buffer[])
    for (let at = 0; at < buffer.length; at += batchSizeBytes(buffer, at)) {
      const offset = BigInt(baseOffset(buffer, at))
      const mayBeAborted = abortedTransactions?.some(
        (one) => one.producerId === BigInt(producerId(buffer, at)),
      )
      if (offset >= fromOffset && recordCount(buffer, at) > 0 && !isControl(buffer, at) && !mayBeAborted)
        handledOffset = BigInt(lastOffset(buffer, at))
    }
  return handledOffset
}

export class CommitlessProofs implements RequestInterceptor {
  readonly #services: () => Services
  readonly #channel: BrokerChannel<ReadersQuery, FoundReaders>
  readonly #readers = new WeakMap<Connection, Reader>()
  /** By client id. */
  readonly #clients = new Map<string, Set<Reader>>()

  constructor(services: () => Services) {
    this.#services = services
    this.#channel = new BrokerChannel<ReadersQuery, FoundReaders>(
      services,
      'find-readers',
      async (connection, clients) =>
        // 0.8.0 cannot list its groups.
        connection.versionOf(findReaders) === 0
          ? []
          : await connection.request(findReaders, { clients }, (response) => response.clients),
    )
  }

  onRequest(request: unknown, context: RequestContext): boolean {
    if (!isOnDemandFetch(context) || context.connection.closed) return true
    const reader = this.#readers.get(context.connection) ?? this.#addReader(context)
    reader.topics = (request as FetchRequest).topics
    reader.fetchingUntilMs = Number.POSITIVE_INFINITY
    reader.onFetch?.()

    for (const delivery of reader.delivered.splice(0))
      if ((fetchOffsetOf(reader, delivery) ?? -1n) > delivery.offset) {
        reader.passed.set(partitionName(delivery), delivery)
        reader.lastPassed = delivery
      }
    if (reader.lastPassed !== null && context.receivedMs >= reader.nextAttemptMs)
      void this.#attempt(reader, reader.lastPassed)
    return true
  }

  onResponse(body: unknown, context: RequestContext): unknown {
    const reader = context.api.key === fetch.key ? this.#readers.get(context.connection) : undefined
    if (reader === undefined) return body
    const atMs = this.#nowMs()
    reader.fetchingUntilMs = atMs

    for (const { topic = '', partitions = [] } of (body as FetchResponseInput).responses ?? [])
      for (const fetched of partitions) {
        if (!fetched.records?.length) continue
        const id = { topic, partition: fetched.partitionIndex ?? 0 }
        const offset = lastHandledOffset(fetched, fetchOffsetOf(reader, id) ?? 0n)
        if (offset !== null) reader.delivered.push({ ...id, offset, atMs })
      }
    return body
  }

  follow(image: MetadataImage): void {
    this.#channel.follow(image)
  }

  close(): void {
    this.#channel.close()
  }

  #nowMs(): number {
    return this.#services().world.clock.monotonicMs()
  }

  #addReader({ connection, principal, clientId }: RequestContext): Reader {
    const client = { principal, clientId: clientId ?? '' }
    const key = client.clientId
    const lookalikes = this.#clients.getOrInsertComputed(key, () => new Set())
    const reader: Reader = {
      client,
      lookalikes,
      topics: [],
      fetchingUntilMs: 0,
      onFetch: null,
      delivered: [],
      passed: new Map(),
      lastPassed: null,
      nextAttemptMs: 0,
    }
    lookalikes.add(reader)
    this.#readers.set(connection, reader)
    connection.onClosed(() => {
      lookalikes.delete(reader)
      if (lookalikes.size === 0) this.#clients.delete(key)
    })
    return reader
  }

  async #attempt(reader: Reader, id: TopicPartition): Promise<void> {
    reader.nextAttemptMs = Number.POSITIVE_INFINITY
    const topicId = this.#services().quorum.image.topicIds.get(id.topic)
    const queried = topicId === undefined ? [] : [{ topicId, partition: id.partition }]
    const query = { ...reader.client, queried, provenGroupIds: [] }
    const groups = await this.#findGroups(query)
    if (groups.length > 0 && !groups.some(({ keepsStart }) => keepsStart)) return

    const listedMs = this.#nowMs()
    if (reader.fetchingUntilMs < listedMs) await new Promise<void>((resolve) => (reader.onFetch = resolve))
    const passed = [...reader.lookalikes]
      .filter((one) => one.fetchingUntilMs >= listedMs && fetchOffsetOf(one, id) !== undefined)
      .flatMap((one) => one.passed.get(partitionName(id)) ?? [])

    if (groups.length > 0 && passed.length >= groups.length)
      await this.#confirm(query, groups, Math.min(...passed.map(({ atMs }) => atMs)))
    reader.nextAttemptMs = this.#nowMs() + RETRY_MS
  }

  /** Steps 4 and 5. Each member has passed records that it got at `deliveredMs` or later. */
  async #confirm(query: ReadersQuery, before: readonly ReaderGroup[], deliveredMs: number): Promise<void> {
    const groups = await this.#findGroups(query)
    const idsOf = (some: readonly ReaderGroup[]): string[] => some.map(({ groupId }) => groupId)
    if (new Set(idsOf(groups)).symmetricDifference(new Set(idsOf(before))).size > 0) return

    // The coordinators have measured earlier, so a slow response can only prevent a proof.
    const ageMs = this.#nowMs() - deliveredMs
    const proven = groups.filter(({ keepsStart, commitlessMs }) => keepsStart && commitlessMs > ageMs)
    if (proven.length > 0) await this.#findGroups({ ...query, provenGroupIds: idsOf(proven) })
  }

  /** Resolves with none unless every coordinator has responded. */
  async #findGroups(query: ReadersQuery): Promise<ReaderGroup[]> {
    const services = this.#services()
    const partitions = [...(topicByName(services.quorum.image, OFFSETS_TOPIC)?.partitions.values() ?? [])]
    const reports = await Promise.all(
      Array.from(new Set(partitions.map(({ leader }) => leader)), (id) =>
        id === services.config.nodeId ? findOwnReaders(services, query) : this.#channel.send(id, query),
      ),
    )
    const searched = new Set(reports.flatMap((report) => report?.searched ?? []))
    return searched.size < partitions.length ? [] : reports.flatMap((report) => report?.groups ?? [])
  }
}
