/**
 * Kafka's names for segment files: a 20-digit base offset, a suffix for the file's role, and a second suffix
 * while the file is being deleted or replaced.
 */

export type SegmentFileRole = 'log' | 'index' | 'timeindex' | 'txnindex' | 'txncrc' | 'snapshot'

/**
 * `deleted`: awaits removal. `cleaned`: compaction is writing it. `swap`: complete, and replacing the old
 * segments.
 */
export type SegmentFileStage = 'live' | 'deleted' | 'cleaned' | 'swap'

export interface SegmentFileName {
  readonly offset: number
  readonly role: SegmentFileRole
  readonly stage: SegmentFileStage
}

const PATTERN = /^(\d{20})\.(log|index|timeindex|txnindex|txncrc|snapshot)(?:\.(deleted|cleaned|swap))?$/

const ROLES: readonly SegmentFileRole[] = ['log', 'index', 'timeindex', 'txnindex', 'txncrc', 'snapshot']
const STAGES: readonly SegmentFileStage[] = ['deleted', 'cleaned', 'swap']

export function segmentFileName(offset: number, role: SegmentFileRole): string {
  return `${String(offset).padStart(20, '0')}.${role}`
}

/** Returns null for any other file name. */
export function parseSegmentFileName(name: string): SegmentFileName | null {
  const match = PATTERN.exec(name)
  if (match === null) return null
  const offset = Number(match[1])
  const role = ROLES.find((known) => known === match[2])
  if (role === undefined || !Number.isSafeInteger(offset)) return null
  return { offset, role, stage: STAGES.find((known) => known === match[3]) ?? 'live' }
}
