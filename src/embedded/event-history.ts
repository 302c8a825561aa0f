/**
 * The timestamped event history of a test cluster.
 *
 * Every node reports elections, and each election is recorded once. Only the latest lines are kept.
 */
import type { BrokerOptions } from '../broker/node/broker.ts'
import type { MetadataDelta } from '../coordination/metadata/image/delta.ts'
import { limits } from '../runtime/limits.ts'

interface Entry {
  readonly atMs: number
  /** Lazy, because some lines, such as a fault's count, change after they are recorded. */
  readonly text: () => string
}

const DAY_MS = 86_400_000
const NO_LEADER = -1
/** The metadata quorum's key in `#epochs`. */
const QUORUM = 'quorum'

export class EventHistory {
  readonly #nowMs: () => number
  readonly #entries: Entry[] = []
  /** The latest recorded leader epoch, by partition. */
  readonly #epochs = new Map<string, number>()

  /** `nowMs` counts from the start of the cluster. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  record(text: string | (() => string)): void {
    if (this.#entries.length >= limits.historyLinesMax) this.#entries.shift()
    this.#entries.push({ atMs: this.#nowMs(), text: typeof text === 'string' ? () => text : text })
  }

  /** Records the leader changes in a metadata delta. */
  followed({ partitionsChanged }: MetadataDelta): void {
    for (const { topicName, topicId, partition, before, after } of partitionsChanged) {
      if (before === undefined || after === undefined || before.leader === after.leader) continue
      const key = `${topicId} ${partition}`
      if (after.leaderEpoch <= (this.#epochs.get(key) ?? -1)) continue
      this.#epochs.set(key, after.leaderEpoch)
      const now = after.leader === NO_LEADER ? 'nobody leads' : `node ${after.leader} leads`
      const once = before.leader === NO_LEADER ? 'nobody' : `node ${before.leader}`
      this.record(`${topicName}-${partition}: ${now}, after ${once} (epoch ${after.leaderEpoch})`)
    }
  }

  /** Records a new active controller. */
  leaderKnown(leaderId: number, leaderEpoch: number): void {
    if (leaderId === NO_LEADER || leaderEpoch <= (this.#epochs.get(QUORUM) ?? -1)) return
    this.#epochs.set(QUORUM, leaderEpoch)
    this.record(`node ${leaderId} controls the cluster (epoch ${leaderEpoch})`)
  }

  /** The broker callbacks that feed this history. */
  get brokerHooks(): Pick<BrokerOptions, 'followed' | 'leaderKnown'> {
    return {
      followed: (_image, delta) => this.followed(delta),
      leaderKnown: (leaderId, leaderEpoch) => this.leaderKnown(leaderId, leaderEpoch),
    }
  }

  lines(): string[] {
    return this.#entries.map(({ atMs, text }) => `${clockTime(atMs)} ${text()}`)
  }
}

/** Formats as `     1.250 s`, or after one day as `7 d 00:00:01.250`. */
function clockTime(ms: number): string {
  if (ms < DAY_MS) return `${(ms / 1_000).toFixed(3).padStart(10)} s`
  const time = new Date(ms % DAY_MS).toISOString().slice(11, 23)
  return `${Math.floor(ms / DAY_MS)} d ${time}`
}
