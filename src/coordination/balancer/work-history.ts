/** The brokers' latest reports of their work. A rate counts only as far as several reports in a row show it, so a burst moves nothing. */
import type { ReportWorkRequest, TopicWork } from '../../protocol/extensions/report-load.ts'

/** A broker reports this often in `balancer.interval.ms`. */
const REPORTS_PER_INTERVAL = 6
const REPORT_INTERVAL_MS_MIN = 1_000
const STEADY_REPORTS = 3
/** From this share of its time on, a broker has no room. */
export const BUSY_SHARE = 0.9

export const NO_WORK: TopicWork = { gatewayWrites: 0, gatewayReads: 0, directWrites: 0, directReads: 0 }

export function totalOf(work: TopicWork): number {
  return work.gatewayWrites + work.gatewayReads + work.directWrites + work.directReads
}

export function workReportIntervalMs(balancerIntervalMs: number): number {
  return Math.max(REPORT_INTERVAL_MS_MIN, balancerIntervalMs / REPORTS_PER_INTERVAL)
}

export interface BrokerWork {
  /** In the latest report. */
  readonly busyShare: number
  /** The lowest of a whole interval, or 0 before it has passed. */
  readonly steadyBusyShare: number
  /** The highest of the last reports. */
  readonly peakBusyShare: number
  /** By topic id, the lowest and the highest rates of the last reports. */
  readonly steady: ReadonlyMap<string, TopicWork>
  readonly peak: ReadonlyMap<string, TopicWork>
}

interface Report {
  readonly receivedMs: number
  readonly busyShare: number
  readonly topics: ReadonlyMap<string, TopicWork>
}

function combine(reports: readonly Report[], pick: (...rates: number[]) => number): Map<string, TopicWork> {
  const topicIds = new Set(reports.flatMap(({ topics }) => [...topics.keys()]))
  return new Map(
    topicIds.values().map((topicId) => {
      const all = reports.map(({ topics }) => topics.get(topicId) ?? NO_WORK)
      const rateOf = (kind: keyof TopicWork): number => pick(...all.map((work) => work[kind]))
      const work = {
        gatewayWrites: rateOf('gatewayWrites'),
        gatewayReads: rateOf('gatewayReads'),
        directWrites: rateOf('directWrites'),
        directReads: rateOf('directReads'),
      }
      return [topicId, work]
    }),
  )
}

function summarize(reports: readonly Report[]): BrokerWork {
  const last = reports.slice(-STEADY_REPORTS)
  const shares = reports.map(({ busyShare }) => busyShare)
  return {
    busyShare: shares.at(-1) ?? 0,
    steadyBusyShare: shares.length < REPORTS_PER_INTERVAL ? 0 : Math.min(...shares),
    peakBusyShare: Math.max(...shares.slice(-STEADY_REPORTS)),
    steady: last.length < STEADY_REPORTS ? new Map() : combine(last, Math.min),
    peak: combine(last, Math.max),
  }
}

export class WorkHistory {
  /** By broker id, oldest first. */
  readonly #reports = new Map<number, Report[]>()

  onReport({ brokerId, busyShare, topics }: ReportWorkRequest, nowMs: number): void {
    const report = {
      receivedMs: nowMs,
      busyShare,
      topics: new Map(topics.map(({ topicId, ...work }) => [topicId, work])),
    }
    this.#reports.set(brokerId, [...(this.#reports.get(brokerId) ?? []), report].slice(-REPORTS_PER_INTERVAL))
  }

  /** By broker id. Forgets a broker whose reports have stopped. */
  current(nowMs: number, balancerIntervalMs: number): Map<number, BrokerWork> {
    const ageMsMax = STEADY_REPORTS * workReportIntervalMs(balancerIntervalMs)
    for (const [id, reports] of this.#reports)
      if (nowMs - (reports.at(-1)?.receivedMs ?? 0) > ageMsMax) this.#reports.delete(id)
    return new Map(this.#reports.entries().map(([id, reports]) => [id, summarize(reports)]))
  }
}
