/**
 * A reader of a group, one process after the other: each asks what the group has committed, reads as a member of it, and
 * leaves, is killed, or is frozen and goes on.
 *
 * When the topics do not change any more the last process stays, so that all that is owed to the group can be handed out.
 */
import { ClientError } from '../../client/client-error.ts'
import { Consumer, committedOffsets } from '../../client/consumer.ts'
import type { FetchedPartition } from '../../client/fetcher.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { GroupReading, History } from '../history.ts'
import type { SeededRandom } from '../seeded-random.ts'
import type { ClientProcess } from '../simulation.ts'
import { labelOf } from './numbered-writer.ts'
import type { SharedTopics } from './shared-topics.ts'

const GROUP = 'readers'
const OPTIONS = {
  fromBeginning: true,
  maxWaitMs: 400,
  sessionTimeoutMs: 2_000,
  rebalanceTimeoutMs: 3_000,
  metadataMaxAgeMs: 1_000,
}
const LOOK_MS = 200
const APART_MS_MAX = 500
const LIFE_MS_MAX = 5_000
const FROZEN_MS_MAX = 4_000
const WORK_MS_MAX = 50
const FATES = ['leaves', 'is killed', 'freezes', 'freezes'] as const

export interface ReaderWorld {
  /** Goes on when processes are frozen. */
  readonly clock: Clock
  readonly begin: (name: string) => ClientProcess
}

export class GroupReader {
  readonly #name: string
  readonly #world: ReaderWorld
  readonly #history: History
  readonly #random: SeededRandom
  readonly #topics: SharedTopics

  constructor(
    name: string,
    world: ReaderWorld,
    history: History,
    random: SeededRandom,
    topics: SharedTopics,
  ) {
    this.#name = name
    this.#world = world
    this.#history = history
    this.#random = random
    this.#topics = topics
  }

  async run(isOver: () => boolean): Promise<void> {
    for (let life = 0; !isOver(); life++) {
      await this.#pause(this.#random.between(0, APART_MS_MAX))
      const topics = this.#topics.names
      if (topics.length === 0) continue
      const client = this.#world.begin(`${this.#name}-${life}`)
      await this.#live(client, `${this.#name}-${life}`, topics, isOver)
      client.kill()
    }
  }

  async #live(
    client: ClientProcess,
    reader: string,
    topics: readonly string[],
    isOver: () => boolean,
  ): Promise<void> {
    const committed = await this.#committed(client)
    if (committed === null) return
    const reading: GroupReading = { reader, committed, handed: [], failure: null }
    this.#history.groupReadings.push(reading)
    const consumer = new Consumer(client.cluster, OPTIONS)
    let isEnded = false
    const ended = consumer
      .readAsMember(GROUP, topics, (fetched) => this.#handle(client, reading, fetched))
      .catch((error: unknown) => this.#fail(reading, topics, error))
      .finally(() => {
        isEnded = true
      })
    for (;;) {
      const untilMs = this.#world.clock.monotonicMs() + this.#random.between(0, LIFE_MS_MAX)
      const stays = (): boolean => this.#topics.isComplete || this.#world.clock.monotonicMs() < untilMs
      while (!isEnded && !isOver() && stays()) await this.#pause(LOOK_MS)
      if (isEnded) return
      const fate = isOver() ? 'leaves' : this.#random.pick(FATES)
      if (fate === 'is killed') return
      if (fate === 'freezes') {
        client.freeze(this.#random.between(0, FROZEN_MS_MAX))
        continue
      }
      consumer.stop()
      return await ended
    }
  }

  /** null: nobody told it. */
  async #committed({ cluster }: ClientProcess): Promise<ReadonlyMap<string, number> | null> {
    try {
      const told = await committedOffsets(cluster, GROUP, null)
      return new Map(told.map(({ topic, partition, offset }) => [`${topic}-${partition}`, offset]))
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      return null
    }
  }

  async #handle(
    { cluster }: ClientProcess,
    { handed }: GroupReading,
    { topic, partition, records }: FetchedPartition,
  ): Promise<boolean> {
    // A write that was under way when the topic was deleted makes another one of that name, which begins anew.
    if (this.#topics.names.includes(topic))
      for (const { offset, value } of records)
        handed.push({ topic, partition, offset, label: labelOf(value) })
    await cluster.pause(this.#random.between(0, WORK_MS_MAX))
    return true
  }

  #fail(reading: GroupReading, topics: readonly string[], error: unknown): void {
    if (!(error instanceof ClientError)) throw error
    const isTopicGone = topics.some((topic) => !this.#topics.names.includes(topic))
    reading.failure = { code: error.code, told: error.message, isTopicGone }
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#world.clock.schedule(ms, resolve)
    })
  }
}
