/** Says what the unreadable objects cost: which points do not restore, and which offsets of tiered partitions cannot be read. */

import { partitionKey } from '../../common/partitions.ts'
import { backupStateOf } from '../../coordination/backup/backup-state.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { bucketEntry, type Damage } from '../../coordination/object-store/bucket-state.ts'
import { includesPoint, type PointRun, pointRuns } from '../../coordination/object-store/point-runs.ts'
import { tierOwnerOf } from '../../coordination/tiering/tier-state.ts'
import { tierKeys } from '../../protocol/stored/tier.ts'
import type { ObjectFault } from '../../storage/object-store/blocks.ts'
import { pointsOf, type Reference, type References, type TierUser, tierUsersOf } from './references.ts'

/** They are a part of one config value. */
const CORRUPT_KEYS_MAX = 100

/** `refused`: the store keeps failing the reads of this object, and serves other requests. */
export type Fault = ObjectFault | 'refused'

const FAULT_TEXTS: Readonly<Record<Fault, string>> = {
  missing: 'is missing',
  corrupt: 'is corrupt',
  archived: 'is in a storage class that cannot be read at once',
  incompatible: 'needs another key or version',
  refused: 'is not served by the store',
}

export interface UnreadableRange extends TierUser {
  readonly fromOffset: number
  readonly toOffset: number
  /** False if the records may all be there: only the manifest is lost, or the store withholds the segment. */
  readonly isLost: boolean
}

export interface DamageReport {
  readonly objects: readonly { readonly key: string; readonly fault: Fault }[]
  readonly points: readonly PointRun[]
  readonly unacceptedPointIds: readonly string[]
  readonly unreadable: readonly UnreadableRange[]
  /** The newest point is damaged in an object that the next one will not need. */
  readonly needsNewPoint: boolean
  readonly entry: Damage | null
}

export function faultText(key: string, fault: Fault): string {
  return `The object ${key} ${FAULT_TEXTS[fault]}`
}

function summaryOf(
  image: MetadataImage,
  { key, fault }: DamageReport['objects'][number],
  count: number,
): string {
  const isShared = key.startsWith('tiered/') && !key.startsWith(tierKeys.owner(tierOwnerOf(image) ?? ''))
  const origin = isShared ? '. It belongs to the cluster that this one was restored from' : ''
  return `${faultText(key, fault)}${origin}${count > 1 ? `. Damaged objects in all: ${count}` : ''}`
}

function unreadableRanges(reference: Reference, fault?: Fault): UnreadableRange[] {
  const segment = reference.kind === 'segment' ? reference.segment : null
  return tierUsersOf(reference)
    .filter(({ point }) => point === undefined)
    .map((user) => ({
      ...user,
      fromOffset: Math.max(user.state.startOffset, segment?.baseOffset ?? 0),
      toOffset: (segment ?? user.state).endOffset,
      isLost: segment !== null && (fault === 'missing' || fault === 'corrupt'),
    }))
}

/** Every key of `faults` is among the references. */
export function reportDamage(
  image: MetadataImage,
  { points: all, byKey }: References,
  faults: ReadonlyMap<string, Fault>,
): DamageReport {
  const objects = [...faults.keys()].sort().map((key) => ({ key, fault: faults.get(key) as Fault }))
  const references = objects.map(({ key }) => byKey.get(key) as Reference)
  const damaged = new Set(references.flatMap(pointsOf))
  const unreadable = references.flatMap((reference, index) =>
    unreadableRanges(reference, objects[index]?.fault),
  )
  const accepted = bucketEntry(image, 'acceptedPoints')
  const unaccepted = all.filter((point) => damaged.has(point) && !includesPoint(accepted, point))

  const newest = all.findLast(({ backupId }) => backupId === backupStateOf(image).backupId)
  const ofNewest = references.filter(
    (reference) => newest !== undefined && pointsOf(reference).includes(newest),
  )
  const isLasting = (reference: Reference): boolean => unreadableRanges(reference).length > 0
  const points = pointRuns(all, damaged)
  // The points that follow need the same objects, and must not look good until the next report.
  const openRuns = points.map((run) => {
    const last = all.findLast(({ backupId }) => backupId === run.backupId)
    // Another cluster may still be writing an earlier backup.
    const isOpen = run.last === last?.sequence && (last !== newest || ofNewest.some(isLasting))
    return isOpen ? { ...run, last: null } : run
  })

  const corrupt = objects.filter(({ fault }) => fault !== 'missing')
  const entry = objects[0] && {
    summary: summaryOf(image, objects[0], objects.length),
    corruptKeys: corrupt.slice(0, CORRUPT_KEYS_MAX).map(({ key }) => key),
    points: openRuns,
    pointCount: unaccepted.length,
    partitionCount: new Set(unreadable.map(partitionKey)).size,
  }
  return {
    objects,
    points,
    unacceptedPointIds: unaccepted.map(({ id }) => id),
    unreadable,
    needsNewPoint: !ofNewest.every(isLasting),
    entry: entry ?? null,
  }
}
