/**
 * Reads the fetches of one consumer connection at a gateway: the partitions that this broker leads from their logs, and the
 * others from their leaders.
 *
 * A local replica would report an old high watermark. Redirecting does not work either: kafkajs keeps a preferred replica for
 * five minutes after that broker has died, and reads nothing from it meanwhile.
 *
 * A partition is empty while its leader cannot be reached, because kafkajs would discard the whole response and rebalance.
 */
import { topicByName } from '../../coordination/metadata/image/image.ts'
import { errorCode } from '../../protocol/errors.ts'
import { limits } from '../../runtime/limits.ts'
import type { Settings } from '../config/settings.ts'
import type { FetchTarget } from '../fetch/fetch-sessions.ts'
import {
  type FetchedPartition,
  type FetchOutcome,
  type FetchParams,
  fetchPartitions,
} from '../fetch/partition-fetch.ts'
import { isFollowerFetchingEnabled } from '../fetch/preferred-replica.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import type { ChannelServices } from '../peers/broker-channel.ts'
import type { Gateway } from './gateway.ts'
import { LeaderFetch, type RemoteTarget, type WaitingFetch } from './leader-fetch.ts'
import { mayBeKafkajs } from './legacy-producer.ts'

interface ForwarderServices extends ChannelServices {
  readonly partitions: PartitionRegistry
  readonly settings: Pick<Settings, 'text'>
  readonly legacyProducers: { readonly gateway: Pick<Gateway, 'isEnabled' | 'isChosenFor'> }
}

interface FetchCall {
  readonly apiVersion: number
  readonly clientId: string | null
  readonly connection: ClientConnection
  readonly broker: ForwarderServices
}

/** What the clients of Kafka 2.0 send, which have kafkajs's Metadata version too. */
const LAST_KAFKA_2_0_FETCH_VERSION = 8
const KAFKAJS_FETCH_VERSION = 11

const forwarders = new WeakMap<ClientConnection, FetchForwarder>()

/** Returns null if the consumer cannot have the gateway view. */
export function fetchForwarderFor(call: FetchCall): FetchForwarder | null {
  const { apiVersion, connection, broker } = call
  const lastVersion = mayBeKafkajs(connection) ? KAFKAJS_FETCH_VERSION : LAST_KAFKA_2_0_FETCH_VERSION
  if (apiVersion > lastVersion || !broker.legacyProducers.gateway.isEnabled) return null

  const forwarder = forwarders.get(connection) ?? new FetchForwarder(call)
  forwarders.set(connection, forwarder)
  return forwarder
}

export class FetchForwarder {
  readonly #services: ForwarderServices
  readonly #connection: ClientConnection
  readonly #clientId: string | null
  /** By leader id. The entry for -1 fails and retries like that of an unreachable leader. */
  readonly #leaders = new Map<number, LeaderFetch>()
  /** Those that the latest read needed. */
  #used: LeaderFetch[] = []

  constructor({ broker, connection, clientId }: FetchCall) {
    this.#services = broker
    this.#connection = connection
    this.#clientId = clientId
    connection.onClosed(() => {
      for (const leader of this.#leaders.values()) leader.close()
    })
  }

  /** Whether a leader has yet to respond. */
  get isPending(): boolean {
    return this.#used.some(({ isPending }) => isPending)
  }

  /** Whether the response should wait for a leader even if it has records. */
  get isOverdue(): boolean {
    return this.#used.some(({ isOverdue }) => isOverdue)
  }

  /** Like `fetchPartitions`. Wakes `fetch` when a leader responds. */
  read(
    fetch: WaitingFetch,
    targets: readonly FetchTarget[],
    params: FetchParams,
    done: (outcome: FetchOutcome) => void,
  ): void {
    const local: FetchTarget[] = []
    const remote = new Map<LeaderFetch, RemoteTarget[]>()
    for (const target of targets) {
      const route = this.#route(target, fetch, params)
      if (route === null) local.push(target)
      else if (remote.has(route.leader)) remote.get(route.leader)?.push(route)
      else remote.set(route.leader, [route])
    }

    const maxBytes = Math.ceil(params.maxBytes / Math.max(1, remote.size + Math.sign(local.length)))
    for (const leader of this.#used) if (!remote.has(leader)) leader.discard()
    for (const [leader, led] of remote) leader.request(fetch, led, maxBytes)
    this.#used = [...remote.keys()]

    fetchPartitions(this.#services.partitions, local, { ...params, maxBytes }, (outcome) =>
      done(remote.size === 0 ? outcome : this.#merge(targets, outcome, remote)),
    )
  }

  /** Call with each response to the consumer. */
  onResponded(): void {
    for (const leader of this.#leaders.values()) leader.onResponded()
  }

  /** Returns null if this broker reads the partition, or reports its error. */
  #route(
    target: FetchTarget,
    { request }: WaitingFetch,
    { reader }: FetchParams,
  ): (RemoteTarget & { readonly leader: LeaderFetch }) | null {
    const { partitions, config } = this.#services
    // A client that knows leader epochs has the true leaders.
    if (partitions.image === null || target.currentLeaderEpoch >= 0 || this.#connection.closed) return null
    const topic = topicByName(partitions.image, target.topic)
    const leaderId = topic?.partitions.get(target.index)?.leader ?? config.nodeId
    if (topic === undefined || leaderId === config.nodeId) return null
    if (reader.kind === 'consumer' && reader.topicError?.(target)) return null
    if (this.#isNearestReplica(target, request.rackId)) return null

    const leader = this.#leaders.get(leaderId) ?? new LeaderFetch(this.#services, this.#connection, leaderId)
    this.#leaders.set(leaderId, leader)
    return { target, topicId: topic.id, leader }
  }

  /** A consumer in this broker's rack wants the local replica (KIP-392). */
  #isNearestReplica({ topic, index, fetchOffset }: FetchTarget, rackId: string): boolean {
    const { quorum, config, settings, partitions } = this.#services
    if (rackId !== quorum.image.brokers.get(config.nodeId)?.rack || !isFollowerFetchingEnabled(settings))
      return false
    const replica = partitions.byName(topic, index)
    if (typeof replica === 'number' || !replica.assigned.isr.includes(config.nodeId)) return false
    return replica.log.logStartOffset <= fetchOffset && fetchOffset <= replica.log.logEndOffset
  }

  #merge(
    targets: readonly FetchTarget[],
    local: FetchOutcome,
    remote: ReadonlyMap<LeaderFetch, readonly RemoteTarget[]>,
  ): FetchOutcome {
    const byTarget = new Map(local.parts.map((part) => [part.target, part]))
    let { sizeBytes, mustRespondNow } = local
    for (const [leader, led] of remote) {
      const failureCode = this.#failureCodeOf(leader)
      for (const one of led) {
        const part = leader.partFor(one, failureCode)
        byTarget.set(one.target, part)
        sizeBytes += part.sizeBytes
        mustRespondNow ||= leader.hasNews || part.errorCode !== 0
      }
    }
    const parts = targets.map((target) => byTarget.get(target) as FetchedPartition)
    return { parts, sizeBytes, mustRespondNow, release: local.release }
  }

  /** A lasting failure is reported only if a metadata refresh would send the consumer to another broker. */
  #failureCodeOf({ failingSinceMs }: LeaderFetch): number {
    const { world, legacyProducers } = this.#services
    if (failingSinceMs === null || world.clock.monotonicMs() - failingSinceMs < limits.forwardWaitMsShort)
      return 0
    const call = { clientId: this.#clientId, connection: this.#connection }
    return legacyProducers.gateway.isChosenFor(call) ? 0 : errorCode.NOT_LEADER_OR_FOLLOWER
  }
}
