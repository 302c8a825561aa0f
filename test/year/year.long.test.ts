/** `YEAR_SEEDS=2,3` selects other seeds. */
import { expect, it } from 'vitest'
import { metadataLogConfig } from '../../src/broker/node/broker-storage.ts'
import { uploadLimits } from '../../src/coordination/backup/upload-plan.ts'
import { limits } from '../../src/runtime/limits.ts'
import { consoleLimits } from '../../src/services/console/limits.ts'
import { lowerLimits } from '../services/limits.ts'
import { IS_FULL } from '../support/counts.ts'
import { runYear } from './year.ts'

const SEEDS = (process.env.YEAR_SEEDS ?? (IS_FULL ? '1,2,3,4,5' : '1')).split(',').map(Number)
const TIMEOUT_MS = 1_800_000

/** Counts whose bound cannot be lowered enough for this little work to reach it. */
const BELOW_THEIR_BOUND = [
  // The mirror's offset map grows to `offset.map.retention.bytes`, and its cache to 256 pages.
  /^bytes in copy:.*-map-N\//,
  /^entries .* owner: /,
  // Tiered manifests stay cached up to a share of `remote.log.cache.bytes`.
  /^entries .*\.manifest', \{ sizeBytes/,
  // Arrival marks merge up to a sixteenth of their age. In a log that never deletes its start, they grow with the logarithm of time.
  /^bytes in .*\/__(consumer_offsets|transaction_state)-N\/arrival-time-checkpoint/,
]

it.each(SEEDS)(
  'runs for a year, and every count levels off (seed %i)',
  { timeout: TIMEOUT_MS },
  async (seed) => {
    // This little work would not reach these bounds in a year.
    lowerLimits(limits, {
      leaderEpochsKeptMax: 20,
      coordinatorsKeptMax: 7,
      fetchSessionsMax: 20,
      historyEventsMax: 30,
      historyEventsPerSubjectMax: 4,
      historyLinesMax: 20,
    })
    lowerLimits(uploadLimits, { runExtentsMax: 8, compactionSlackBytes: 0 })
    lowerLimits(consoleLimits, { samplesMax: 5 })
    // This delay does not follow the calendar. Its default of a minute is longer than a quarter without its skips.
    lowerLimits(metadataLogConfig, { fileDeleteDelayMs: 1_000 })

    const growing = await runYear(seed)
    expect(growing.filter((count) => !BELOW_THEIR_BOUND.some((pattern) => pattern.test(count)))).toEqual([])
  },
)
