/** Starts the background check. The log directories share its rate, but a disk that hangs delays only its own pass. */
import { stackOf } from '../../common/errors.ts'
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import { Pacer, pause } from '../../runtime/scheduling/waiting.ts'
import type { LogDirectory } from '../../storage/directories/log-directory.ts'
import type { Settings } from '../config/settings.ts'
import { DirectoryScrubber, type ScrubberEnvironment } from './directory-scrubber.ts'
import type { LeaderComparison } from './leader-comparison.ts'
import { scrubLimits } from './limits.ts'

export function startBackgroundCheck(
  directories: readonly LogDirectory[],
  world: ScrubberEnvironment['world'],
  settings: Pick<Settings, 'number'>,
  metrics: MetricsRegistry,
  comparison: Pick<LeaderComparison, 'compare' | 'recheck'>,
): { close(): void } {
  const stop = new AbortController()
  const env: ScrubberEnvironment = {
    world,
    intervalMs() {
      const intervalMs = settings.number('log.verification.interval.ms')
      return intervalMs > 0 ? intervalMs : Number.POSITIVE_INFINITY
    },
    pacer: new Pacer(world.clock, () => settings.number('log.verification.bytes.per.second')),
    comparison,
    signal: stop.signal,
    checkedBytes: metrics.counter(
      'sluice_log_verification_bytes_total',
      'Bytes of the segments that the background check has read.',
    ),
    skippedSegments: metrics.counter(
      'sluice_log_verification_skipped_segments_total',
      'Segments that the background check left for its next pass.',
    ),
  }

  for (const [index, directory] of directories.entries()) {
    const scrubber = new DirectoryScrubber(directory, env)
    const labels = { index: String(index) }
    metrics.gauge(
      'sluice_log_verification_progress_ratio',
      'Share of the current pass of the background check that is done, by position in log.dirs. 1 between passes.',
      () => scrubber.progress,
      labels,
    )
    metrics.gauge(
      'sluice_log_verification_age_seconds',
      'Time since the background check last completed a pass, by position in log.dirs.',
      () => scrubber.ageMs / 1_000,
      labels,
    )
    scrubber.run().catch((error: unknown) =>
      world.log.error(`The background check of ${directory.path} failed with an internal error`, {
        error: stackOf(error),
      }),
    )
  }
  void recheckDifferences(comparison, env)
  return { close: () => stop.abort() }
}

async function recheckDifferences(
  comparison: Pick<LeaderComparison, 'recheck'>,
  { world, pacer, signal, intervalMs }: ScrubberEnvironment,
): Promise<void> {
  const pace = async (sizeBytes: number): Promise<boolean> => {
    await pacer.wait(sizeBytes, signal)
    return !signal.aborted
  }
  while (!signal.aborted) {
    await comparison.recheck(pace)
    await pause(world.clock, Math.min(intervalMs(), scrubLimits.recheckIntervalMs), signal)
  }
}
