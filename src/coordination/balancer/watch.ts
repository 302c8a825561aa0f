/**
 * What one controller has observed in its term: load reports, how long brokers have been up or away, and its own moves.
 *
 * None of it is stored. A new controller starts every timer again, which only delays the balancer.
 */

import { partitionKey } from '../../common/partitions.ts'
import type { ReportLoadRequest } from '../../protocol/extensions/report-load.ts'
import { coordinationLimits } from '../limits.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import { brokerIdsOf, isUp, type Observations } from './cluster-facts.ts'
import type { Move } from './plan.ts'

export class ClusterWatch {
  /** When a broker last came up or went away. */
  changedMs: number
  /** When a move last completed. */
  finishedMs = Number.NEGATIVE_INFINITY
  readonly #reports = new Map<number, ReportLoadRequest>()
  readonly #awaySinceMs = new Map<number, number>()
  #upIds = ''
  /** Oldest first. */
  readonly #movedMs = new Map<string, number>()

  constructor(nowMs: number) {
    this.changedMs = nowMs
  }

  onReport(report: ReportLoadRequest): void {
    this.#reports.set(report.brokerId, report)
  }

  onImage(image: MetadataImage, nowMs: number): void {
    const { up = [], away = [] } = Object.groupBy(brokerIdsOf(image), (id) =>
      isUp(image, id) ? 'up' : 'away',
    )
    for (const id of this.#awaySinceMs.keys()) if (!away.includes(id)) this.#awaySinceMs.delete(id)
    for (const id of away) if (!this.#awaySinceMs.has(id)) this.#awaySinceMs.set(id, nowMs)
    if (up.join() !== this.#upIds) this.changedMs = nowMs
    this.#upIds = up.join()
  }

  onStarted(moves: readonly Move[], nowMs: number): void {
    for (const { topicId, partition } of moves) {
      const key = partitionKey({ topicId, partition })
      this.#movedMs.delete(key)
      this.#movedMs.set(key, nowMs)
    }
  }

  /** A negative `lostAfterMs` means never. */
  observations(nowMs: number, lostAfterMs: number): Observations {
    for (const [key, movedMs] of this.#movedMs) {
      if (nowMs - movedMs < coordinationLimits.balancerCooldownMs) break
      this.#movedMs.delete(key)
    }
    const lost = [...this.#awaySinceMs].filter(
      ([, sinceMs]) => lostAfterMs >= 0 && nowMs - sinceMs >= lostAfterMs,
    )
    return {
      reports: this.#reports,
      lostBrokers: new Set(lost.map(([id]) => id)),
      recentlyMoved: this.#movedMs,
    }
  }

  /** The reasons to do nothing but replace lost brokers. */
  obstacles(image: MetadataImage, lostBrokers: ReadonlySet<number>): string[] {
    const hasReplicas = (id: number): boolean => (image.loads.get(id)?.replicas ?? 0) > 0
    return brokerIdsOf(image).flatMap((id) => {
      if (isUp(image, id))
        return this.#reports.has(id)
          ? []
          : `Broker ${id} has not reported its load. It has just started, or needs an upgrade.`
      return lostBrokers.has(id) || !hasReplicas(id)
        ? []
        : `Broker ${id} is down. Balancing resumes when it returns, or counts as lost.`
    })
  }
}
