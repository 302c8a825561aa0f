/**
 * Decides when a copy may lack a tombstone, and must be compared with its source.
 *
 * A source purges a tombstone no sooner than `delete.retention.ms` after it became readable, and leaves a gap in the offsets.
 * Markers and overwritten values leave gaps too. So a gap is only suspect if the mirror was that far behind when it passed it.
 */
import { type Client, ClientError } from '../../../client/index.ts'

/** Kafka's default, for a source whose configs the mirror may not read. */
const ASSUMED_RETENTION_MS = 86_400_000

/** The part of a partition's stored progress. It commits together with the position that passes a gap. */
export type TombstoneProgress = {
  /** Every record from the position on became readable after this time. Absent in the progress of 0.7.0. */
  readonly caughtUpMs?: number
  readonly mayLackTombstones?: boolean
}

export class TombstoneWatch {
  mayLackTombstones: boolean
  #caughtUpMs: number
  /** An end of the source that the copy has not reached, and a time before its lookup. */
  #goal: { readonly offset: number; readonly timeMs: number } | null = null

  constructor({ caughtUpMs = 0, mayLackTombstones = false }: TombstoneProgress) {
    this.#caughtUpMs = caughtUpMs
    this.mayLackTombstones = mayLackTombstones
  }

  get progress(): TombstoneProgress {
    return { caughtUpMs: this.#caughtUpMs, ...(this.mayLackTombstones && { mayLackTombstones: true }) }
  }

  /** Whether the copy has reached the last end that it was given. A comparison before that would have to be repeated. */
  get hasCaughtUp(): boolean {
    return this.#goal === null
  }

  onSourceEnd(offset: number, timeMs: number): void {
    this.#goal ??= { offset, timeMs }
  }

  /** Call it after `onGap` for the same records. */
  onPosition(offset: number): void {
    if (this.#goal === null || offset < this.#goal.offset) return
    this.#caughtUpMs = this.#goal.timeMs
    this.#goal = null
  }

  /** The position has moved back to a refused record, which may be older than the last goal. */
  onRewound(): void {
    this.#caughtUpMs = 0
  }

  onGap(nowMs: number, retentionMs: number): void {
    if (nowMs - this.#caughtUpMs >= retentionMs) this.mayLackTombstones = true
  }
}

/** For how long each topic keeps a tombstone. That is infinite without compaction. */
export async function fetchTombstoneRetentions(
  { admin }: Client,
  topics: readonly string[],
): Promise<Map<string, number>> {
  try {
    const resources = topics.map((name) => ({ type: 'topic' as const, name }))
    const described = await admin.describeConfigs(resources)
    return new Map(
      described.map(({ name, configs }) => [
        name,
        configs['cleanup.policy']?.value?.includes('compact')
          ? Number(configs['delete.retention.ms']?.value ?? ASSUMED_RETENTION_MS)
          : Number.POSITIVE_INFINITY,
      ]),
    )
  } catch (error) {
    if (!(error instanceof ClientError && error.code === 'TOPIC_AUTHORIZATION_FAILED')) throw error
    return new Map(topics.map((name) => [name, ASSUMED_RETENTION_MS]))
  }
}
