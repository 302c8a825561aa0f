/** Decides which restore point an operator means. It refuses to guess, and reports each newer point that it passes over. */
import { backupStateOf } from '../../../coordination/backup/backup-state.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { BackupStore } from '../../../storage/backup/backup-store.ts'
import { UnreadableObject } from '../../../storage/object-store/blocks.ts'
import { BackupError } from '../../object-store/errors.ts'
import {
  candidatePoints,
  type ListedPoint,
  type OpenedPoint,
  openPoint,
  type PointChoice,
  type PointListing,
} from './points.ts'

const CHOOSE = 'Choose a point with --point. `sluice backup list` shows them'
const FALL_BACK = 'With --accept-loss, a restore uses the next older point'

export interface ChosenPoint {
  readonly opened: OpenedPoint
  /** Sentences without their periods. */
  readonly warnings: readonly string[]
}

export interface Preferences extends PointChoice {
  /** Passes over a point whose manifest or catalog is lost. */
  readonly acceptsLoss?: boolean | undefined
}

/** A wrong key or an archived object can be put right, so neither justifies an older point. */
function isLost(error: unknown): error is UnreadableObject {
  return error instanceof UnreadableObject && (error.fault === 'missing' || error.fault === 'corrupt')
}

const refusal = (message: string): Error => new BackupError(errorCode.CORRUPT_MESSAGE, message)

/** Newest first. A named point is followed by the older ones of its backup. */
function pointsToTry(listing: PointListing, choice: PointChoice): ListedPoint[] {
  const candidates = candidatePoints(listing, choice)
  if (choice.pointId === undefined) return candidates
  const { backupId, sequence } = candidates[0] as ListedPoint
  return listing.points.filter((one) => one.backupId === backupId && one.sequence <= sequence).reverse()
}

/** Null if the manifest is lost and the operator accepts that. */
async function tryOpen(
  store: BackupStore,
  point: ListedPoint,
  { acceptsLoss }: Preferences,
  warnings: string[],
): Promise<OpenedPoint | null> {
  try {
    return await openPoint(store, point)
  } catch (error) {
    if (!isLost(error)) throw error
    const problem = `The point ${point.id} cannot be read. ${error.message}`
    if (!acceptsLoss) throw refusal(`${problem}. ${FALL_BACK}`)
    warnings.push(`${problem}. An older point is used`)
    return null
  }
}

/** A catalog that cannot be read may list a newer point. */
function catalogWarnings(
  { faults }: PointListing,
  { point, image }: OpenedPoint,
  { pointId, acceptsLoss }: Preferences,
): string[] {
  if (pointId !== undefined) return []
  return Array.from(faults, ([backupId, error]) => {
    const { fault, message } = error
    if (fault === 'incompatible' && backupStateOf(image).earlierIds.includes(backupId))
      return `The backup ${backupId} precedes that of the point ${point.id}, and is ignored. ${message}`

    const problem = `${message}, and its backup may have a newer point than ${point.id}`
    if (!isLost(error)) throw refusal(`${problem}. ${CHOOSE}`)
    if (!acceptsLoss) throw refusal(`${problem}. ${CHOOSE}. ${FALL_BACK}`)
    return `${problem}. That older point is used`
  })
}

/** For a caller without a cluster, to which any backup in the bucket may belong. */
export async function choosePoint(
  store: BackupStore,
  listing: PointListing,
  choice: Preferences,
): Promise<ChosenPoint> {
  const { pointId, atMs = Number.POSITIVE_INFINITY } = choice
  const all = pointsToTry(listing, choice)
  const candidates = all.filter(({ backupRole }) => pointId !== undefined || backupRole !== 'side')
  const rivals = listing.points.filter(
    ({ backupRole, startedMs }) => backupRole === 'concurrent' && startedMs <= atMs,
  )

  const warnings: string[] = []
  for (const point of candidates) {
    const isContested =
      point.backupRole === 'concurrent' && rivals.some((one) => one.backupId !== point.backupId)
    if (isContested && pointId === undefined)
      throw new Error(`Two clusters have written to this bucket at the same time. ${CHOOSE}`)
    const opened = await tryOpen(store, point, choice, warnings)
    if (opened === null) continue

    if (all[0] !== candidates[0])
      warnings.push(
        `The backup ${all[0]?.backupId} is ignored: it ran beside ${point.backupId} and ended long before it, as a rehearsal does`,
      )
    return { opened, warnings: [...warnings, ...catalogWarnings(listing, opened, choice)] }
  }
  throw refusal(`No restore point of the cluster's own backup can be read. ${CHOOSE}`)
}

/** The newest allowed point that has the topic, which may have been deleted since. `listing` has only one cluster's backups. */
export async function choosePointWith(
  topic: string,
  store: BackupStore,
  listing: PointListing,
  choice: Preferences,
): Promise<ChosenPoint> {
  const warnings: string[] = []
  for (const point of pointsToTry(listing, choice)) {
    const opened = await tryOpen(store, point, choice, warnings)
    if (opened === null) continue
    if (opened.image.topicIds.has(topic)) {
      const { earlierIds } = backupStateOf(opened.image)
      const faults = new Map([...listing.faults].filter(([backupId]) => !earlierIds.includes(backupId)))
      return { opened, warnings: [...warnings, ...catalogWarnings({ ...listing, faults }, opened, choice)] }
    }
    if (choice.pointId !== undefined) break
  }

  const scope =
    choice.pointId === undefined && choice.atMs === undefined ? 'No restore point' : 'No such restore point'
  const readable = warnings.length > 0 ? ' that can be read' : ''
  throw new BackupError(errorCode.RESOURCE_NOT_FOUND, `${scope}${readable} has the topic ${topic}`)
}

/**
 * The last point of a deleted topic whose name the chosen point's topic took over before the next point, or null. A producer creates
 * a deleted topic again within seconds, and the operator then wants the old one.
 */
export async function findPredecessor(
  topic: string,
  store: BackupStore,
  listing: PointListing,
  chosen: OpenedPoint,
): Promise<ListedPoint | null> {
  const older = pointsToTry(listing, { pointId: chosen.point.id }).slice(1)
  const topicId = chosen.image.topicIds.get(topic)

  // The points with this topic id are the newest ones, so a binary search finds the first without it.
  let predecessor: ListedPoint | null = null
  for (let [low, high] = [0, older.length]; low < high;) {
    const middle = (low + high) >> 1
    const point = older[middle] as ListedPoint
    const opened = await tryOpen(store, point, { acceptsLoss: true }, [])
    const foundId = opened?.image.topicIds.get(topic)
    if (foundId === topicId) low = middle + 1
    else {
      high = middle
      predecessor = foundId === undefined ? null : point
    }
  }
  return predecessor
}
