/**
 * What the active controller does without being asked: it fences brokers that have fallen silent, and gives preferred
 * leaders back what they should lead.
 *
 * It lives from the moment at which this node leads the quorum to the moment at which it does not. Whom to fence is
 * `broker-sessions.ts`'s to say; a closed connection is only a reason to look whether somebody still listens.
 */
import {
  type BrokerLife,
  BrokerSessions,
  type SessionEvent,
} from '../../coordination/metadata/broker-sessions.ts'
import type { NodeFacts } from '../../coordination/metadata/config-layers.ts'
import { decideElectLeaders } from '../../coordination/metadata/decide/elect-leaders.ts'
import { decideFenceBroker } from '../../coordination/metadata/decide/fence-broker.ts'
import { decideGrowInternalTopics } from '../../coordination/metadata/decide/grow-internal-topics.ts'
import type { PartitionChange } from '../../coordination/metadata/delta.ts'
import { isInternalTopic } from '../../coordination/metadata/topic-name.ts'
import type { Timer } from '../../runtime/clock.ts'
import { presenceAt } from '../../runtime/presence.ts'
import type { World } from '../../runtime/world.ts'
import type { ClusterQuorum } from '../quorum/metadata-quorum.ts'
import { ownControllerLeaseMs } from './controller-lease.ts'
import { settleFeatures } from './settle-features.ts'

/** How long a probe waits for a connection; who is slower is left to the session time-out. */
const PROBE_MS = 500
/** How long a refused connection to the previous controller's broker counts as proof that it is dead. */
const PROBE_VALID_MS = 1_000
/** At least so often the sessions are looked at: of a freeze that ends a session most is then seen as lateness. */
const LOOK_MS = 500
/** A look at the sessions that comes so late says that this process stood still, and heard nobody. */
const STOOD_STILL_MS = 100
/** How long it then listens before it takes anybody for silent, beside the time between two heartbeats. */
const LISTENS_AGAIN_MS = 750

export interface DutySettings {
  /** `broker.session.timeout.ms` */
  readonly sessionTimeoutMs: () => number
  /** `broker.heartbeat.interval.ms` */
  readonly heartbeatIntervalMs: () => number
  /** `auto.leader.rebalance.enable` */
  readonly rebalances: () => boolean
  /** `leader.imbalance.check.interval.seconds`, in milliseconds */
  readonly rebalanceIntervalMs: () => number
  /** Name of the listener over which brokers reach each other. */
  readonly interBrokerListener: string
}

type DutyWorld = Pick<World, 'clock' | 'network' | 'log'>

/** Whether an internal topic's partition has got the replicas that a move was bringing. */
function internalHasArrived({ topicName, before, after }: PartitionChange): boolean {
  if (before === undefined || after === undefined || after.addingReplicas.length > 0) return false
  return isInternalTopic(topicName) && before.addingReplicas.some((id) => after.replicas.includes(id))
}

export class ControllerDuties {
  readonly #quorum: ClusterQuorum
  readonly #node: NodeFacts
  readonly #world: DutyWorld
  readonly #settings: DutySettings
  /** Who led the quorum before this node did; -1 nobody else. */
  #leaderBefore = -1
  /** A leader whose broker was gone when its connection closed. */
  #goneLeader: { readonly life: BrokerLife; readonly foundMs: number } | null = null
  #sessions: BrokerSessions | null = null
  #sessionTimer: Timer | null = null
  /** When the sessions are looked at next. */
  #lookDueMs = Number.POSITIVE_INFINITY
  /** Until then nobody is taken for silent. */
  #listensUntilMs = Number.NEGATIVE_INFINITY
  #rebalanceTimer: Timer | null = null

  constructor(quorum: ClusterQuorum, node: NodeFacts, world: DutyWorld, settings: DutySettings) {
    this.#quorum = quorum
    this.#node = node
    this.#world = world
    this.#settings = settings
    quorum.onLeaderKnown((leaderId) => {
      if (leaderId >= 0 && leaderId !== node.nodeId) this.#leaderBefore = leaderId
    })
    quorum.listen(async (_image, delta) => {
      for (const { id, before, after } of delta.brokersChanged) {
        if (before?.fenced === false && after?.fenced !== false) this.#receive({ type: 'left', brokerId: id })
        // Its heartbeat may have come before it was fenced, or its process gone since: without a session nobody would notice.
        if (before?.fenced !== false && after?.fenced === false)
          this.#assume({ brokerId: id, brokerEpoch: after.epoch })
      }
      const hasRoom = delta.brokersChanged.some(({ after }) => after?.fenced === false)
      // One that was on its way to a broker could not grow to those that came meanwhile.
      if (hasRoom || delta.partitionsChanged.some(internalHasArrived)) void this.#growInternalTopics()
    })
    quorum.onLeadership({ lead: () => this.#lead(), resign: () => this.#resign() })
  }

  hasLiveSession(brokerId: number): boolean {
    return this.#sessions?.isLive(brokerId) ?? false
  }

  heardOf(life: BrokerLife): void {
    this.#receive({ type: 'heard', life, nowMs: this.#world.clock.monotonicMs() })
  }

  /** The connection to a node has closed. */
  connectionLost(nodeId: number): void {
    // Whoever leads next shall know at once whether the broker of the one before is gone too.
    if (this.#sessions === null && nodeId === this.#leaderBefore) void this.#lookForLeader(nodeId)
    this.#receive({ type: 'hinted', brokerId: nodeId })
  }

  async #lookForLeader(brokerId: number): Promise<void> {
    const broker = this.#quorum.image.brokers.get(brokerId)
    if (broker === undefined || broker.fenced) return
    const life = { brokerId, brokerEpoch: broker.epoch }
    if (!(await this.#isGone(life))) return
    this.#goneLeader = { life, foundMs: this.#world.clock.monotonicMs() }
    // It may lead by now.
    this.#receive({ type: 'nobody-there', life })
  }

  /** Everybody who is not fenced has the whole time-out to be heard of, and is looked for at once. */
  #lead(): void {
    void settleFeatures(this.#quorum, this.#node, this.#world.log)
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
      const heardMs = id === this.#leaderBefore ? previousHeardMs : nowMs
      this.#receive({ type: 'assumed', life: { brokerId: id, brokerEpoch: epoch }, nowMs: heardMs })
    }
    // What was found long ago may have been a mistake: it did not end that leadership.
    if (this.#goneLeader !== null && nowMs - this.#goneLeader.foundMs < PROBE_VALID_MS)
      this.#receive({ type: 'nobody-there', life: this.#goneLeader.life })
    for (const { id } of active) if (id !== this.#node.nodeId) this.connectionLost(id)
    this.#armRebalance()
    void this.#growInternalTopics()
  }

  #resign(): void {
    this.#leaderBefore = -1
    this.#sessions = null
    this.#sessionTimer?.cancel()
    this.#lookDueMs = Number.POSITIVE_INFINITY
    this.#rebalanceTimer?.cancel()
  }

  #assume(life: BrokerLife): void {
    this.#receive({ type: 'assumed', life, nowMs: this.#world.clock.monotonicMs() })
  }

  #receive(event: SessionEvent): void {
    for (const effect of this.#sessions?.receive(event) ?? []) {
      if (effect.type === 'probe') void this.#probe(effect.life)
      else void this.#fence(effect.life)
    }
    this.#armSessions()
  }

  #armSessions(): void {
    const { clock } = this.#world
    const nowMs = clock.monotonicMs()
    // A look that is overdue comes at once. It must see that it is late, whoever was heard of before it.
    if (this.#lookDueMs < nowMs) return
    this.#sessionTimer?.cancel()
    this.#lookDueMs = Number.POSITIVE_INFINITY
    const endMs = this.#sessions?.nextEndMs ?? null
    if (endMs === null) return
    // One millisecond past the end: a session lasts its whole time-out.
    this.#lookDueMs = Math.max(Math.min(endMs, nowMs + LOOK_MS), this.#listensUntilMs, nowMs) + 1
    this.#sessionTimer = clock.schedule(this.#lookDueMs - nowMs, () => this.#lookAtSessions())
  }

  /** Where this process was frozen, heartbeats wait in its sockets, and timers may run before these are read. */
  #lookAtSessions(): void {
    const nowMs = this.#world.clock.monotonicMs()
    const dueMs = this.#lookDueMs
    this.#lookDueMs = Number.POSITIVE_INFINITY
    // On a machine that is always late, who is dead must go all the same.
    const hasListened = dueMs === this.#listensUntilMs + 1
    if (hasListened || nowMs - dueMs < STOOD_STILL_MS) this.#receive({ type: 'tick', nowMs })
    else {
      this.#listensUntilMs = nowMs + this.#settings.heartbeatIntervalMs() + LISTENS_AGAIN_MS
      this.#armSessions()
    }
  }

  async #probe(life: BrokerLife): Promise<void> {
    if (await this.#isGone(life)) this.#receive({ type: 'nobody-there', life })
  }

  /** Dials the broker: who refuses the connection does not run; any other outcome proves nothing. */
  async #isGone(life: BrokerLife): Promise<boolean> {
    const endPoints = this.#quorum.image.brokers.get(life.brokerId)?.endPoints ?? []
    // An address for clients from outside may lead nowhere from here, though the broker lives. A node that is only a controller
    // need not know which one is between brokers: then all must refuse.
    const inside = endPoints.find(({ name }) => name === this.#settings.interBrokerListener)
    const looks = (inside === undefined ? endPoints : [inside]).map(({ host, port }) =>
      presenceAt(this.#world, host, port, PROBE_MS),
    )
    const found = await Promise.all(looks)
    return found.length > 0 && found.every((presence) => presence === 'refused')
  }

  async #fence(life: BrokerLife): Promise<void> {
    const broker = this.#quorum.image.brokers.get(life.brokerId)
    if (broker === undefined || broker.fenced || broker.epoch !== life.brokerEpoch) return
    this.#world.log.warn('a broker is fenced: nothing was heard of it', { broker: life.brokerId })
    try {
      await this.#quorum.submit((image) => decideFenceBroker(image, life, this.#node))
    } catch (error) {
      // Another controller is active now, or there is no room: the session is watched again until it is fenced.
      this.#world.log.warn('a broker could not be fenced', { broker: life.brokerId, reason: String(error) })
      this.#assume(life)
    }
  }

  async #growInternalTopics(): Promise<void> {
    if (!this.#quorum.isActive) return
    try {
      const { partitions } = await this.#quorum.submit((image) => decideGrowInternalTopics(image, this.#node))
      if (partitions > 0) this.#world.log.info('internal topics get more replicas', { partitions })
    } catch (error) {
      this.#world.log.warn('internal topics do not get more replicas yet', { reason: String(error) })
    }
  }

  #armRebalance(): void {
    this.#rebalanceTimer?.cancel()
    this.#rebalanceTimer = this.#world.clock.schedule(
      this.#settings.rebalanceIntervalMs(),
      () => void this.#rebalance(),
    )
  }

  async #rebalance(): Promise<void> {
    if (!this.#quorum.isActive) return
    this.#armRebalance()
    if (!this.#settings.rebalances()) return
    const request = { electionType: 0, topicPartitions: null, timeoutMs: 0 }
    await this.#quorum
      .submit((image) => decideElectLeaders(image, request, this.#node))
      .catch((error: unknown) =>
        this.#world.log.warn('leaders are not rebalanced', { reason: String(error) }),
      )
  }
}
