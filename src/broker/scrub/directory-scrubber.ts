/** Checks the segments of one log directory, pass after pass. A log that finds a corrupt range starts the repair itself. */
import type { Counter } from '../../runtime/metrics/metrics.ts'
import { type Pacer, pause } from '../../runtime/scheduling/waiting.ts'
import type { World } from '../../runtime/world.ts'
import type { LogDirectory } from '../../storage/directories/log-directory.ts'
import { METADATA_LOG_NAME } from '../../storage/directories/partition-dir-names.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { LeaderComparison } from './leader-comparison.ts'
import { scrubLimits } from './limits.ts'
import { type Cursor, readProgress, writeProgress } from './progress-file.ts'

export interface ScrubberEnvironment {
  readonly world: Pick<World, 'clock' | 'disk' | 'log'>
  /** The time between the starts of two passes. Infinite while the check is off. */
  readonly intervalMs: () => number
  readonly pacer: Pacer
  readonly comparison: Pick<LeaderComparison, 'compare'>
  readonly signal: AbortSignal
  readonly checkedBytes: Counter
  readonly skippedSegments: Counter
}

const FIRST: Cursor = { name: '', offset: 0 }

export class DirectoryScrubber {
  readonly #directory: LogDirectory
  readonly #env: ScrubberEnvironment
  /** Null between passes. */
  #cursor: Cursor | null
  /** These times are monotonic. */
  #startedMs: number
  #completedMs: number
  #savedMs = Number.NEGATIVE_INFINITY
  #doneBytes = 0
  #totalBytes = 0

  constructor(directory: LogDirectory, env: ScrubberEnvironment) {
    this.#directory = directory
    this.#env = env
    const { clock, disk } = env.world
    const saved = readProgress(disk, directory.path)
    const downtimeMs = saved === null ? 0 : clock.wallMs() - saved.savedWallMs
    const savedMs = clock.monotonicMs() - Math.max(0, downtimeMs)
    this.#startedMs = savedMs - (saved?.sinceStartMs ?? 0)
    this.#completedMs = savedMs - (saved?.sinceCompletionMs ?? 0)
    // After the clock has gone back, the last pass may be of any age.
    this.#cursor = saved?.cursor ?? (saved === null || downtimeMs < 0 ? FIRST : null)
  }

  /** The share of the current pass that is done, or 1 between passes. */
  get progress(): number {
    return this.#cursor === null ? 1 : Math.min(1, this.#doneBytes / Math.max(1, this.#totalBytes))
  }

  /** The time since the last complete pass. Before the first, the time for which it has been due. */
  get ageMs(): number {
    return this.#env.world.clock.monotonicMs() - this.#completedMs
  }

  get #isActive(): boolean {
    const { signal, intervalMs } = this.#env
    return !signal.aborted && !this.#directory.isOffline && Number.isFinite(intervalMs())
  }

  /** Resolves when the signal has aborted. */
  async run(): Promise<void> {
    const { world, signal, intervalMs } = this.#env
    const { clock } = world
    const launchedMs = clock.monotonicMs()
    while (!signal.aborted) {
      await pause(clock, Math.min(intervalMs(), scrubLimits.pollMs), signal)
      const nowMs = clock.monotonicMs()
      if (!this.#isActive || nowMs - launchedMs < Math.min(intervalMs(), scrubLimits.startDelayMs)) continue

      if (this.#cursor === null && nowMs - this.#startedMs >= intervalMs()) this.#cursor = FIRST
      if (this.#cursor === FIRST) this.#startedMs = nowMs
      if (this.#cursor === null) await this.#saveAfter(scrubLimits.idleSaveIntervalMs)
      else await this.#continuePass(this.#cursor)
    }
  }

  async #continuePass(from: Cursor): Promise<void> {
    const { logs } = this.#directory
    const names = [...logs.keys()].filter((name) => name !== METADATA_LOG_NAME).sort()
    const remaining = names.filter((name) => name >= from.name)
    const sizeOf = (some: string[]): number =>
      some.reduce((sum, name) => sum + (logs.get(name)?.sizeBytes ?? 0), 0)
    this.#totalBytes = sizeOf(names)
    this.#doneBytes = this.#totalBytes - sizeOf(remaining)

    for (const name of remaining) {
      await this.#checkLog(name, name === from.name ? from.offset : 0)
      if (!this.#isActive) return
    }

    this.#cursor = null
    this.#completedMs = this.#env.world.clock.monotonicMs()
    await this.#saveAfter(0)
  }

  async #checkLog(name: string, fromOffset: number): Promise<void> {
    const { logs } = this.#directory
    // Producers may be faster than the check, so later records wait for the next pass.
    const endOffset = logs.get(name)?.logEndOffset ?? 0
    let offset = fromOffset
    let attempts = 0
    while (offset <= endOffset) {
      // A repair may have replaced the log.
      const log = logs.get(name)
      if (log === undefined || log.sizeBytes === 0) return
      this.#cursor = { name, offset }
      await this.#saveAfter(scrubLimits.saveIntervalMs)
      const checked = await log.integrity.checkSegment(offset, (sizeBytes) => this.#pace(sizeBytes))
      const sizeBytes = checked?.sizeBytes ?? 0
      this.#doneBytes += sizeBytes
      this.#env.checkedBytes.add(sizeBytes)
      const mayContinue = await this.#pace(Math.max(0, scrubLimits.segmentCostBytesMin - sizeBytes))
      if (mayContinue && checked !== null) {
        const range = { fromOffset: offset, toOffset: checked.isLast ? endOffset : checked.nextOffset }
        await this.#env.comparison.compare(log.topic, log.partition, range, (bytes) => this.#pace(bytes))
      }
      if (!mayContinue || checked?.isLast) return
      if (checked === null && ++attempts < scrubLimits.attemptsMax) continue

      const nextOffset = checked?.nextOffset ?? this.#skipSegment(log, offset)
      if (nextOffset <= offset || (checked === null && nextOffset >= endOffset)) return
      offset = nextOffset
      attempts = 0
    }
  }

  /** One segment must not keep the others from being checked. Returns the offset after it. */
  #skipSegment(log: PartitionLog, offset: number): number {
    const { topic, partition } = log
    const { baseOffset, nextOffset } = log.segmentAt(offset)
    this.#env.skippedSegments.add()
    this.#env.world.log.warn(
      `The background check skipped segment ${baseOffset} of ${topic}-${partition}: it kept changing, or could not be read`,
      { topic, partition },
    )
    return nextOffset
  }

  /** Resolves with whether to continue. */
  async #pace(sizeBytes: number): Promise<boolean> {
    const { pacer, signal, world } = this.#env
    await pacer.wait(sizeBytes, signal)
    // Opening a file on a hanging disk would block the event loop.
    while (this.#isActive && this.#directory.environment.volume.isSlow)
      await pause(world.clock, scrubLimits.slowDiskPauseMs, signal)
    return this.#isActive
  }

  async #saveAfter(intervalMs: number): Promise<void> {
    const { clock, disk } = this.#env.world
    const { path, environment } = this.#directory
    const nowMs = clock.monotonicMs()
    if (nowMs - this.#savedMs < intervalMs || environment.volume.isSlow) return
    this.#savedMs = nowMs
    const progress = {
      savedWallMs: clock.wallMs(),
      sinceStartMs: nowMs - this.#startedMs,
      sinceCompletionMs: nowMs - this.#completedMs,
      cursor: this.#cursor,
    }
    await writeProgress(disk, path, progress, !environment.volume.isFull)
  }
}
