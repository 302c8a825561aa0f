/** Reads the records of a restore point, from its packs and from tiered storage, and says which offsets it cannot supply. */

import type { OffsetRange } from '../../../common/reports/corruption.ts'
import type { LostRange } from '../../../common/reports/restore-losses.ts'
import { savedTierOf } from '../../../coordination/tiering/tier-records.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { PartitionCopy } from '../../../protocol/stored/backup.ts'
import { type RemoteSegment, tierKeys } from '../../../protocol/stored/tier.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import { type BackupStore, backupKeys, type StoredExtent } from '../../../storage/backup/backup-store.ts'
import { lostRange, type Piece, salvageExtent } from '../../../storage/backup/extent-salvage.ts'
import { importedProducerId } from '../../../storage/backup/log-filling.ts'
import { rangesOutside, type TransactionOutcome } from '../../../storage/backup/log-rebuilder.ts'
import { isLoss, nullIfLost, UnreadableObject } from '../../../storage/object-store/blocks.ts'
import { fetchSegments } from '../../../storage/tiering/manifest-rebuild.ts'
import { TierStore } from '../../../storage/tiering/tier-store.ts'
import { BackupError } from '../../object-store/errors.ts'
import type { Retry } from './store-retries.ts'

export interface CopyExtent extends StoredExtent {
  /** Set for the batches of a tiered segment. */
  readonly segment?: RemoteSegment
  /** Set if it is known that reading would yield nothing. */
  readonly fault?: UnreadableObject
}

export interface WholeCopy extends PartitionCopy {
  readonly extents: readonly CopyExtent[]
  /** The tiered offsets that an operator had given up before the point. */
  readonly givenUp: readonly OffsetRange[]
}

export interface ReaderOptions {
  readonly retry?: Retry
  /** Also verifies each batch. A log does that when it appends, but then fails instead of reporting a loss. */
  readonly checksBatches?: boolean
}

interface PointKeys {
  readonly backupId: string
  readonly manifestId: string
}

const missing = (key: string): UnreadableObject => new UnreadableObject(key, 'is missing', 'missing')

function extentOf(segment: RemoteSegment, startOffset: number, givenUp: readonly OffsetRange[]): CopyExtent {
  const { id: packId, baseOffset, endOffset, leaderEpoch, indexPosition: sizeBytes } = segment
  const objectKey = tierKeys.segment(segment)
  const arrivals = Number.isFinite(segment.arrivedMs) ? [{ endOffset, timeMs: segment.arrivedMs }] : []
  const offsets = { baseOffset, endOffset, leaderEpoch }
  const extent = { packId, position: 0, sizeBytes, ...offsets, arrivals, objectKey, segment }
  const wanted = rangesOutside(
    { fromOffset: Math.max(baseOffset, startOffset), toOffset: endOffset },
    givenUp,
  )
  return wanted.length === 0 ? { ...extent, fault: missing(objectKey) } : extent
}

export class PointReader {
  readonly #store: BackupStore
  readonly #tiers: TierStore
  readonly #point: PointKeys
  readonly #retry: Retry
  readonly #checksBatches: boolean

  constructor(
    store: BackupStore,
    point: PointKeys,
    { retry = (call) => call(), checksBatches = false }: ReaderOptions = {},
  ) {
    this.#store = store
    this.#tiers = new TierStore(store)
    this.#point = point
    this.#retry = retry
    this.#checksBatches = checksBatches
  }

  /** The part of the copy that is in tiered storage. It has no extents if there is none. */
  async fetchTieredCopy(copy: PartitionCopy): Promise<WholeCopy> {
    const state = savedTierOf(copy)
    if (state === null) return { ...copy, extents: [], givenUp: [] }
    const { startOffset, endOffset, leaderEpoch, lostRanges = [] } = state
    const givenUp = lostRanges.map(([fromOffset, toOffset]) => ({ fromOffset, toOffset }))

    let extents: CopyExtent[]
    try {
      const segments = await this.#retry(() => fetchSegments(this.#tiers, state))
      extents = segments
        .filter((one) => one.endOffset > startOffset)
        .map((one) => extentOf(one, startOffset, givenUp))
    } catch (fault) {
      if (!isLoss(fault)) throw fault
      extents = [
        {
          packId: ZERO_UUID,
          position: 0,
          sizeBytes: 0,
          baseOffset: startOffset,
          endOffset,
          leaderEpoch,
          arrivals: [],
          fault,
        },
      ]
    }
    return { ...copy, startOffset, endOffset, extents, givenUp }
  }

  /** The copy with its tiered segments as its first extents. */
  async fetchWholeCopy(copy: PartitionCopy): Promise<WholeCopy> {
    const tiered = await this.fetchTieredCopy(copy)
    return { ...tiered, endOffset: copy.endOffset, extents: [...tiered.extents, ...copy.extents] }
  }

  async read(extent: CopyExtent): Promise<Piece[]> {
    const { fault, baseOffset, endOffset } = extent
    const salvage = (): Promise<Piece[]> =>
      salvageExtent(this.#store, this.#point.backupId, extent, this.#checksBatches)
    const pieces =
      fault === undefined ? await this.#retry(salvage) : [lostRange(fault, baseOffset, endOffset)]
    if (!pieces.every(Buffer.isBuffer)) await this.#checkPointExists()
    return pieces
  }

  /** Like `read`, for a segment that stays in tiered storage. A broker can serve none of it without its index. */
  async readInPlace(extent: CopyExtent): Promise<Piece[]> {
    const { segment } = extent
    if (segment === undefined || extent.fault !== undefined) return await this.read(extent)
    const readIndex = (): Promise<unknown> => this.#retry(() => this.#tiers.readIndex(segment))
    try {
      // The second read keeps a fault of one transfer from counting as a loss.
      if ((await readIndex().catch(nullIfLost)) === null) await readIndex()
    } catch (fault) {
      if (!isLoss(fault)) throw fault
      return await this.read({ ...extent, fault })
    }
    return await this.read(extent)
  }

  /** The offsets of a tiered copy whose objects are not listed. It downloads no segment. */
  async findMissing({ extents, startOffset, givenUp }: WholeCopy): Promise<LostRange[]> {
    const present = new Set<string>()
    for (const directory of new Set(extents.flatMap(({ segment }) => segment?.directory ?? [])))
      for (const key of await this.#retry(() => this.#store.objects.list(directory))) present.add(key)

    const lost = extents.flatMap(({ objectKey = '', fault, baseOffset, endOffset }) => {
      if (present.has(objectKey)) return []
      return rangesOutside(
        lostRange(fault ?? missing(objectKey), Math.max(baseOffset, startOffset), endOffset),
        givenUp,
      )
    })
    if (lost.length > 0) await this.#checkPointExists()
    return lost
  }

  /** A segment is uploaded when its transactions have ended, and its index lists the aborted ones. A pack has no index. */
  async fetchOutcome(
    { extents }: WholeCopy,
    producerId: bigint,
    offset: number,
  ): Promise<TransactionOutcome> {
    const segment = extents.find(({ endOffset }) => endOffset > offset)?.segment
    if (segment === undefined) return null
    const index = await this.#retry(() => this.#tiers.readIndex(segment)).catch(nullIfLost)
    if (index === null) return null
    const isAborted = index.aborts.some(
      (abort) =>
        importedProducerId(abort.producerId) === importedProducerId(producerId) &&
        abort.firstOffset <= offset &&
        offset < abort.lastOffset,
    )
    return isAborted ? 'abort' : 'commit'
  }

  /** Every object of an expired point or an unmounted directory is missing, and none of its records need be lost. */
  async #checkPointExists(): Promise<void> {
    const key = backupKeys.manifest(this.#point.backupId, this.#point.manifestId)
    if ((await this.#retry(() => this.#store.objects.get(key, { position: 0, sizeBytes: 1 }))) !== null)
      return
    throw new BackupError(
      errorCode.CORRUPT_MESSAGE,
      `The restore point has disappeared from ${this.#store.objects.url}. It has expired, or the store is no longer mounted`,
    )
  }
}
