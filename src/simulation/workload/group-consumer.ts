/**
 * Runs a series of consumer processes in one group. Each fetches the committed offsets, consumes, and then
 * leaves, is killed, or is paused and resumes.
 *
 * Once the topics stop changing, the last process stays so that the group can receive all expected records.
 */
import { ClientError, type ConsumerOptions } from '../../client/index.ts'
import { committedOffsets } from '../../client/internal.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'
import type { ConsumerSession, History } from '../history.ts'
import type { ClientProcess } from '../simulation.ts'
import { SESSION_TIMEOUT_MS } from './group-protocols.ts'
import { RecordingConsumer } from './recording-consumer.ts'
import type { SharedTopics } from './shared-topics.ts'

export const READERS_GROUP = 'readers'
const OPTIONS: ConsumerOptions = {
  groupId: READERS_GROUP,
  fetchMaxWaitMs: 400,
  sessionTimeoutMs: SESSION_TIMEOUT_MS,
  maxPollIntervalMs: 3_000,
  autoCommitIntervalMs: 300,
  metadataMaxAgeMs: 1_000,
  retryTimeoutMs: Number.POSITIVE_INFINITY,
}
/** Matches the permanent topic and the temporary ones. */
const PATTERN = /^(shared|passing-\d+)$/
const PATTERN_SHARE = 0.3
const POLL_MS = 200
const RESTART_MS_MAX = 500
const UPTIME_MS_MAX = 5_000
const FROZEN_MS_MAX = 4_000
const ACTIONS = ['leaves', 'is killed', 'freezes', 'freezes'] as const

export interface ConsumerWorld {
  /** Keeps running while a consumer process is frozen. */
  readonly clock: Clock
  readonly spawn: (name: string) => ClientProcess
}

export class GroupConsumer {
  readonly #name: string
  readonly #world: ConsumerWorld
  readonly #history: History
  readonly #random: SeededRandom
  readonly #topics: SharedTopics
  readonly #protocols: readonly ConsumerOptions[]

  constructor(
    name: string,
    world: ConsumerWorld,
    history: History,
    random: SeededRandom,
    { topics, protocols }: { readonly topics: SharedTopics; readonly protocols: readonly ConsumerOptions[] },
  ) {
    this.#name = name
    this.#world = world
    this.#history = history
    this.#random = random
    this.#topics = topics
    this.#protocols = protocols
  }

  async run(isOver: () => boolean): Promise<void> {
    for (let incarnation = 0; !isOver(); incarnation++) {
      await this.#pause(this.#random.between(0, RESTART_MS_MAX))
      const topics = this.#topics.names
      if (topics.length === 0) continue
      const client = this.#world.spawn(`${this.#name}-${incarnation}`)
      await this.#consume(client, `${this.#name}-${incarnation}`, topics, isOver)
      client.kill()
    }
  }

  async #consume(
    client: ClientProcess,
    reader: string,
    topics: readonly string[],
    isOver: () => boolean,
  ): Promise<void> {
    const committed = await this.#committed(client)
    if (committed === null) return
    const session: ConsumerSession = { reader, committed, delivered: [], failure: null }
    this.#history.consumerSessions.push(session)

    const options = {
      ...OPTIONS,
      ...this.#random.pick(this.#protocols),
      topics: this.#random.chance(PATTERN_SHARE) ? PATTERN : topics,
    }
    const consumer = new RecordingConsumer(client.cluster, options, {
      history: this.#history,
      session,
      random: this.#random.stream(reader),
      isLive: (topic) => this.#topics.names.includes(topic),
    })

    let isStopped = false
    let isEnded = false
    const ended = consumer
      .run(() => isStopped)
      .catch((error: unknown) => this.#fail(session, topics, error))
      .finally(() => {
        isEnded = true
      })

    for (;;) {
      const untilMs = this.#world.clock.monotonicMs() + this.#random.between(0, UPTIME_MS_MAX)
      const stays = (): boolean => this.#topics.isComplete || this.#world.clock.monotonicMs() < untilMs
      while (!isEnded && !isOver() && stays()) await this.#pause(POLL_MS)
      if (isEnded) return
      const action = isOver() ? 'leaves' : this.#random.pick(ACTIONS)
      if (action === 'is killed') return
      if (action === 'freezes') {
        client.freeze(this.#random.between(0, FROZEN_MS_MAX))
        continue
      }
      isStopped = true
      return await ended
    }
  }

  /** Returns null if the request failed. */
  async #committed({ cluster }: ClientProcess): Promise<ReadonlyMap<string, number> | null> {
    try {
      const offsets = await committedOffsets(cluster, READERS_GROUP, null)
      return new Map(offsets.map(({ topic, partition, offset }) => [`${topic}-${partition}`, offset]))
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      return null
    }
  }

  #fail(session: ConsumerSession, topics: readonly string[], error: unknown): void {
    if (!(error instanceof ClientError)) throw error
    const isTopicGone = topics.some((topic) => !this.#topics.names.includes(topic))
    session.failure = { code: error.code, message: error.message, isTopicGone }
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#world.clock.schedule(ms, resolve)
    })
  }
}
