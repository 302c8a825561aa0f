/** The offsets that a restore point cannot supply, and what their loss means for the applications. */
import { type OffsetRange, offsetsText } from './corruption.ts'

export interface LostRange extends OffsetRange {
  /**
   * The object's fault: `missing`, `corrupt` or `archived`. With `undecided`, the records are intact, but the marker of their
   * transaction may have been in the object, so a restore aborts them.
   */
  readonly cause: string
  readonly objectKey: string
  /** A sentence without its period. */
  readonly reason: string
}

export interface Loss extends LostRange {
  readonly topic: string
  readonly partition: number
  readonly isCompacted: boolean
}

export interface PartitionLosses {
  readonly topic: string
  readonly partition: number
  readonly offsetCount: number
  readonly ranges: readonly LostRange[]
  readonly consequences: readonly string[]
}

export const UNDECIDED = 'undecided'

const CONSEQUENCE_BY_TOPIC = new Map([
  [
    '__consumer_offsets',
    'Groups may have older offsets, or none. A group without offsets follows auto.offset.reset, and can skip records. Check every group before you start its consumers',
  ],
  [
    '__share_group_state',
    'Share groups may deliver records again, or lack a position. Check every share group before you start its consumers',
  ],
  [
    '_schemas',
    'Schemas may be missing, and the registry may assign their ids again. Import them with their ids before a producer registers another',
  ],
])

function consequencesOf(losses: readonly Loss[]): string[] {
  const { topic, isCompacted } = losses[0] as Loss
  const ofCompaction = isCompacted
    ? 'The topic is compacted: a key may have an older value, and a deleted key may be back'
    : undefined
  const ofAborts = losses.some(({ cause }) => cause === UNDECIDED)
    ? 'Undecided records may have been committed. A restore aborts them, so only read_uncommitted returns them'
    : undefined
  return [CONSEQUENCE_BY_TOPIC.get(topic) ?? ofCompaction, ofAborts].filter((text) => text !== undefined)
}

/** Sorted by topic, partition and offset. */
export function lossesByPartition(losses: readonly Loss[]): PartitionLosses[] {
  const sorted = losses.toSorted(
    (a, b) =>
      a.topic.localeCompare(b.topic, 'en') || a.partition - b.partition || a.fromOffset - b.fromOffset,
  )
  const groups = Map.groupBy(sorted, ({ topic, partition }) => `${topic}-${partition}`)
  return Array.from(groups.values(), (group) => {
    const { topic, partition } = group[0] as Loss
    return {
      topic,
      partition,
      offsetCount: group.reduce((sum, { fromOffset, toOffset }) => sum + toOffset - fromOffset, 0),
      ranges: group.map(({ fromOffset, toOffset, cause, objectKey, reason }) => ({
        fromOffset,
        toOffset,
        cause,
        objectKey,
        reason,
      })),
      consequences: consequencesOf(group),
    }
  })
}

/** An archived object still has its records, so no flag gives it up. */
export function isAcceptable({ cause }: LostRange): boolean {
  return cause !== 'archived'
}

/** Why a restore stops, and how to continue. It has no final period. */
export function refusalText(partitionName: string, lost: LostRange): string {
  const remedy = isAcceptable(lost)
    ? 'To restore the rest and list what is lost, add --accept-loss'
    : 'Move the object to a storage class that can be read, and repeat the restore'
  return `Cannot restore ${offsetsText(lost)} of ${partitionName}. ${lost.reason}. ${remedy}`
}
