/**
 * Decides up to which id or time no open transaction can still commit a row.
 *
 * 1. Transaction A inserts id 7. Transaction B inserts id 8 and commits.
 * 2. The source reads 8 and stores it as its offset.
 * 3. A commits. No query for ids above 8 returns its row.
 *
 * So each survey of the open transactions gets a mark: an id or a time that had been reached before it. A transaction that a survey
 * lacks has either ended, or writes above that survey's mark.
 */
import type { OpenTransaction, Survey } from './open-transactions.ts'
import type { ScanTarget } from './scan.ts'

const WARNING_AFTER_MS = 30_000
/** Stands for all transactions while the database provides no current list. */
const UNLISTED: OpenTransaction = {
  id: '',
  label:
    'a current list of transactions, which InnoDB withholds while clients read INNODB_TRX ten times a second, or a statement with an emoji or binary data runs',
  start: null,
  isPrepared: true,
  isWriter: true,
}

interface Holder {
  readonly label: string
  /** It writes only above this. Null if that is unknown. */
  readonly floor: bigint | null
  readonly sinceMs: number
}

const lower = (a: bigint | null, b: bigint | null): bigint | null =>
  a === null || b === null ? null : a < b ? a : b
const higher = (a: bigint | null, b: bigint | null): bigint | null =>
  a === null || (b !== null && b > a) ? b : a

export class CommitHorizon {
  readonly #target: Pick<ScanTarget, 'label' | 'warn'>
  #holders = new Map<string, Holder>()
  #lastMark: bigint | null = null
  #horizon: bigint | null = null

  constructor(target: Pick<ScanTarget, 'label' | 'warn'>) {
    this.#target = target
  }

  /**
   * Returns the horizon for the queries that start after the survey, or null if there is none yet. `floorOf` returns what else is
   * known about a transaction's lowest row.
   */
  advance(
    mark: bigint,
    { open, atMs }: Pick<Survey, 'open' | 'atMs'>,
    floorOf: (transaction: OpenTransaction) => bigint | null = () => null,
  ): bigint | null {
    const holders = new Map(open === null ? this.#holders : [])
    for (const transaction of open ?? [UNLISTED]) {
      const { id, label, isPrepared } = transaction
      const floor = isPrepared ? this.#horizon : higher(this.#lastMark, floorOf(transaction))
      holders.set(id, this.#holders.get(id) ?? { label, floor, sinceMs: atMs })
    }
    this.#holders = holders
    if (open !== null) this.#lastMark = mark
    this.#horizon = [...holders.values()].map(({ floor }) => floor).reduce(lower, mark)

    const [oldest] = [...holders.values()].sort((a, b) => a.sinceMs - b.sinceMs)
    const isLong = oldest !== undefined && atMs - oldest.sinceMs >= WARNING_AFTER_MS
    const { label, warn } = this.#target
    warn(
      'the open transactions',
      isLong
        ? `Newer rows of ${label} have waited over ${WARNING_AFTER_MS / 1000} s for ${oldest.label}. They follow once no open transaction can commit an earlier row`
        : null,
    )
    return this.#horizon
  }

  /** No row waits any more. */
  onCaughtUp(): void {
    this.#target.warn('the open transactions', null)
  }
}
