/**
 * Collects the leader hints that accompany NOT_LEADER_OR_FOLLOWER and save the client a Metadata request
 * (KIP-951).
 *
 * Use one instance per response. Hints come from the latest metadata image, with addresses on the client's
 * listener. A leaderless partition gets no address.
 */
import { clientEndpoint } from '../../../coordination/metadata/describe/endpoint.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { endpointView } from './client-view.ts'
import type { Call } from './handler.ts'

interface NodeEndpoint {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

export class CurrentLeaders {
  readonly #call: Call<never>
  readonly #endpoints = new Map<number, NodeEndpoint>()

  constructor(call: Call<never>) {
    this.#call = call
  }

  /** Looks the topic up by id, then by name. Returns undefined for an unknown partition. */
  leaderOf(
    topic: { readonly name: string; readonly topicId: string },
    index: number,
  ): { readonly leaderId: number; readonly leaderEpoch: number } | undefined {
    const { image } = this.#call.broker.quorum
    const known = image.topics.get(topic.topicId) ?? topicByName(image, topic.name)
    const partition = known?.partitions.get(index)
    if (partition === undefined) return undefined
    const broker = image.brokers.get(partition.leader)
    const address = broker && clientEndpoint(broker, endpointView(this.#call))
    if (broker !== undefined && address !== undefined)
      this.#endpoints.set(broker.id, { nodeId: broker.id, ...address, rack: broker.rack })
    return { leaderId: partition.leader, leaderEpoch: partition.leaderEpoch }
  }

  /** The distinct endpoints of the leaders that `leaderOf` returned. */
  get endpoints(): readonly NodeEndpoint[] {
    return [...this.#endpoints.values()]
  }
}
