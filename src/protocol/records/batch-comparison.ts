/**
 * Compares the batches of two replicas, one window of offsets at a time.
 *
 * Each replica compacts on its own. That removes batches and records, but never changes a batch's offsets or origin.
 */
import { type OffsetRange, overlaps } from '../../common/reports/corruption.ts'
import { type BatchDigest, mayHaveSameContent } from './batch-digest.ts'

/** Committed offsets at which two replicas disagree, although their checksums are valid. */
export interface ReplicaDifference {
  readonly brokerIds: readonly [number, number]
  readonly fromOffset: number
  /** Exclusive. */
  readonly toOffset: number
  /**
   * `content`: different batches at the same offsets. `bounds`: batches that overlap only in part. `moved`: the same batch at
   * different offsets. `missing`: only one replica has a batch, and compaction does not explain it.
   */
  readonly kind: 'content' | 'bounds' | 'moved' | 'missing'
}

/** Beyond this, the last difference grows to cover the others. */
const DIFFERENCES_MAX = 100
const UNMATCHED_MAX = 65_536

export class BatchComparison {
  readonly differences: ReplicaDifference[] = []
  readonly brokerIds: readonly [number, number]
  readonly #isCompacted: boolean
  /** For each replica, by content: its latest batches at offsets where the other has none. */
  readonly #unmatched = [new Map<string, BatchDigest>(), new Map<string, BatchDigest>()] as const

  constructor(brokerIds: readonly [number, number], isCompacted: boolean) {
    this.brokerIds = brokerIds
    this.#isCompacted = isCompacted
  }

  /** Each list must have all of its replica's batches in the window, in order. */
  compare(first: readonly BatchDigest[], second: readonly BatchDigest[]): void {
    let firstIndex = 0
    let secondIndex = 0
    for (;;) {
      const a = first[firstIndex]
      const b = second[secondIndex]
      if (a !== undefined && b !== undefined && overlaps(a, b)) {
        this.#compareOverlapping(a, b)
        firstIndex++
        secondIndex++
      } else if (a !== undefined && (b === undefined || a.fromOffset < b.fromOffset)) {
        this.#onUnmatched(a, 0, second[secondIndex - 1])
        firstIndex++
      } else if (b !== undefined) {
        this.#onUnmatched(b, 1, first[firstIndex - 1])
        secondIndex++
      } else return
    }
  }

  #compareOverlapping(a: BatchDigest, b: BatchDigest): void {
    // Each replica writes its own empty batch for discarded offsets.
    if (a.recordCount === 0 && b.recordCount === 0) return
    if (a.fromOffset !== b.fromOffset || a.toOffset !== b.toOffset)
      this.#report(a.crc === b.crc ? 'moved' : 'bounds', a, b)
    else if (!mayHaveSameContent(a, b) || (!this.#isCompacted && a.crc !== b.crc))
      this.#report('content', a, b)
  }

  /** `previous` is the other replica's last batch before this one, which may reach into it. */
  #onUnmatched(batch: BatchDigest, side: 0 | 1, previous: BatchDigest | undefined): void {
    if (batch.recordCount === 0) return
    const key = `${batch.crc} ${batch.origin} ${batch.recordCount}`
    const twin = this.#unmatched[side === 0 ? 1 : 0].get(key)
    if (previous !== undefined && overlaps(previous, batch)) this.#report('bounds', previous, batch)
    else if (!this.#isCompacted) this.#report('missing', batch, batch)
    else if (twin !== undefined) this.#report('moved', twin, batch)
    else {
      const own = this.#unmatched[side]
      if (own.size >= UNMATCHED_MAX) own.clear()
      own.set(key, batch)
    }
  }

  #report(kind: ReplicaDifference['kind'], a: OffsetRange, b: OffsetRange): void {
    const { differences, brokerIds } = this
    const span = spanOf(a, b)
    const last = differences.at(-1)
    const isAdjacent = last?.kind === kind && last.toOffset >= span.fromOffset
    if (last !== undefined && (isAdjacent || differences.length >= DIFFERENCES_MAX))
      differences[differences.length - 1] = { ...last, ...spanOf(last, span) }
    else differences.push({ brokerIds, ...span, kind })
  }
}

function spanOf(a: OffsetRange, b: OffsetRange): OffsetRange {
  return { fromOffset: Math.min(a.fromOffset, b.fromOffset), toOffset: Math.max(a.toOffset, b.toOffset) }
}

/** A run of one replica's batches, from the requested offset up to `nextOffset`. */
interface RunDigest {
  readonly nextOffset: number
  readonly isReadable: boolean
  readonly digest: number
  readonly batches: readonly BatchDigest[]
}

export interface DigestSource {
  readonly brokerId: number
  /** Null if the replica takes no further part. */
  digest(range: OffsetRange, listsBatches: boolean): Promise<RunDigest | null>
}

/** Compares each pair of replicas. Batches are listed only where digests differ. */
export async function compareReplicas(
  replicas: readonly DigestSource[],
  { fromOffset, toOffset }: OffsetRange,
  isCompacted: boolean,
): Promise<ReplicaDifference[]> {
  const pairs = replicas.flatMap((first, index) =>
    replicas
      .slice(index + 1)
      .map((second) => new BatchComparison([first.brokerId, second.brokerId], isCompacted)),
  )
  let listsBatches = false

  while (fromOffset < toOffset) {
    const responses = await Promise.all(
      replicas.map((replica) => replica.digest({ fromOffset, toOffset }, listsBatches)),
    )
    const nextOffset = Math.min(...responses.map((response) => response?.nextOffset ?? toOffset))
    const readable = new Map(
      replicas.flatMap(({ brokerId }, index) =>
        responses[index]?.isReadable ? [[brokerId, responses[index]] as const] : [],
      ),
    )
    const areEqual = new Set([...readable.values()].map((one) => `${one.digest} ${one.nextOffset}`)).size <= 1

    for (const pair of listsBatches ? pairs : []) {
      const [first, second] = pair.brokerIds.map((id) =>
        readable.get(id)?.batches.filter((batch) => batch.fromOffset < nextOffset),
      )
      if (first !== undefined && second !== undefined) pair.compare(first, second)
    }
    if (areEqual || listsBatches) fromOffset = nextOffset
    listsBatches = !areEqual
  }
  return pairs.flatMap(({ differences }) => differences)
}
