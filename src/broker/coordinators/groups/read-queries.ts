/** Sends ReadPositions to every running broker, including this one, because a member may fetch from any. */
import { type MetadataImage, unfencedBrokerIds } from '../../../coordination/metadata/image/image.ts'
import {
  type ClientIdentity,
  type ClientQuery,
  type ClientReport,
  readPositions,
} from '../../../protocol/extensions/read-positions.ts'
import { settleWithin } from '../../../runtime/scheduling/waiting.ts'
import { BrokerChannel, type ChannelServices } from '../../peers/broker-channel.ts'

/** A member's request waits for the result, so a broker that hangs delays it by this much. */
const RESPONSE_WAIT_MS = 500

export interface QueryServices extends ChannelServices {
  readonly clientReads: { onQuery(query: ClientQuery): ClientReport }
}

export class ReadQueries {
  readonly #services: () => QueryServices
  readonly #channel: BrokerChannel<ClientQuery, ClientReport>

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
    const { config, quorum, world, clientReads } = this.#services()
    const query = { queried: [], starts: [], handedOver: [], ...client }
    const others = unfencedBrokerIds(quorum.image).filter((id) => id !== config.nodeId)
    const reports: (ClientReport | null)[] = others.map(() => null)
    const requests = others.map(async (id, index) => {
      reports[index] = await this.#channel.send(id, query)
    })
    const local = clientReads.onQuery(query)
    if (others.length > 0) await settleWithin(world.clock, RESPONSE_WAIT_MS, Promise.all(requests))
    return [local, ...reports]
  }

  follow(image: MetadataImage): void {
    this.#channel.follow(image)
  }

  close(): void {
    this.#channel.close()
  }
}
