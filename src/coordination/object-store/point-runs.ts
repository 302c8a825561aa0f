/** A set of restore points in little space. An object is needed by consecutive points, so the damaged ones form few runs. */

/** The set is a part of one config value. */
const RUNS_MAX = 100

/** The points of a backup with a sequence in [first, last]. Without `last`, future points are included. */
export interface PointRun {
  readonly backupId: string
  readonly first: number
  readonly last: number | null
}

interface Point {
  readonly backupId: string
  readonly sequence: number
}

export function includesPoint(runs: readonly PointRun[] | null | undefined, point: Point): boolean {
  const { backupId, sequence } = point
  return (runs ?? []).some(
    (run) => run.backupId === backupId && sequence >= run.first && sequence <= (run.last ?? sequence),
  )
}

/** Beyond the limit, a run also takes in the points that separate it from the next. */
export function pointRuns<P extends Point>(all: readonly P[], members: ReadonlySet<P>): PointRun[] {
  const runs: PointRun[] = []
  for (const [backupId, points] of Map.groupBy(all, (point) => point.backupId)) {
    let isInRun = false
    for (const point of points.sort((a, b) => a.sequence - b.sequence)) {
      if (members.has(point)) {
        const first = isInRun ? (runs.pop() as PointRun).first : point.sequence
        runs.push({ backupId, first, last: point.sequence })
        isInRun = true
      } else if (runs.length < RUNS_MAX) isInRun = false
    }
  }
  return runs
}
