/** Finds what is wrong with this node, for its log, its metrics and its report to the controller. */
import type { Corruption } from '../../common/reports/corruption.ts'
import type { PartitionWait } from '../../common/reports/leader-wait.ts'
import type { BrokerReport } from '../../coordination/health/broker-report.ts'
import { corruptionImpairment } from '../../coordination/health/corrupt-replicas.ts'
import type { ImpairedPartition, Impairment, ImpairmentCause } from '../../coordination/health/impairments.ts'
import {
  differenceImpairment,
  keptRecordsImpairment,
  leaderWaitImpairment,
} from '../../coordination/health/partition-impairments.ts'
import type { Log } from '../../runtime/log.ts'
import type { LogDirectory } from '../../storage/directories/log-directory.ts'
import type { LogManager } from '../../storage/directories/log-manager.ts'
import { METADATA_TOPIC } from '../../storage/directories/partition-dir-names.ts'
import type { Volumes } from '../../storage/volumes/volumes.ts'

export interface SelfCheckSources {
  readonly logs: Pick<LogManager, 'directories' | 'allDirectories' | 'log' | 'strays'>
  readonly volumes: Volumes
  readonly links: () => Pick<BrokerReport, 'unreachableBrokers' | 'quorumCallers'>
  readonly clockProblem: () => string | null
  readonly corruptions: () => readonly Corruption[]
  readonly differingPartitions: () => readonly ImpairedPartition[]
  readonly leaderWaits: () => readonly PartitionWait[]
  readonly log: Log
}

type DiskCause = 'disk-failed' | 'disk-stalled' | 'disk-full'

const DISK_STATES: Readonly<Record<DiskCause, string>> = {
  'disk-failed': 'has failed',
  'disk-stalled': 'is on a stalled disk',
  'disk-full': 'is full',
}

/** What the log adds when a problem begins. The other causes are logged where they are detected. */
const CONSEQUENCES: Partial<Record<ImpairmentCause, string>> = {
  'disk-stalled':
    'An operation has been pending for longer than disk.stall.timeout.ms. Other brokers take over if their disks are faster.',
  'disk-full':
    'Producers are refused, and other brokers take over if they have space. Delete topics or records, lower their retention, or grow the disk.',
}

export class SelfCheck {
  readonly #sources: SelfCheckSources
  #problems: readonly Impairment[] = []

  constructor(sources: SelfCheckSources) {
    this.#sources = sources
  }

  /** As of the last `refresh`. */
  get problems(): readonly Impairment[] {
    return this.#problems
  }

  get report(): BrokerReport {
    const { volumes, links } = this.#sources
    return {
      problems: this.#problems,
      diskStalledMs: Math.max(...volumes.all.map(({ stalls }) => stalls.stalledMs)),
      diskDelayMs: Math.max(...volumes.all.map(({ stalls }) => stalls.recentDelayMs)),
      ...links(),
    }
  }

  /** The length of the stall of the disk that holds the metadata log, or 0 if it is not stalled. */
  get metadataStallMs(): number {
    const { logs, volumes } = this.#sources
    const volume = volumes.of(logs.log(METADATA_TOPIC, 0)?.directoryPath ?? '')
    return volume?.isStalled === true ? volume.stalls.stalledMs : 0
  }

  /** Returns whether the problems have changed. */
  refresh(): boolean {
    const { logs, volumes, corruptions, differingPartitions, leaderWaits, log } = this.#sources
    const before = this.#problems
    this.#problems = [
      ...this.#diskProblem('disk-failed', ({ isOffline }) => isOffline),
      ...this.#diskProblem('disk-stalled', ({ path }) => volumes.of(path)?.isStalled === true),
      ...this.#diskProblem('disk-full', ({ path }) => volumes.of(path)?.isFull === true),
      ...this.#clockProblem(),
      ...corruptionImpairment(corruptions()),
      ...differenceImpairment(differingPartitions()),
      ...leaderWaitImpairment(leaderWaits()),
      ...keptRecordsImpairment(logs.strays.keptRecords()),
    ]

    const begun = this.#problems.filter((one) => !before.some(({ message }) => message === one.message))
    const ended = before.filter((one) => !this.#problems.some(({ cause }) => cause === one.cause))
    for (const { cause, message } of begun)
      if (cause in CONSEQUENCES)
        log.warn(`This node is impaired: ${message}. ${CONSEQUENCES[cause]}`, { cause })
    for (const { cause } of ended)
      if (cause in CONSEQUENCES) log.info(`This node has recovered from ${cause}`, { cause })
    return begun.length + ended.length > 0
  }

  #clockProblem(): Impairment[] {
    const message = this.#sources.clockProblem()
    return message === null ? [] : [{ cause: 'clock-skewed', message, directoryIds: null }]
  }

  #diskProblem(cause: DiskCause, isAffected: (directory: LogDirectory) => boolean): Impairment[] {
    const { directories, allDirectories } = this.#sources.logs
    const affected = allDirectories.filter(isAffected)
    if (affected.length === 0) return []
    return [
      {
        cause,
        message: affected.map(({ path }) => `log directory ${path} ${DISK_STATES[cause]}`).join(', and '),
        directoryIds: directories.every(isAffected)
          ? null
          : affected.flatMap(({ properties }) => properties?.directoryId ?? []),
      },
    ]
  }
}
