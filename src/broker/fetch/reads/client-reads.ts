/**
 * Follows the fetches and offset lookups of this broker's clients. Coordinators query it for where their members read
 * (`coordinators/groups/read-positions.ts`).
 *
 * It also keeps a consumer that starts at the end from skipping records. Its lookup of the end returns the group's start offset after
 * an assignment, and the log start offset after a fetch below that.
 */
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import type {
  ClientIdentity,
  ClientQuery,
  ClientReport,
  PartitionRead,
} from '../../../protocol/extensions/groups/read-positions.ts'
import { type FetchRequest, fetch } from '../../../protocol/messages/fetch.ts'
import {
  type ListOffsetsRequest,
  type ListOffsetsResponseInput,
  listOffsets,
} from '../../../protocol/messages/list-offsets.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import type { Clock, Timer } from '../../../runtime/clock.ts'
import { connectionNeeds, requestNeeds } from '../../clients/client-profile.ts'
import type { RequestContext, RequestInterceptor } from '../../requests/interceptor.ts'
import type { FetchedPartition } from '../partition-fetch.ts'
import { ConnectionReads, type PartitionId, type ReadBudget } from './connection-reads.ts'
import { ExpectedLookups } from './expected-lookups.ts'

/** How long the reads of a closed connection are kept. It outlasts the usual session of a member that has crashed. */
const CLOSED_RETENTION_MS = 60_000
const CLOSED_CONNECTIONS_MAX = 10_000
/** Each takes about 200 bytes. */
const TRACKED_PARTITIONS_MAX = 500_000
const SWEEP_INTERVAL_MS = 30_000
const LATEST = -1n
const EARLIEST = -2n
const ANY_NODE = -1

type Connection = RequestContext['connection']

interface Services {
  readonly config: { readonly nodeId: number }
  readonly quorum: { readonly image: MetadataImage }
}

interface Reader {
  readonly clientId: string
  readonly clientHost: string
  readonly connection: Pick<Connection, 'id' | 'principal' | 'closed' | 'view'>
  readonly reads: ConnectionReads
}

/** The reads that another broker had served on one connection when it stopped. */
interface Handover {
  readonly principal: string
  readonly receivedMs: number
  readonly reads: readonly PartitionRead[]
}

function keyOf({ clientId, clientHost }: Omit<ClientIdentity, 'principal'>): string {
  return `${clientHost} ${clientId}`
}

function identityOf({ clientId, clientHost, connection }: Reader): ClientIdentity {
  return { principal: connection.principal, clientId, clientHost }
}

export class ClientReads implements RequestInterceptor {
  readonly #services: () => Services
  readonly #clock: Clock
  readonly #expected = new ExpectedLookups()
  readonly #budget: ReadBudget = { left: TRACKED_PARTITIONS_MAX }
  readonly #readers = new WeakMap<Connection, Reader>()
  /** By client id and host. */
  readonly #clients = new Map<string, Set<Reader>>()
  /** When each closed connection closed, oldest first. */
  readonly #closed = new Map<Reader, number>()
  /** By client id and host, and then by node and connection. */
  readonly #handovers = new Map<string, Map<string, Handover>>()
  #sweepTimer: Timer | null = null
  #isClosed = false

  constructor(services: () => Services, clock: Clock) {
    this.#services = services
    this.#clock = clock
  }

  onRequest(request: unknown, context: RequestContext): boolean {
    const reader = this.#readers.get(context.connection) ?? this.#addReader(context)
    if (context.api.key === fetch.key && isFollowed(context))
      this.#onFetch(reader, request as FetchRequest, context)
    return true
  }

  onResponse(body: unknown, context: RequestContext): unknown {
    if (context.api.key !== listOffsets.key || !isFollowed(context)) return body
    const reader = this.#readers.get(context.connection)
    // The lookups of such a client show no reset policy, and a ticket names its group.
    if (
      reader === undefined ||
      context.connection.closed ||
      requestNeeds('ListOffsets', context).startTickets
    )
      return body
    return this.#onLookedUp(reader, context.request as ListOffsetsRequest, body as ListOffsetsResponseInput)
  }

  /** Call for each part of a response that has records. */
  onDelivered(connection: Connection, part: FetchedPartition): void {
    const reads = this.#readers.get(connection)?.reads
    const state = reads?.isOnDemand ? reads.find(this.#idOf(part)) : undefined
    if (state !== undefined) reads?.onDelivered(state, part.nextOffset, this.#clock.monotonicMs())
  }

  /** The client gets an error that makes it join, in place of the records of its last fetch. */
  onRedirected(connection: Connection): void {
    this.#readers.get(connection)?.reads.onRedirected()
  }

  /** Call when the client gets OFFSET_OUT_OF_RANGE for a fetch below the log start offset. */
  onMissed(connection: Connection, part: FetchedPartition): void {
    const state = this.#readers.get(connection)?.reads.find(this.#idOf(part))
    if (state !== undefined)
      state.missed = { offset: BigInt(part.logStartOffset), atMs: this.#clock.monotonicMs() }
  }

  /** The log start offset, if any connection of the client has just fetched below it. */
  missedLogStart(client: ClientIdentity, id: PartitionId): bigint | null {
    const nowMs = this.#clock.monotonicMs()
    for (const { reads } of this.#readersOf(client)) {
      const logStartOffset = reads.missedLogStart(id, nowMs)
      if (logStartOffset !== null) return logStartOffset
    }
    return null
  }

  /** The client's open connections. */
  connectionsOf(client: ClientIdentity): { connection: Connection; reads: ConnectionReads }[] {
    // Only the reader of a closed connection has a copy of it.
    return this.#readersOf(client).flatMap(({ connection, reads }) =>
      connection.closed ? [] : { connection: connection as Connection, reads },
    )
  }

  /** Serves one client of a ReadPositions request. */
  onQuery(query: ClientQuery): Omit<ClientReport, 'groupCounts'> {
    const nowMs = this.#clock.monotonicMs()
    const { principal, queried, handedOver } = query
    this.#expected.expect(query, nowMs)
    const [first] = handedOver
    if (first !== undefined)
      this.#handovers
        .getOrInsert(keyOf(query), new Map())
        .set(`${first.nodeId} ${first.connectionId}`, { principal, receivedMs: nowMs, reads: handedOver })
    this.#scheduleSweep()

    const readers = this.#readersOf(query)
    return {
      isConnected: readers.some(({ connection }) => !connection.closed),
      reads: [
        ...readers.flatMap((reader) => this.#report(reader, queried, nowMs)),
        ...this.#handedOverReads(query, nowMs),
      ],
    }
  }

  /** Everything that this broker knows, for the others to keep when it has stopped. */
  handOver(): ClientQuery[] {
    const nowMs = this.#clock.monotonicMs()
    return [...this.#clients.values()]
      .flatMap((readers) => [...readers])
      .map((reader) => ({
        ...identityOf(reader),
        queried: [],
        starts: [],
        handedOver: this.#report(reader, [...reader.reads.partitions()], nowMs).map((read) => ({
          ...read,
          isOpen: false,
        })),
      }))
      .filter(({ handedOver }) => handedOver.length > 0)
  }

  close(): void {
    this.#isClosed = true
    this.#sweepTimer?.cancel()
  }

  #addReader({ connection, clientId, clientAddress }: RequestContext): Reader {
    const reader = {
      clientId: clientId ?? '',
      clientHost: `/${clientAddress}`,
      connection,
      reads: new ConnectionReads(this.#budget),
    }
    this.#readers.set(connection, reader)
    this.#clients.getOrInsertComputed(keyOf(reader), () => new Set()).add(reader)
    connection.onClosed(() => this.#onClosed(reader))
    return reader
  }

  #onClosed(reader: Reader): void {
    this.#unlist(reader)
    if (!reader.reads.hasFetched) {
      reader.reads.forgetTopics()
      return
    }

    // The copy does not keep the connection's buffers alive.
    const { id, principal, view } = reader.connection
    const closed = { ...reader, connection: { id, principal, view, closed: true } }
    this.#clients.getOrInsertComputed(keyOf(closed), () => new Set()).add(closed)
    this.#closed.set(closed, this.#clock.monotonicMs())
    const [oldest] = this.#closed.keys()
    if (oldest !== undefined && this.#closed.size > CLOSED_CONNECTIONS_MAX) this.#remove(oldest)
  }

  #remove(closed: Reader): void {
    this.#closed.delete(closed)
    this.#unlist(closed)
    closed.reads.forgetTopics()
  }

  #unlist(reader: Reader): void {
    const key = keyOf(reader)
    this.#clients.get(key)?.delete(reader)
    if (this.#clients.get(key)?.size === 0) this.#clients.delete(key)
  }

  #readersOf(client: ClientIdentity): Reader[] {
    return [...(this.#clients.get(keyOf(client)) ?? [])].filter(
      ({ connection }) => client.principal === '' || connection.principal === client.principal,
    )
  }

  #idOf({ target }: FetchedPartition): PartitionId {
    return { topicId: this.#topicIdOf(target.topic, target.topicId), partition: target.index }
  }

  #topicIdOf(name: string, topicId = ZERO_UUID): string {
    return topicId === ZERO_UUID ? (this.#services().quorum.image.topicIds.get(name) ?? topicId) : topicId
  }

  /** An incremental request lists only the partitions whose offset has changed, which is all that this needs. */
  #onFetch({ reads }: Reader, request: FetchRequest, context: RequestContext): void {
    const { topics } = this.#services().quorum.image
    reads.isOnDemand = requestNeeds('Fetch', context).fetchesOnDemand
    reads.onFetch(this.#clock.monotonicMs())
    for (const { topic, topicId: requestedId, partitions } of request.topics) {
      const topicId = this.#topicIdOf(topic, requestedId)
      const count = topics.get(topicId)?.partitions.size ?? 0
      for (const { partition, fetchOffset } of partitions) {
        const state = partition >= 0 && partition < count ? reads.track(topicId, partition) : undefined
        if (state !== undefined) reads.onPartitionFetched(state, fetchOffset)
      }
    }
    this.#scheduleSweep()
  }

  #onLookedUp(
    reader: Reader,
    request: ListOffsetsRequest,
    body: ListOffsetsResponseInput,
  ): ListOffsetsResponseInput {
    const { reads } = reader
    const atMs = this.#clock.monotonicMs()
    const timestamps = new Map(
      request.topics.map(({ name, partitions }) => [
        name,
        new Map(partitions.map(({ partitionIndex, timestamp }) => [partitionIndex, timestamp])),
      ]),
    )
    const topics = body.topics.map((topic) => {
      const topicId = this.#topicIdOf(topic.name)
      const partitions = topic.partitions.map((found) => {
        const { partitionIndex: partition, errorCode, offset = -1n } = found
        const timestamp = timestamps.get(topic.name)?.get(partition)
        const isBound = errorCode === 0 && (timestamp === LATEST || timestamp === EARLIEST)
        const state = isBound ? reads.track(topicId, partition) : undefined
        if (state === undefined) return found

        const id = { topicId, partition }
        const logStartOffset = reads.missedLogStart(id, atMs)
        state.missed = null
        if (timestamp === EARLIEST) {
          state.beginning = { offset, atMs }
          return found
        }

        const start = logStartOffset ?? this.#expected.take(identityOf(reader), id, reads, atMs)
        state.end = { offset: start !== null && start < offset ? start : offset, atMs }
        return state.end.offset === offset ? found : { ...found, offset: state.end.offset, leaderEpoch: -1 }
      })
      return { ...topic, partitions }
    })
    this.#scheduleSweep()
    return { ...body, topics }
  }

  #report({ connection, reads }: Reader, ids: readonly PartitionId[], nowMs: number): PartitionRead[] {
    const nodeId = connection.view === 'shared' ? ANY_NODE : this.#services().config.nodeId
    return ids.flatMap((id) => {
      const read = reads.report(id, nowMs)
      return read === null ? [] : { ...read, nodeId, connectionId: connection.id, isOpen: !connection.closed }
    })
  }

  #handedOverReads(query: ClientQuery, nowMs: number): PartitionRead[] {
    const handovers = [...(this.#handovers.get(keyOf(query))?.values() ?? [])].filter(
      ({ principal }) => principal === query.principal,
    )
    if (handovers.length === 0) return []
    const queried = new Set(query.queried.map(({ topicId, partition }) => `${topicId}/${partition}`))
    return handovers.flatMap(({ reads, receivedMs }) =>
      reads
        .filter(({ topicId, partition }) => queried.has(`${topicId}/${partition}`))
        .map((read) => ({
          ...read,
          ageMs: read.ageMs + nowMs - receivedMs,
          lookupAgeMs: read.lookupAgeMs < 0 ? -1 : read.lookupAgeMs + nowMs - receivedMs,
        })),
    )
  }

  #scheduleSweep(): void {
    if (this.#isClosed) return
    this.#sweepTimer ??= this.#clock.schedule(SWEEP_INTERVAL_MS, () => {
      this.#sweepTimer = null
      this.#sweep()
    })
  }

  #sweep(): void {
    const nowMs = this.#clock.monotonicMs()
    const { topics } = this.#services().quorum.image
    this.#expected.removeExpired(nowMs)
    for (const [reader, closedMs] of this.#closed)
      if (nowMs - closedMs >= CLOSED_RETENTION_MS) this.#remove(reader)
    for (const [key, handovers] of this.#handovers)
      if (handovers.values().every(({ receivedMs }) => nowMs - receivedMs >= CLOSED_RETENTION_MS))
        this.#handovers.delete(key)

    let hasReads = this.#handovers.size > 0
    for (const readers of this.#clients.values())
      for (const { reads } of readers) {
        reads.forgetTopics((topicId) => !topics.has(topicId))
        hasReads ||= !reads.isEmpty
      }
    if (hasReads || this.#closed.size > 0) this.#scheduleSweep()
  }
}

/** Brokers and Sluice's own client report their positions themselves. */
function isFollowed({ connection, request }: RequestContext): boolean {
  const { replicaId, replicaState } = request as FetchRequest
  return replicaId < 0 && (replicaState?.replicaId ?? -1) < 0 && !connectionNeeds(connection).extensions
}
