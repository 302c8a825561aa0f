/** Reports this broker's disk usage, and the size and write rate of the partitions that it leads, to the controller. */
import { type ReportLoadRequest, reportLoad } from '../../../protocol/extensions/report-load.ts'
import type { Clock, Timer } from '../../../runtime/clock.ts'
import type { LogManager } from '../../../storage/directories/log-manager.ts'
import type { Settings } from '../../config/settings.ts'
import type { Partition } from '../../partitions/partition.ts'
import type { PartitionRegistry } from '../../partitions/partition-registry.ts'
import type { ControllerCommand } from '../commands/command.ts'
import type { Controller } from '../controller.ts'

const LOAD_REPORT_TIMEOUT_MS = 5_000
/** The period over which a partition's write rate is averaged. */
const LOAD_AVERAGE_MS = 600_000

export const reportLoadCommand: ControllerCommand<
  typeof reportLoad.request.fields,
  typeof reportLoad.response.fields
> = {
  api: reportLoad,
  timeoutMs: () => LOAD_REPORT_TIMEOUT_MS,
  async execute(report, { balancer }) {
    balancer.onReport(report)
    return { errorCode: 0 }
  },
  errorResponse: (_report, errorCode) => ({ errorCode }),
}

export interface ReporterServices {
  readonly nodeId: number
  readonly clock: Clock
  readonly settings: Pick<Settings, 'number'>
  readonly controller: Pick<Controller, 'call'>
  readonly partitions: Pick<PartitionRegistry, 'all'>
  readonly logs: Pick<LogManager, 'describe'>
}

interface Sample {
  readonly atMs: number
  readonly endOffset: number
  readonly bytesInPerSecond: number
}

export class LoadReporter {
  readonly #services: ReporterServices
  /** Also of followed partitions, so that the rate is known when the leader changes. */
  readonly #samples = new WeakMap<Partition, Sample>()
  #timer: Timer | null = null
  #isClosed = false

  constructor(services: ReporterServices) {
    this.#services = services
  }

  /** Also restarts the interval. */
  reportSoon(delayMs = 0): void {
    this.#timer?.cancel()
    if (!this.#isClosed) this.#timer = this.#services.clock.schedule(delayMs, () => this.#report())
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  /** A failed report is not repeated, because the next one replaces it. */
  #report(): void {
    const { controller, settings } = this.#services
    this.reportSoon(settings.number('balancer.interval.ms'))
    void controller.call(reportLoadCommand, 0, this.#measure())
  }

  #measure(): ReportLoadRequest {
    const { nodeId, partitions, logs } = this.#services
    const disks = logs.describe().filter(({ totalBytes }) => totalBytes > 0)
    const loads = [...partitions.all()].map((partition) => ({
      partition,
      bytesInPerSecond: this.#rateOf(partition),
    }))
    const led = Map.groupBy(
      loads.filter(({ partition }) => partition.isLeader),
      ({ partition }) => partition.topicId,
    )
    return {
      brokerId: nodeId,
      capacityBytes: BigInt(disks.reduce((sum, disk) => sum + disk.totalBytes, 0)),
      usedBytes: BigInt(disks.reduce((sum, disk) => sum + disk.totalBytes - disk.usableBytes, 0)),
      topics: [...led].map(([topicId, ofTopic]) => ({
        topicId,
        partitions: ofTopic.map(({ partition: { index, log }, bytesInPerSecond }) => ({
          partition: index,
          sizeBytes: BigInt(log.sizeBytes),
          bytesInPerSecond,
        })),
      })),
    }
  }

  /** A moving average. It is derived from the offsets and the mean record size, so appends count nothing. */
  #rateOf(partition: Partition): number {
    const { sizeBytes, logStartOffset, logEndOffset: endOffset } = partition.log
    const atMs = this.#services.clock.monotonicMs()
    const before = this.#samples.get(partition)
    let bytesInPerSecond = before?.bytesInPerSecond ?? 0
    // A replica that is catching up appends faster than producers write.
    if (!partition.assigned.isr.includes(this.#services.nodeId)) {
      this.#samples.delete(partition)
      return 0
    }
    if (before !== undefined && atMs > before.atMs) {
      const addedBytes =
        (Math.max(0, endOffset - before.endOffset) * sizeBytes) / Math.max(1, endOffset - logStartOffset)
      const elapsedMs = atMs - before.atMs
      const weight = bytesInPerSecond === 0 ? 1 : Math.min(1, elapsedMs / LOAD_AVERAGE_MS)
      bytesInPerSecond += weight * ((addedBytes / elapsedMs) * 1_000 - bytesInPerSecond)
    }
    this.#samples.set(partition, { atMs, endOffset, bytesInPerSecond })
    return bytesInPerSecond
  }
}
