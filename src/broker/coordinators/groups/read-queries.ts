/** Sends ReadPositions to every running broker, including this one, because a member may fetch from any. */
import { type MetadataImage, unfencedBrokerIds } from '../../../coordination/metadata/image/image.ts'
import {
  type ClientIdentity,
  type ClientQuery,
  type ClientReport,
  type PartitionRead,
  readPositions,
} from '../../../protocol/extensions/groups/read-positions.ts'
import { settleWithin } from '../../../runtime/scheduling/waiting.ts'
import { BrokerChannel, type ChannelServices } from '../../peers/broker-channel.ts'

/** A member's request waits for the result, so a broker that hangs delays it by this much. */
const RESPONSE_WAIT_MS = 500

export interface QueryServices extends ChannelServices {
  readonly clientReads: { onQuery(query: ClientQuery): Omit<ClientReport, 'groupCounts'> }
  readonly readPositions: { countGroups(query: ClientQuery): ClientReport['groupCounts'] }
}

type PartitionId = ClientQuery['queried'][number]

/** What all brokers know of one client and partition. */
export interface FoundReads {
  readonly reads: PartitionRead[]
  groupCount: number
}

interface PendingQuery {
  readonly partitions: Map<string, PartitionId>
  readonly found: Promise<Map<string, FoundReads>>
}

export function clientKey({ principal, clientId, clientHost }: ClientIdentity): string {
  return JSON.stringify([principal, clientId, clientHost])
}

export function partitionKey({ topicId, partition }: PartitionId): string {
  return `${partition} ${topicId}`
}

export class ReadQueries {
  readonly #services: () => QueryServices
  readonly #channel: BrokerChannel<ClientQuery, ClientReport>
  /** By `clientKey`. */
  readonly #pending = new Map<string, PendingQuery>()

  constructor(services: () => QueryServices) {
    this.#services = services
    this.#channel = new BrokerChannel(
      services,
      'read-positions',
      // A node of the previous release lacks the API.
      async (connection, clients) =>
        connection.versionOf(readPositions) === null
          ? []
          : await connection.request(readPositions, { clients }, (response) => response.clients),
      ({ queried, starts, handedOver }) => 1 + queried.length + starts.length + handedOver.length,
    )
  }

  /** Resolves with each broker's report, or null for one that has not responded in time. */
  async send(client: ClientIdentity & Partial<ClientQuery>): Promise<(ClientReport | null)[]> {
    const { config, quorum, world } = this.#services()
    const query = { queried: [], starts: [], handedOver: [], ...client }
    const others = unfencedBrokerIds(quorum.image).filter((id) => id !== config.nodeId)
    const reports: (ClientReport | null)[] = others.map(() => null)
    const requests = others.map(async (id, index) => {
      reports[index] = await this.#channel.send(id, query)
    })
    const local = this.serve(query)
    if (others.length > 0) await settleWithin(world.clock, RESPONSE_WAIT_MS, Promise.all(requests))
    return [local, ...reports]
  }

  /** This broker's report. */
  serve(query: ClientQuery): ClientReport {
    const { clientReads, readPositions } = this.#services()
    return { ...clientReads.onQuery(query), groupCounts: readPositions.countGroups(query) }
  }

  /**
   * Resolves with the client's reads by `partitionKey`. The calls of one turn share a query, because hundreds of groups may have the
   * same client, and each would get the reads of all.
   */
  findReads(client: ClientIdentity, partitions: readonly PartitionId[]): Promise<Map<string, FoundReads>> {
    const pending = this.#pending.getOrInsertComputed(clientKey(client), () => {
      const queried = new Map<string, PartitionId>()
      return { partitions: queried, found: this.#queryAtEndOfTurn(client, queried) }
    })
    for (const { topicId, partition } of partitions)
      pending.partitions.set(partitionKey({ topicId, partition }), { topicId, partition })
    return pending.found
  }

  async #queryAtEndOfTurn(
    client: ClientIdentity,
    partitions: ReadonlyMap<string, PartitionId>,
  ): Promise<Map<string, FoundReads>> {
    await new Promise<void>((resolve) => this.#services().world.clock.endOfTurn(resolve))
    this.#pending.delete(clientKey(client))
    const reports = await this.send({ ...client, queried: [...partitions.values()] })

    const found = new Map<string, FoundReads>()
    const entryOf = (id: PartitionId): FoundReads =>
      found.getOrInsertComputed(partitionKey(id), () => ({ reads: [], groupCount: 0 }))
    for (const report of reports) {
      for (const read of report?.reads ?? []) entryOf(read).reads.push(read)
      for (const groups of report?.groupCounts ?? []) entryOf(groups).groupCount += groups.count
    }
    return found
  }

  follow(image: MetadataImage): void {
    this.#channel.follow(image)
  }

  close(): void {
    this.#channel.close()
  }
}
