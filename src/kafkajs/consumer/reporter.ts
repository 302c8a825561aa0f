/** The events and log entries about a consumer's membership and fetches. */
import type { GroupMetadata, PositionReset } from '../../client/index.ts'
import { describeReset, type Generation } from '../../client/internal.ts'
import type { Connections } from '../connections/connections.ts'
import type { Emitter } from '../events.ts'
import type { Logger } from '../logger.ts'
import type { Assignment } from './assigners/types.ts'
import { CONSUMER_EVENTS } from './events.ts'

const REPEAT_INTERVAL_MS = 30_000

export class Reporter {
  readonly #connections: Connections
  readonly #emitter: Emitter
  readonly #logger: Logger
  readonly #groupId: string
  readonly #loggedMs = new Map<string, number>()

  constructor(connections: Connections, groupId: string) {
    this.#connections = connections
    this.#emitter = connections.emitter
    this.#logger = connections.logger.namespace('ConsumerGroup')
    this.#groupId = groupId
  }

  onJoined(
    { groupId, memberId }: GroupMetadata,
    generation: Generation,
    memberAssignment: Assignment,
    durationMs: number,
  ): void {
    const { leaderId, isLeader, protocol: groupProtocol } = generation
    const payload = {
      groupId,
      memberId,
      leaderId,
      isLeader,
      memberAssignment,
      groupProtocol,
      duration: Math.round(durationMs),
    }
    this.#emitter.emit(CONSUMER_EVENTS.GROUP_JOIN, () => payload)
    this.#logger.info('Joined the group', payload)
  }

  /** A kafkajs leader assigns its own topics to every member. */
  onAssigned(
    { groupId, memberId, generation: generationId }: GroupMetadata,
    assignedTopics: string[],
    topicsSubscribed: string[],
  ): void {
    const topicsNotSubscribed = assignedTopics.filter((topic) => !topicsSubscribed.includes(topic))
    if (topicsNotSubscribed.length === 0) return
    const payload = { groupId, generationId, memberId, assignedTopics, topicsSubscribed, topicsNotSubscribed }
    this.#emitter.emit(CONSUMER_EVENTS.RECEIVED_UNSUBSCRIBED_TOPICS, () => payload)
    this.#logger.warn(
      "The group's leader assigned topics that this member has not subscribed to. Those partitions are not read",
      payload,
    )
  }

  onRebalancing({ groupId, memberId }: GroupMetadata): void {
    this.#logger.warn('Joining the group again for a rebalance', { groupId, memberId })
    this.#emitter.emit(CONSUMER_EVENTS.REBALANCING, () => ({ groupId, memberId }))
  }

  onHeartbeat({ groupId, memberId, generation: groupGenerationId }: GroupMetadata): void {
    this.#emitter.emit(CONSUMER_EVENTS.HEARTBEAT, () => ({ groupId, memberId, groupGenerationId }))
  }

  /** kafkajs also reports fetches while it has nothing to fetch, and liveness probes rely on that. */
  onIdle(nodeId: number | undefined): void {
    for (const event of ['consumer:fetch-start', 'consumer:fetch'])
      this.onDiagnostic(event, () => ({ nodeId, durationMs: 0 }))
  }

  onReset(reset: PositionReset): void {
    this.#logger.error(describeReset(reset), {
      groupId: this.#groupId,
      topic: reset.topic,
      partition: reset.partition,
    })
  }

  onDiagnostic(event: string, message: () => object): void {
    const fields = message as () => { nodeId: number; durationMs: number; error: Error }
    if (event === 'consumer:retry') this.logLasting('warn', 'fetch', `Retrying: ${fields().error.message}`)
    else if (event === 'consumer:fetch-start')
      this.#emitter.emit(CONSUMER_EVENTS.FETCH_START, () => ({ nodeId: String(fields().nodeId) }))
    else if (event === 'consumer:fetch')
      this.#emitter.emit(CONSUMER_EVENTS.FETCH, () => {
        const { nodeId, durationMs } = fields()
        // kafkajs always reports 0 batches.
        return { numberOfBatches: 0, duration: Math.round(durationMs), nodeId: String(nodeId) }
      })
  }

  /** Logs a problem that may last, at most once per interval for each `subject`. */
  logLasting(level: 'warn' | 'error', subject: string, message: string): void {
    const nowMs = this.#connections.world.clock.monotonicMs()
    if (nowMs - (this.#loggedMs.get(subject) ?? Number.NEGATIVE_INFINITY) < REPEAT_INTERVAL_MS) return
    this.#loggedMs.set(subject, nowMs)
    this.#logger[level](message, { groupId: this.#groupId })
  }
}
