/** A leaving broker's connections for its DrainProducers requests, and what the other brokers last reported. */
import { latestActivity, NO_ACTIVITY, type ProducerActivity } from '../../coordination/producer-drain.ts'
import { errorName } from '../../protocol/errors.ts'
import {
  type DrainRequest,
  type DrainResponse,
  drainProducers,
} from '../../protocol/extensions/drain-producers.ts'
import type { BrokerConnection, ChannelServices } from '../peers/broker-channel.ts'
import { connectTo } from '../peers/broker-request.ts'

const DRAIN_REQUEST_TIMEOUT_MS = 2_000

export class DrainPeers {
  readonly #services: ChannelServices
  /** Null until the first request. A broker that fails is removed, so that it delays only one round. */
  readonly #connections = new Map<number, BrokerConnection | null>()
  #activities = new Map<string, ProducerActivity>()
  #isComplete = true

  constructor(services: ChannelServices) {
    this.#services = services
    for (const { id, fenced } of services.quorum.image.brokers.values())
      if (!fenced && id !== services.config.nodeId) this.#connections.set(id, null)
  }

  async send(request: DrainRequest): Promise<void> {
    const responses = await Promise.all([...this.#connections.keys()].map((id) => this.#sendTo(id, request)))
    const activities = new Map(request.producers.map(({ key }) => [key, NO_ACTIVITY]))
    for (const { key, ...activity } of responses.flat())
      activities.set(key, latestActivity(activities.get(key) ?? NO_ACTIVITY, activity))
    this.#activities = activities
  }

  /** A producer counts as writing to every broker that has not reported on it. */
  activity(key: string): ProducerActivity {
    const reported = this.#activities.get(key)
    if (reported !== undefined && this.#isComplete) return reported
    return { ...(reported ?? NO_ACTIVITY), msSinceProduce: 0 }
  }

  close(): void {
    for (const connection of this.#connections.values()) connection?.close()
  }

  async #sendTo(brokerId: number, request: DrainRequest): Promise<DrainResponse['producers']> {
    try {
      const connection =
        this.#connections.get(brokerId) ??
        (await connectTo(this.#services, brokerId, 'drain', DRAIN_REQUEST_TIMEOUT_MS))
      this.#connections.set(brokerId, connection)
      const response = await connection.request(drainProducers, request, (received) => received)
      if (response.errorCode !== 0) throw new Error(errorName(response.errorCode))
      return response.producers
    } catch (error) {
      this.#services.world.log.info(`Draining producers without broker ${brokerId}`, {
        reason: String(error),
      })
      this.#connections.get(brokerId)?.close()
      this.#connections.delete(brokerId)
      this.#isComplete = false
      return []
    }
  }
}
