/** Counts the work that each topic's clients bring to this broker, and reports it to the controller. */
import { isBusyGateway } from '../../../coordination/balancer/client-spread.ts'
import {
  NO_WORK,
  totalOf,
  WorkHistory,
  workReportIntervalMs,
} from '../../../coordination/balancer/work-history.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import {
  type ReportWorkRequest,
  reportWork,
  type TopicWork,
} from '../../../protocol/extensions/report-load.ts'
import type { Timer } from '../../../runtime/clock.ts'
import type { MetricsRegistry } from '../../../runtime/metrics/metrics.ts'
import type { World } from '../../../runtime/world.ts'
import type { Settings } from '../../config/settings.ts'
import type { ControllerCommand } from '../commands/command.ts'
import type { Controller } from '../controller.ts'

const REPORT_TIMEOUT_MS = 5_000
/** Records of this size take about as long as the rest of a request. */
const BYTES_PER_REQUEST = 128 * 1_024
const REPORTED_TOPICS_MAX = 1_000

export const reportWorkCommand: ControllerCommand<
  typeof reportWork.request.fields,
  typeof reportWork.response.fields
> = {
  api: reportWork,
  timeoutMs: () => REPORT_TIMEOUT_MS,
  async execute(report, { balancer }) {
    balancer.onWorkReport(report)
    return { errorCode: 0 }
  },
  errorResponse: (_report, errorCode) => ({ errorCode }),
}

interface Services {
  readonly world: Pick<World, 'clock' | 'busyMs'>
  readonly config: { readonly nodeId: number }
  readonly metrics: MetricsRegistry
  readonly settings: Pick<Settings, 'number'>
  readonly quorum: { readonly image: MetadataImage }
}

type Counts = Record<keyof TopicWork, number>

export class WorkReporter {
  readonly #services: Services
  readonly #controller: Pick<Controller, 'call'>
  /** Since the last report, by topic id. */
  readonly #counts = new Map<string, Counts>()
  /** This broker's own reports. */
  readonly #history = new WorkHistory()
  #last: { readonly atMs: number; readonly busyMs: number }
  #timer: Timer

  constructor(services: Services, controller: Pick<Controller, 'call'>) {
    this.#services = services
    this.#controller = controller
    this.#last = this.#sample()
    this.#timer = this.#schedule()
    services.metrics.gauge(
      'sluice_gateway_too_busy',
      '1 if this broker has no room, mostly because of kafkajs clients that other brokers could take.',
      () => Number(this.isBusyGateway),
    )
  }

  get isBusyGateway(): boolean {
    const { world, config, settings, quorum } = this.#services
    const work = this.#history.current(world.clock.monotonicMs(), settings.number('balancer.interval.ms'))
    return isBusyGateway(quorum.image, config.nodeId, work)
  }

  /** Call once for each topic of a client's request that has written or read records. `name` is empty if only the id is known. */
  count(kind: keyof TopicWork, name: string, topicId: string, sizeBytes: number): void {
    const { topics, topicIds } = this.#services.quorum.image
    const id = name === '' ? topics.get(topicId)?.id : topicIds.get(name)
    if (id !== undefined)
      this.#counts.getOrInsertComputed(id, () => ({ ...NO_WORK }))[kind] += 1 + sizeBytes / BYTES_PER_REQUEST
  }

  close(): void {
    this.#timer.cancel()
  }

  #sample(): { atMs: number; busyMs: number } {
    const { world } = this.#services
    return { atMs: world.clock.monotonicMs(), busyMs: world.busyMs?.() ?? 0 }
  }

  /** A failed report is not repeated, because the next one replaces it. */
  #schedule(): Timer {
    const { world, settings } = this.#services
    return world.clock.schedule(workReportIntervalMs(settings.number('balancer.interval.ms')), () => {
      this.#timer = this.#schedule()
      const report = this.#takeReport()
      this.#history.onReport(report, world.clock.monotonicMs())
      void this.#controller.call(reportWorkCommand, 0, report)
    })
  }

  #takeReport(): ReportWorkRequest {
    const before = this.#last
    this.#last = this.#sample()
    const elapsedMs = this.#last.atMs - before.atMs
    const perSecond = (count: number): number => (1_000 * count) / elapsedMs

    const topics = [...this.#counts]
      .sort(([, a], [, b]) => totalOf(b) - totalOf(a))
      .slice(0, REPORTED_TOPICS_MAX)
      .map(([topicId, counts]) => ({
        topicId,
        gatewayWrites: perSecond(counts.gatewayWrites),
        gatewayReads: perSecond(counts.gatewayReads),
        directWrites: perSecond(counts.directWrites),
        directReads: perSecond(counts.directReads),
      }))
    this.#counts.clear()
    const busyShare = Math.min(1, (this.#last.busyMs - before.busyMs) / elapsedMs)
    return { brokerId: this.#services.config.nodeId, busyShare, topics }
  }
}
