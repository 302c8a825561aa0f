/**
 * Finds the segments of a partition whose manifest is lost, so that one small object does not cost the whole history.
 *
 * The rebuild only reads and lists objects, because a restored cluster may not change the objects of its source. A copy of the
 * cluster may have uploaded other records at the same offsets, so the rebuild fails if the objects are ambiguous.
 */
import { parseTierKeys, type RemoteSegment, type TierObject, tierIndex } from '../../protocol/stored/tier.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import {
  decodeObject,
  envelopeBytes,
  findLastBlock,
  isLoss,
  nullIfLost,
  readBlocks,
} from '../object-store/blocks.ts'
import type { TierStore } from './tier-store.ts'

/** What a partition's committed state says about its manifest. */
export interface ManifestSummary {
  readonly manifestKey: string | null
  readonly startOffset: number
  readonly endOffset: number
  readonly leaderEpoch: number
  readonly segmentCount: number
  readonly sizeBytes: number
  readonly maxTimestampMs: number
  readonly lostRanges?: readonly (readonly [fromOffset: number, toOffset: number])[]
  readonly inherited?: Readonly<Record<string, number>> | undefined
}

/** A placeholder stands for offsets without an object. Reading it fails, so that no consumer skips them unnoticed. */
export function placeholderFor(
  baseOffset: number,
  endOffset: number,
  like: Pick<RemoteSegment, 'directory' | 'revision' | 'maxTimestampMs' | 'arrivedMs'>,
): RemoteSegment {
  const sizes = { indexPosition: 1, indexBytes: 1, recordBytes: 0 }
  return { ...like, ...sizes, id: ZERO_UUID, baseOffset, endOffset, leaderEpoch: -1 }
}

export function isPlaceholder({ id }: RemoteSegment): boolean {
  return id === ZERO_UUID
}

/** Replaces lost segments with the consecutive segments `added`. Placeholders cover the rest of a partly replaced segment. */
export function spliceSegments(
  before: readonly RemoteSegment[],
  added: readonly RemoteSegment[],
): RemoteSegment[] {
  const { baseOffset } = added[0] as RemoteSegment
  const { endOffset } = added.at(-1) as RemoteSegment
  const below = before.filter((one) => one.baseOffset < baseOffset)
  const above = before.filter((one) => one.endOffset > endOffset)
  return [
    ...below.map((one) =>
      one.endOffset > baseOffset ? placeholderFor(one.baseOffset, baseOffset, one) : one,
    ),
    ...added,
    ...above.map((one) => (one.baseOffset < endOffset ? placeholderFor(endOffset, one.endOffset, one) : one)),
  ]
}

/** Reads the manifest, or rebuilds it. Only the manifest has the arrival times, so rebuilt segments get `arrivedMs`. */
export async function fetchSegments(
  store: TierStore,
  state: ManifestSummary,
  arrivedMs = Number.POSITIVE_INFINITY,
): Promise<RemoteSegment[]> {
  if (state.manifestKey === null) return []
  try {
    return await store.readManifest(state.manifestKey)
  } catch (error) {
    const [manifest] = parseTierKeys([state.manifestKey])
    const rebuilt = isLoss(error) && manifest ? await rebuild(store, state, manifest, arrivedMs) : null
    if (rebuilt === null) throw error
    return rebuilt
  }
}

async function rebuild(
  store: TierStore,
  state: ManifestSummary,
  manifest: TierObject,
  arrivedMs: number,
): Promise<RemoteSegment[] | null> {
  // A restore gives up all offsets if their objects are ambiguous. The uploads must still continue.
  if (state.lostRanges?.some(([from, to]) => from <= state.startOffset && to >= state.endOffset))
    return chain([], state, manifest, arrivedMs)

  const siblings = parseTierKeys(await store.objects.list(manifest.directory))
  const suffix = await fetchFromLaterManifest(store, state, manifest, siblings)
  const boundOffset = suffix[0]?.baseOffset ?? state.endOffset

  let candidates = siblings
  for (const [directory, endOffset] of Object.entries(state.inherited ?? {})) {
    const shared = parseTierKeys(await store.objects.list(directory))
    candidates = candidates.concat(shared.filter((object) => object.endOffset <= endOffset))
  }

  const found: RemoteSegment[] = []
  for (const object of candidates) {
    const isInRange = object.endOffset > state.startOffset && object.endOffset <= boundOffset
    if (!isInRange || object.revision > manifest.revision) continue
    const segment = await describeSegment(store, object, arrivedMs).catch(nullIfLost)
    if (segment !== null) found.push(segment)
  }

  const segments = chain([...found, ...suffix], state, manifest, arrivedMs)
  return segments !== null && agreesWith(state, segments) ? segments : null
}

/** A later manifest lists the same segments, apart from those that have expired since. */
async function fetchFromLaterManifest(
  store: TierStore,
  state: ManifestSummary,
  { revision }: TierObject,
  siblings: readonly TierObject[],
): Promise<RemoteSegment[]> {
  const later = siblings.filter((object) => object.isManifest && object.revision > revision)
  for (const { key } of later.sort((a, b) => a.revision - b.revision)) {
    const listed = (await store.readManifest(key).catch(nullIfLost)) ?? []
    const segments = listed.filter((segment) => segment.revision <= revision)
    const last = segments.at(-1)
    const endsAlike = last?.endOffset === state.endOffset && last.leaderEpoch === state.leaderEpoch
    if (endsAlike && agreesWith(state, segments)) return segments
  }
  return []
}

/** Describes a segment from its own index. Its leader epoch stays unknown. */
export async function describeSegment(
  store: TierStore,
  { key, directory, revision, id, baseOffset, endOffset }: TierObject,
  arrivedMs: number,
): Promise<RemoteSegment> {
  const range = await findLastBlock(store.objects, key)
  const { blocks } = decodeObject(key, tierIndex, await readBlocks(store, key, range))
  return {
    ...{ directory, revision, id, baseOffset, endOffset, arrivedMs },
    indexPosition: range.position,
    indexBytes: range.sizeBytes,
    recordBytes: range.position - blocks.length * envelopeBytes(store.cipher),
    maxTimestampMs: Math.max(...blocks.map(({ maxTimestampMs }) => maxTimestampMs)),
    leaderEpoch: -1,
  }
}

/** Orders the segments and fills the gaps. Returns null if two segments overlap, unless they are attempts at the same upload. */
function chain(
  found: readonly RemoteSegment[],
  { startOffset, endOffset, maxTimestampMs }: ManifestSummary,
  { directory, revision }: TierObject,
  arrivedMs: number,
): RemoteSegment[] | null {
  const segments: RemoteSegment[] = []
  const fillUpTo = (offset: number): void => {
    const baseOffset = segments.at(-1)?.endOffset ?? startOffset
    const like = { directory, revision, maxTimestampMs, arrivedMs }
    if (baseOffset < offset) segments.push(placeholderFor(baseOffset, offset, like))
  }

  for (const segment of found.toSorted((a, b) => a.baseOffset - b.baseOffset)) {
    const previous = segments.at(-1)
    if (previous !== undefined && segment.baseOffset < previous.endOffset) {
      const fields = ['baseOffset', 'endOffset', 'recordBytes', 'maxTimestampMs'] as const
      if (fields.every((field) => segment[field] === previous[field])) continue
      return null
    }
    fillUpTo(segment.baseOffset)
    segments.push(segment)
  }
  fillUpTo(endOffset)
  return segments
}

/** Whether the segments can be those of the state's manifest, or some of them. */
export function agreesWith(state: ManifestSummary, all: readonly RemoteSegment[]): boolean {
  const segments = all.filter((segment) => !isPlaceholder(segment))
  const sizeBytes = segments.reduce((sum, { recordBytes }) => sum + recordBytes, 0)
  const newestMs = segments.reduce((max, { maxTimestampMs }) => Math.max(max, maxTimestampMs), -1)
  if (segments.length < state.segmentCount)
    return sizeBytes <= state.sizeBytes && newestMs <= state.maxTimestampMs
  return sizeBytes === state.sizeBytes && newestMs === state.maxTimestampMs
}
