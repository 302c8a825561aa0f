/**
 * Compares a task's suspect copies with their sources, one at a time, and hands out the tombstones that they lack.
 *
 * A partition is paused from before its comparison until its tombstones have committed. Otherwise a tombstone could follow
 * a new value of its key. The other partitions continue.
 */
import type { Consumer } from '../../../client/index.ts'
import { partitionName } from '../../../client/internal.ts'
import { messageOf } from '../../../common/errors.ts'
import type { SourceTaskContext } from '../api/index.ts'
import type { Link } from './link.ts'
import { findMissedTombstones } from './missed-tombstones.ts'
import type { OffsetMap } from './offset-map.ts'
import type { PageTopic } from './page-topic.ts'
import type { MirroredPartition } from './partitions.ts'
import type { TombstoneWatch } from './tombstone-watch.ts'
import { fetchTopics } from './topics.ts'

const TOMBSTONES_PER_POLL_MAX = 5_000
/** A source with a tiny `delete.retention.ms` makes every gap suspect. This keeps a copy paused for at most a fifth of the time. */
const REST_FACTOR = 4
const RETRY_MS = 60_000

export interface RepairedCopy extends MirroredPartition {
  readonly map: OffsetMap
  readonly watch: TombstoneWatch
  readonly polled: number
  readonly committed: number
}

type Repair<Copy> = {
  readonly copy: Copy
  readonly startMs: number
} /** The copy's last records have not committed yet. */ & (
  | { readonly state: 'draining' | 'comparing' }
  | { readonly state: 'failed'; readonly error: unknown }
  | { readonly state: 'writing'; readonly unsent: Buffer[]; uncommittedCount: number }
)

export class TombstoneRepairs<Copy extends RepairedCopy> {
  readonly #link: Link
  readonly #context: SourceTaskContext
  readonly #consumer: Consumer
  readonly #pages: PageTopic
  readonly #notBeforeMs = new Map<Copy, number>()
  #repair: Repair<Copy> | null = null

  constructor(link: Link, context: SourceTaskContext, consumer: Consumer, pages: PageTopic) {
    this.#link = link
    this.#context = context
    this.#consumer = consumer
    this.#pages = pages
  }

  /** Call it before each fetch. Returns the keys for which to write tombstones now. */
  advance(copies: Iterable<Copy>): { readonly copy: Copy; readonly keys: readonly Buffer[] } | null {
    this.#repair ??= this.#start(copies)
    const repair = this.#repair
    if (repair === null) return null

    const { copy, startMs } = repair
    if (repair.state === 'draining' && copy.committed === copy.polled) void this.#compare(copy, startMs)
    else if (repair.state === 'failed') {
      this.#warn(copy, `Cannot compare them: ${messageOf(repair.error)}`)
      this.#finish(repair, RETRY_MS)
    } else if (repair.state === 'writing' && repair.unsent.length > 0)
      return { copy, keys: repair.unsent.splice(-TOMBSTONES_PER_POLL_MAX) }
    else if (repair.state === 'writing' && repair.uncommittedCount === 0) {
      copy.watch.mayLackTombstones = false
      this.#context.setWarning(this.#subjectOf(copy), null)
      this.#finish(repair, 0)
    }
    return null
  }

  onCommitted(copy: Copy, count: number): void {
    if (this.#repair?.copy === copy && this.#repair.state === 'writing')
      this.#repair.uncommittedCount -= count
  }

  /** Call it before the partition is unassigned. It is compared again when it has continued. */
  cancel(copy: Copy): void {
    if (this.#repair?.copy === copy) this.#finish(this.#repair, 0)
  }

  #start(copies: Iterable<Copy>): Repair<Copy> | null {
    const nowMs = this.#context.clock.monotonicMs()
    for (const copy of copies) {
      const { watch, source } = copy
      if (!watch.mayLackTombstones || !watch.hasCaughtUp || nowMs < (this.#notBeforeMs.get(copy) ?? nowMs))
        continue
      if (!this.#consumer.assignment.some((one) => partitionName(one) === partitionName(source))) continue
      this.#consumer.pause([source])
      this.#warn(copy, 'It is paused while their keys are compared')
      return { copy, startMs: nowMs, state: 'draining' }
    }
    return null
  }

  async #compare(copy: Copy, startMs: number): Promise<void> {
    const { signal, log } = this.#context
    const comparing: Repair<Copy> = { copy, startMs, state: 'comparing' }
    this.#repair = comparing
    try {
      const pages = this.#pages.storeOf(partitionName(copy.target))
      const keys = await findMissedTombstones({
        link: this.#link,
        partition: copy,
        map: copy.map,
        pages,
        signal,
      })
      if (keys.length > 0) await this.#checkSourceIsIntact(copy)
      if (this.#repair !== comparing) return
      log.info(
        `Compared ${partitionName(copy.source)} with its copy, and found ${keys.length} missed tombstones`,
      )
      this.#repair = { copy, startMs, state: 'writing', unsent: keys, uncommittedCount: keys.length }
    } catch (error) {
      if (this.#repair === comparing) this.#repair = { copy, startMs, state: 'failed', error }
    }
  }

  /** A source that was recreated or truncated during the comparison lacks keys too, and the copy may then be their last. */
  async #checkSourceIsIntact({ topic, source, polled }: Copy): Promise<void> {
    const client = this.#link.source
    const [end] = await client.admin.listOffsets([source], 'latest', { includeDelayed: true })
    const topics = await fetchTopics(client)
    if (topics.get(topic.name)?.id !== topic.source.id || (end?.offset ?? 0) < polled)
      throw new Error('the source was created again, or has lost records')
  }

  #finish({ copy, startMs }: Repair<Copy>, restMsMin: number): void {
    const nowMs = this.#context.clock.monotonicMs()
    this.#notBeforeMs.set(copy, nowMs + Math.max(restMsMin, REST_FACTOR * (nowMs - startMs)))
    this.#consumer.resume([copy.source])
    this.#repair = null
  }

  #subjectOf({ source }: Copy): string {
    return `tombstones of ${partitionName(source)}`
  }

  #warn(copy: Copy, detail: string): void {
    const message = `The copy of ${partitionName(copy.source)} may lack tombstones that the source has purged. ${detail}`
    this.#context.setWarning(this.#subjectOf(copy), message)
  }
}
