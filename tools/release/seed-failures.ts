/**
 * `node tools/release/seed-failures.ts RESULTS [--fresh]` judges the failed seeds of `npm run simulate -- --results RESULTS`, and
 * prints them as Markdown. Each needs an entry in `known-failures.json`. With `--fresh`, only a failure that no entry could excuse counts.
 */
import { readFileSync } from 'node:fs'
import type { FaultKind } from '../../src/simulation/nemesis/nemesis.ts'
import { NETWORK_FAULTS } from '../../src/simulation/nemesis/network-faults.ts'
import type { FailedSeed, SweepResults } from '../../test/simulation/sweep.ts'

export interface KnownFailure {
  readonly seed: number
  readonly cause: string
  /** The row of the promise in `docs/reference/guarantees.md`, from 2 to `UNPROMISED_ROW`. */
  readonly row: number
  /** The injected fault that takes the failure beyond the first row. */
  readonly fault: FaultKind
}

/** Kills, pauses, power cuts and broken links. */
const FIRST_ROW_FAULTS: ReadonlySet<string> = new Set<FaultKind>([
  'kill',
  'kill all',
  'power cut',
  'power cut of all',
  'freeze',
  'stalls',
  'clean stop',
  'long absence',
  'absent node',
  'lasting one-way cut',
  'lasting partial partition',
  'lasting isolation',
  ...NETWORK_FAULTS,
])
/** Flipped bits, and a disk that is shortened, emptied or older: the faults of rows 2 to 4. */
const LATER_ROW_FAULTS: ReadonlySet<string> = new Set<FaultKind>([
  'bit rot',
  'bit rot on all',
  'bit rot in a repair',
  'crash in a repair',
  'bit rot in files',
  'bit rot in metadata',
  'zeroed page',
  'shortened log',
  'removed partition',
  'removed metadata log',
  'dead disk',
  'older disk beside running nodes',
])
const UNPROMISED_ROW = 5

/** The invariants whose violation is a stall, an error or a repeat. Any other counts as a silent loss, also one that is added later. */
export const LOSSLESS_INVARIANTS: readonly string[] = [
  'liveness',
  'writable during a lasting fault',
  'retrying producers succeed',
  'kafkajs producers survive faults',
  'kafkajs consumers keep running',
  'kafkajs transactions go on',
  'group consumers survive faults',
  'rebalances complete',
  'no hanging transactions',
  'no false reports of corruption',
  'no duplicates',
  'no record is stored more often than its client sent it',
]

const faultsBeyondFirstRow = ({ faults }: FailedSeed): string[] =>
  faults.filter((one) => !FIRST_ROW_FAULTS.has(one))

function mayLoseRecords({ violations }: FailedSeed): boolean {
  return violations.some((text) => !LOSSLESS_INVARIANTS.some((name) => text.startsWith(`${name}: `)))
}

/** Returns why the failure stops a release, or null. */
export function objectionTo(failure: FailedSeed, entry: KnownFailure | undefined): string | null {
  const beyond = faultsBeyondFirstRow(failure)
  if (beyond.length === 0 || entry?.row === 1)
    return 'It is within the first row of the promise, and must be fixed.'
  if (entry === undefined) return 'It has no entry in tools/release/known-failures.json.'
  if (!entry.cause || ![2, 3, 4, UNPROMISED_ROW].includes(entry.row))
    return 'Its entry needs a cause, and a row from 2 to 5.'
  if (!beyond.includes(entry.fault)) return `Its entry must name one of these faults: ${beyond.join(', ')}.`

  const isPromised = entry.row !== UNPROMISED_ROW || LATER_ROW_FAULTS.has(entry.fault)
  if (isPromised && mayLoseRecords(failure))
    return 'It may lose records within the promise, and must be fixed.'
  return null
}

export function judge(
  { from, count, failures }: SweepResults,
  known: readonly KnownFailure[] | 'fresh',
): { readonly lines: string[]; readonly hasPassed: boolean } {
  const percent = ((100 * failures.length) / count).toFixed(2)
  const lines = [`${failures.length} of ${count} simulator seeds from ${from} failed (${percent} %).`, '']
  let hasPassed = true
  for (const failure of failures) {
    const entry = known === 'fresh' ? undefined : known.find(({ seed }) => seed === failure.seed)
    const needsNoEntry =
      known === 'fresh' && faultsBeyondFirstRow(failure).length > 0 && !mayLoseRecords(failure)
    const objection = needsNoEntry ? null : objectionTo(failure, entry)
    hasPassed &&= objection === null

    lines.push(`- Seed ${failure.seed}: ${failure.violations[0]?.split('\n')[0]}`)
    if (entry !== undefined)
      lines.push(`  Row ${entry.row}, after the fault "${entry.fault}". ${entry.cause}`)
    if (objection !== null) lines.push(`  **${objection}**`)
  }
  return { lines, hasPassed }
}

if (import.meta.main) {
  const read = (path: string | URL) => JSON.parse(readFileSync(path, 'utf8'))
  const known = process.argv.includes('--fresh')
    ? 'fresh'
    : read(new URL('known-failures.json', import.meta.url))
  const { lines, hasPassed } = judge(read(process.argv[2] as string), known)
  console.log(lines.join('\n'))
  process.exitCode = hasPassed ? 0 : 1
}
