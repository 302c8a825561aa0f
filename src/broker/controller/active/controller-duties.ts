/**
 * The background work of the active controller: fencing brokers, electing preferred leaders and adding
 * replicas as the cluster grows.
 *
 * It runs only while this node leads the quorum. `broker-sessions.ts` decides which brokers to fence. A
 * closed connection only triggers a probe of the broker's listener.
 */

import {
  type BrokerIncarnation,
  BrokerSessions,
  type SessionEvent,
} from '../../../coordination/metadata/broker-sessions.ts'
import type { NodeFacts } from '../../../coordination/metadata/config-layers.ts'
import { decideElectLeaders } from '../../../coordination/metadata/decide/elect-leaders.ts'
import { decideFenceBroker } from '../../../coordination/metadata/decide/fence-broker.ts'
import { decideGrowTopics, replicaTargetOf } from '../../../coordination/metadata/decide/grow-topics.ts'
import { hostCount } from '../../../coordination/metadata/hosts.ts'
import type { PartitionChange } from '../../../coordination/metadata/image/delta.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { hasDisplacedLeader } from '../../../coordination/metadata/partitions/leader-imbalance.ts'
import { followsDefault, raiseMinIsrRecords } from '../../../coordination/metadata/replication-defaults.ts'
import { isInternalTopic } from '../../../coordination/metadata/topic-name.ts'
import type { UserScramCredentialRecord } from '../../../protocol/stored/metadata/config-records.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { probeAddress } from '../../../runtime/probe.ts'
import type { World } from '../../../runtime/world.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'
import { ownControllerLeaseMs } from '../broker-side/controller-lease.ts'
import { logFailedDuty } from './failed-duty.ts'
import { finalizeFeatures } from './finalize-features.ts'

/** If a probe times out, the session timeout decides. */
const PROBE_TIMEOUT_MS = 500
/** How long a refused connection to the previous controller's broker counts as proof that it is dead. */
const PROBE_VALID_MS = 1_000
/**
 * Longest time between session checks. A pause long enough to expire a session then shows up as a late check.
 */
const CHECK_INTERVAL_MS = 500
/** A check this late means that the process was paused and could not read heartbeats. */
const PAUSE_THRESHOLD_MS = 100
/** After a pause, no session expires for one heartbeat interval plus this time. */
const PAUSE_GRACE_MS = 750

export interface ControllerDutiesConfig {
  /** `broker.session.timeout.ms` */
  readonly sessionTimeoutMs: () => number
  /** `broker.heartbeat.interval.ms` */
  readonly heartbeatIntervalMs: () => number
  /** `auto.leader.rebalance.enable` */
  readonly rebalances: () => boolean
  /** `leader.imbalance.check.interval.seconds`, in milliseconds */
  readonly rebalanceIntervalMs: () => number
  readonly interBrokerListener: string
  /** `sasl.scram.initial.users` */
  readonly initialUsers?: readonly UserScramCredentialRecord[]
}

type DutyWorld = Pick<World, 'clock' | 'network' | 'log'>

/** Whether a reassignment that added replicas to a topic that the controller grows has completed. */
function hasGrown(image: MetadataImage, { topicName, topicId, before, after }: PartitionChange): boolean {
  if (before === undefined || after === undefined || after.addingReplicas.length > 0) return false
  const mayGrow =
    isInternalTopic(topicName) || replicaTargetOf(image, topicId) > 0 || followsDefault(image, topicId)
  return mayGrow && before.addingReplicas.some((id) => after.replicas.includes(id))
}

export class ControllerDuties {
  readonly #quorum: ClusterQuorum
  readonly #node: NodeFacts
  readonly #world: DutyWorld
  readonly #settings: ControllerDutiesConfig
  /** The quorum leader before this node; -1 if there was no other. */
  #previousLeader = -1
  /** The previous controller's broker, if a probe found it dead. */
  #deadLeader: { readonly incarnation: BrokerIncarnation; readonly foundMs: number } | null = null
  #sessions: BrokerSessions | null = null
  #sessionTimer: Timer | null = null
  #checkDueMs = Number.POSITIVE_INFINITY
  /** No session expires before this time. */
  #graceUntilMs = Number.NEGATIVE_INFINITY
  #rebalanceTimer: Timer | null = null

  constructor(quorum: ClusterQuorum, node: NodeFacts, world: DutyWorld, settings: ControllerDutiesConfig) {
    this.#quorum = quorum
    this.#node = node
    this.#world = world
    this.#settings = settings
    quorum.onLeaderKnown((leaderId) => {
      if (leaderId >= 0 && leaderId !== node.nodeId) this.#previousLeader = leaderId
    })
    quorum.listen(async (_image, delta) => {
      for (const { id, before, after } of delta.brokersChanged) {
        if (before?.fenced === false && after?.fenced !== false) this.#receive({ type: 'left', brokerId: id })
        // An unfenced broker needs a session even if its last heartbeat predates the fencing. Otherwise its
        // death would go unnoticed.
        if (before?.fenced !== false && after?.fenced === false)
          this.#startSession({ brokerId: id, brokerEpoch: after.epoch })
      }
      const hasNewBroker = delta.brokersChanged.some(({ after }) => after?.fenced === false)
      // Any change of a partition may be the last one that the minimum ISR waits for.
      const awaitsMinIsr = raiseMinIsrRecords(quorum.image, this.#node, hostCount(quorum.image)).length > 0
      // A partition that was being reassigned could not grow onto the brokers that joined meanwhile.
      if (
        hasNewBroker ||
        delta.partitionsChanged.some((change) => awaitsMinIsr || hasGrown(quorum.image, change))
      )
        void this.#growTopics()
    })
    quorum.onLeadership({ lead: () => this.#onElected(), resign: () => this.#onResigned() })
  }

  hasLiveSession(brokerId: number): boolean {
    return this.#sessions?.isLive(brokerId) ?? false
  }

  renewSession(incarnation: BrokerIncarnation): void {
    this.#receive({ type: 'heartbeat', incarnation, nowMs: this.#world.clock.monotonicMs() })
  }

  onDisconnected(nodeId: number): void {
    // Probe during the election, so that the new controller can fence the old one's broker at once.
    if (this.#sessions === null && nodeId === this.#previousLeader) void this.#probePreviousLeader(nodeId)
    this.#receive({ type: 'disconnected', brokerId: nodeId })
  }

  async #probePreviousLeader(brokerId: number): Promise<void> {
    const broker = this.#quorum.image.brokers.get(brokerId)
    if (broker === undefined || broker.fenced) return
    const incarnation = { brokerId, brokerEpoch: broker.epoch }
    if (!(await this.#isDead(incarnation))) return
    this.#deadLeader = { incarnation, foundMs: this.#world.clock.monotonicMs() }
    // This node may have become the controller during the probe.
    this.#receive({ type: 'probe-refused', incarnation })
  }

  /** Starts a session for every unfenced broker and probes each of them. */
  #onElected(): void {
    void finalizeFeatures(this.#quorum, this.#node, this.#world.log, this.#settings.initialUsers)
    this.#sessions = new BrokerSessions(this.#settings.sessionTimeoutMs())
    const active = [...this.#quorum.image.brokers.values()].filter(({ fenced }) => !fenced)
    const nowMs = this.#world.clock.monotonicMs()
    const sessionMs = this.#settings.sessionTimeoutMs()
    // The previous controller's session runs from the last contact with it, but never ends before its lease.
    const previousHeardMs = Math.max(
      this.#quorum.leaderContactMs,
      nowMs + ownControllerLeaseMs(sessionMs) - sessionMs,
    )
    for (const { id, epoch } of active) {
      const heardMs = id === this.#previousLeader ? previousHeardMs : nowMs
      this.#receive({ type: 'assumed', incarnation: { brokerId: id, brokerEpoch: epoch }, nowMs: heardMs })
    }
    // An older result may have been wrong, since it did not end that controller's term.
    if (this.#deadLeader !== null && nowMs - this.#deadLeader.foundMs < PROBE_VALID_MS)
      this.#receive({ type: 'probe-refused', incarnation: this.#deadLeader.incarnation })
    for (const { id } of active) if (id !== this.#node.nodeId) this.onDisconnected(id)
    this.#scheduleRebalance()
    void this.#growTopics()
  }

  #onResigned(): void {
    this.#previousLeader = -1
    this.#sessions = null
    this.#sessionTimer?.cancel()
    this.#checkDueMs = Number.POSITIVE_INFINITY
    this.#rebalanceTimer?.cancel()
  }

  #startSession(incarnation: BrokerIncarnation): void {
    this.#receive({ type: 'assumed', incarnation, nowMs: this.#world.clock.monotonicMs() })
  }

  #receive(event: SessionEvent): void {
    for (const effect of this.#sessions?.receive(event) ?? []) {
      if (effect.type === 'probe') void this.#probe(effect.incarnation)
      else if (event.type !== 'tick') void this.#fence(effect.incarnation, 'its listener refuses connections')
      else void this.#fence(effect.incarnation, `no heartbeat for ${this.#settings.sessionTimeoutMs()} ms`)
    }
    this.#scheduleSessionCheck()
  }

  #scheduleSessionCheck(): void {
    const { clock } = this.#world
    const nowMs = clock.monotonicMs()
    // Do not reschedule an overdue check. Its lateness is how a pause is detected.
    if (this.#checkDueMs < nowMs) return
    this.#sessionTimer?.cancel()
    this.#checkDueMs = Number.POSITIVE_INFINITY
    const endMs = this.#sessions?.nextExpiryMs ?? null
    if (endMs === null) return
    // A session expires only after its full timeout, hence the extra millisecond.
    this.#checkDueMs = Math.max(Math.min(endMs, nowMs + CHECK_INTERVAL_MS), this.#graceUntilMs, nowMs) + 1
    this.#sessionTimer = clock.schedule(this.#checkDueMs - nowMs, () => this.#checkSessions())
  }

  /** After a pause, this timer may run before the heartbeats that wait in the sockets are read. */
  #checkSessions(): void {
    const nowMs = this.#world.clock.monotonicMs()
    const dueMs = this.#checkDueMs
    this.#checkDueMs = Number.POSITIVE_INFINITY
    // The check that ends a grace period always runs, so an overloaded controller still fences dead brokers.
    const endsGracePeriod = dueMs === this.#graceUntilMs + 1
    if (endsGracePeriod || nowMs - dueMs < PAUSE_THRESHOLD_MS) this.#receive({ type: 'tick', nowMs })
    else {
      this.#graceUntilMs = nowMs + this.#settings.heartbeatIntervalMs() + PAUSE_GRACE_MS
      this.#scheduleSessionCheck()
    }
  }

  async #probe(incarnation: BrokerIncarnation): Promise<void> {
    if (await this.#isDead(incarnation)) this.#receive({ type: 'probe-refused', incarnation })
  }

  /** Only a refused connection proves that the process is dead. */
  async #isDead(incarnation: BrokerIncarnation): Promise<boolean> {
    const endPoints = this.#quorum.image.brokers.get(incarnation.brokerId)?.endPoints ?? []
    // An external listener may be unreachable from here while the broker is alive. A dedicated controller may
    // not know the inter-broker listener, and then every listener must refuse.
    const interBroker = endPoints.find(({ name }) => name === this.#settings.interBrokerListener)
    const probes = (interBroker === undefined ? endPoints : [interBroker]).map(({ host, port }) =>
      probeAddress(this.#world, host, port, PROBE_TIMEOUT_MS),
    )
    const found = await Promise.all(probes)
    return found.length > 0 && found.every((presence) => presence === 'refused')
  }

  async #fence(incarnation: BrokerIncarnation, reason: string): Promise<void> {
    const broker = this.#quorum.image.brokers.get(incarnation.brokerId)
    if (broker === undefined || broker.fenced || broker.epoch !== incarnation.brokerEpoch) return
    try {
      await this.#quorum.submit((image) => decideFenceBroker(image, incarnation, this.#node))
      this.#world.log.warn(`Fenced broker ${incarnation.brokerId}: ${reason}`, {
        broker: incarnation.brokerId,
      })
    } catch (error) {
      // Leadership moved or the disk is full. Restart the session, so that fencing is retried.
      logFailedDuty(this.#world.log, `Failed to fence broker ${incarnation.brokerId}`, error, {
        broker: incarnation.brokerId,
      })
      this.#startSession(incarnation)
    }
  }

  async #growTopics(): Promise<void> {
    if (!this.#quorum.isActive) return
    try {
      const { partitions } = await this.#quorum.submit((image) => decideGrowTopics(image, this.#node))
      if (partitions > 0)
        this.#world.log.info(`Adding replicas to ${partitions} partitions, because the cluster has grown`, {
          partitions,
        })
    } catch (error) {
      logFailedDuty(this.#world.log, 'Failed to add replicas; retrying when a broker next joins', error)
    }
  }

  #scheduleRebalance(): void {
    this.#rebalanceTimer?.cancel()
    this.#rebalanceTimer = this.#world.clock.schedule(
      this.#settings.rebalanceIntervalMs(),
      () => void this.#rebalance(),
    )
  }

  async #rebalance(): Promise<void> {
    if (!this.#quorum.isActive) return
    this.#scheduleRebalance()
    if (!this.#settings.rebalances() || !hasDisplacedLeader(this.#quorum.image)) return
    const request = { electionType: 0, topicPartitions: null, timeoutMs: 0 }
    await this.#quorum
      .submit((image) => decideElectLeaders(image, request, this.#node))
      .catch((error: unknown) =>
        logFailedDuty(
          this.#world.log,
          'Preferred leader election failed; retrying at the next interval',
          error,
        ),
      )
  }
}
