/**
 * Disconnects the clients of a broker whose metadata is stale, because its partitions may have new leaders.
 *
 * Such a broker would hold their requests until they time out, and name itself as the leader when they refresh their
 * metadata. Every client responds to a closed connection by turning to another broker.
 *
 * - `fenced`: the controller has said that this broker's metadata is stale. It serves only logins and diagnostics, and
 *   forwards the records of kafkajs (`fenced-producers.ts`).
 * - `cut-off`: neither the controller nor enough followers are in contact. The others may have moved on or may be down, so
 *   the broker keeps serving reads, on short-lived connections. It refuses the writes that a successor would discard.
 */

import { connectionNeeds } from '../../coordination/client-profile.ts'
import { mayBeElected } from '../../coordination/replication/partition-leader.ts'
import { checkNode } from '../../protocol/extensions/check-node.ts'
import { describeHealth } from '../../protocol/extensions/describe-health.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { describeLogDirs } from '../../protocol/messages/describe-log-dirs.ts'
import { describeQuorum } from '../../protocol/messages/describe-quorum.ts'
import { findCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { type ProduceRequest, produce } from '../../protocol/messages/produce.ts'
import { saslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import { limits } from '../../runtime/limits.ts'
import type { World } from '../../runtime/world.ts'
import type { Settings } from '../config/settings.ts'
import type { ControllerLease } from '../controller/broker-side/controller-lease.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import type { MajorityContact } from '../quorum/voters/majority-contact.ts'
import type { Call } from '../requests/call.ts'
import type { RequestContext, RequestInterceptor } from '../requests/interceptor.ts'
import type { FencedProducers, MetadataState } from './fenced-producers.ts'

/** A leader is cut off when its lease and its followers' next fetches are overdue by this time. */
const CUT_OFF_MS = 2_000
/** How long a broker that is cut off serves one connection. */
const CUT_OFF_CONNECTION_MS = 5_000

export interface GuardSources {
  readonly nodeId: number
  readonly world: Pick<World, 'clock' | 'log'>
  readonly settings: Pick<Settings, 'number'>
  readonly partitions: PartitionRegistry
  readonly lease: Pick<ControllerLease, 'holds'>
  readonly majority: Pick<MajorityContact, 'wasFollowed'>
  readonly producers: FencedProducers
  readonly coordinators: () => readonly { setMetadataStale(isStale: boolean): void }[]
}

/** The running broker. */
export interface GuardedBroker {
  /** The controller's last response left it fenced. */
  readonly isFenced: boolean
  readonly connections: Iterable<ClientConnection>
}

const SERVED_WHILE_FENCED: ReadonlySet<number> = new Set(
  [
    apiVersions,
    saslHandshake,
    saslAuthenticate,
    describeHealth,
    checkNode,
    describeQuorum,
    describeLogDirs,
  ].map(({ key }) => key),
)

const REASONS: Readonly<Record<Exclude<MetadataState, 'current'>, string>> = {
  fenced: "this broker's copy of the metadata log does not advance",
  'cut-off': 'this broker has no contact with the controller or its followers',
}

export class StaleMetadataGuard implements RequestInterceptor {
  readonly #sources: GuardSources
  #state: MetadataState = 'current'
  /** Consecutive checks that found the metadata stale. After a pause of the process, the first few do. */
  #staleChecks = 0
  /** When each connection first sent a request while the broker was cut off. */
  #firstRequestMs = new WeakMap<ClientConnection, number>()

  constructor(sources: GuardSources) {
    this.#sources = sources
  }

  get state(): MetadataState {
    return this.#state
  }

  /** Call every `volumeTickMs` while the broker serves clients. */
  check({ isFenced, connections }: GuardedBroker): void {
    const found = isFenced ? 'fenced' : this.#isCutOff() ? 'cut-off' : 'current'
    this.#staleChecks = found === 'current' ? 0 : this.#staleChecks + 1
    if (found === this.#state || (found !== 'current' && this.#staleChecks < limits.staleMetadataChecksMin))
      return

    const { world, producers, coordinators } = this.#sources
    this.#state = found
    this.#firstRequestMs = new WeakMap()
    producers.setState(found)
    for (const registry of coordinators()) registry.setMetadataStale(found !== 'current')
    if (found === 'current') world.log.info('This broker serves all requests again')
    else {
      world.log.warn(`Sending clients to other brokers: ${REASONS[found]}`)
      // The responses to the requests that the coordinators have just failed go out first.
      world.clock.endOfTurn(() => {
        for (const connection of connections)
          if (found !== 'fenced' || !producers.keeps(connection)) connection.close(REASONS[found])
      })
    }
  }

  onRequest(request: unknown, call: RequestContext & Call<unknown>): boolean {
    if (this.#state === 'current') return true
    const { producers } = this.#sources
    if (this.#state === 'fenced' && producers.refuse(call)) return false
    const isServed =
      this.#state === 'fenced'
        ? SERVED_WHILE_FENCED.has(call.api.key) || producers.forwards(call)
        : this.#isServedWhileCutOff(request, call)
    if (!isServed) call.disconnect(REASONS[this.#state])
    return isServed
  }

  #isServedWhileCutOff(request: unknown, { api, connection }: RequestContext): boolean {
    // A kafkajs consumer stops for good if no broker completes this request.
    if (api.key === findCoordinator.key && connectionNeeds(connection).gateway) return true

    const { partitions, world } = this.#sources
    // A consumer at the end of a log gets no error, and a client that waits for a producer id gets only retriable ones.
    // Neither would try another broker.
    const nowMs = world.clock.monotonicMs()
    const firstRequestMs = this.#firstRequestMs.get(connection) ?? nowMs
    this.#firstRequestMs.set(connection, firstRequestMs)
    if (nowMs - firstRequestMs >= CUT_OFF_CONNECTION_MS) return false

    if (api.key !== produce.key) return true
    return (request as ProduceRequest).topicData.every(({ name, topicId, partitionData }) =>
      partitionData.every(({ index }) => {
        const partition = name === '' ? partitions.byTopicId(topicId, index) : partitions.byName(name, index)
        return typeof partition === 'number' || !this.#mayHaveSuccessor(partition)
      }),
    )
  }

  #isCutOff(): boolean {
    const { nodeId, world, settings, partitions, lease, majority } = this.#sources
    const nowMs = world.clock.monotonicMs()
    const contactMs = settings.number('broker.session.timeout.ms') + CUT_OFF_MS
    // The controller's own lease also lapses while it applies a large change.
    if (lease.holds(nowMs, contactMs) || majority.wasFollowed(nowMs, contactMs)) return false
    // A broker that is alone has nowhere to send its clients.
    const others = [...partitions.brokerEpochs.keys()].filter((id) => id !== nodeId)
    if (others.length === 0) return false

    // If this broker and the followers that still fetch outnumber the silent ISR members, only the controller is missing.
    // A few fetches do not show that: brokers that are cut off together fetch from each other.
    const fetchingCount = others.filter((id) => this.#isFetching(id)).length
    if (fetchingCount === 0) return true
    const members = new Set(
      [...partitions.all()].flatMap(({ isLeader, assigned }) => (isLeader ? assigned.isr : [])),
    )
    return others.filter((id) => members.has(id) && !this.#isFetching(id)).length > fetchingCount
  }

  #isFetching(brokerId: number): boolean {
    const { world, settings, partitions } = this.#sources
    const silentMs = world.clock.monotonicMs() - partitions.replication.contact.lastFetchMsOf(brokerId)
    return silentMs < settings.number('replica.fetch.wait.max.ms') + CUT_OFF_MS
  }

  #mayHaveSuccessor({ isLeader, assigned }: Partition): boolean {
    const mayLead = (id: number): boolean => id !== assigned.leader && mayBeElected(assigned, id)
    return isLeader && assigned.replicas.some((id) => mayLead(id) && !this.#isFetching(id))
  }
}
