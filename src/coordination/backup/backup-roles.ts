/**
 * Works out from the times of their points how the backups in one bucket relate.
 *
 * - `current`: it started last, when all others had ended.
 * - `earlier`: it ended before a restore, a recovery or a change of key.
 * - `side`: it ran beside an older backup that clearly outlived it, as that of a rehearsal does.
 * - `concurrent`: it ran beside another backup, and either may be the live cluster's.
 */
export type BackupRole = 'current' | 'earlier' | 'side' | 'concurrent'

/** With fewer, the other backup may only be waiting for its next point. */
const OUTLIVING_POINTS_MIN = 3

interface TimedPoint {
  readonly backupId: string
  /** Of its backup. */
  readonly startedMs: number
  readonly isSuccessor: boolean
  readonly timeMs: number
}

interface Span {
  readonly backupId: string
  readonly startedMs: number
  readonly endedMs: number
  readonly points: readonly TimedPoint[]
}

/**
 * After a failover, a forgotten old cluster also outlives its successor. So it must do so by more than the successor's whole
 * life. The reverse proves nothing: a rehearsal that was left running outlives a cluster that is lost.
 */
function outlives(older: Span, newer: Span): boolean {
  // A copy of the disks may have taken over the older id, and made the original start the newer one.
  if (newer.points[0]?.isSuccessor) return false
  const laterCount = older.points.filter(({ timeMs }) => timeMs > newer.endedMs).length
  return (
    older.startedMs < newer.startedMs &&
    laterCount >= OUTLIVING_POINTS_MIN &&
    older.endedMs - newer.endedMs > newer.endedMs - newer.startedMs
  )
}

/** By backup id. */
export function backupRoles(all: readonly TimedPoint[]): Map<string, BackupRole> {
  const spans: Span[] = Array.from(
    Map.groupBy(all, ({ backupId }) => backupId),
    ([backupId, points]) => ({
      backupId,
      points,
      startedMs: (points[0] as TimedPoint).startedMs,
      endedMs: points.reduce((max, { timeMs }) => Math.max(max, timeMs), 0),
    }),
  )
  const main = spans.filter((span) => !spans.some((other) => outlives(other, span)))

  const roleOf = (span: Span): BackupRole => {
    if (!main.includes(span)) return 'side'
    const others = main.filter((other) => other !== span)
    if (others.some((other) => other.startedMs < span.endedMs && span.startedMs < other.endedMs))
      return 'concurrent'
    return others.some((other) => other.startedMs > span.startedMs) ? 'earlier' : 'current'
  }
  return new Map(spans.map((span) => [span.backupId, roleOf(span)]))
}
