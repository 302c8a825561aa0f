/**
 * Runs three simulated nodes through the states of their links, which `support/link-states.ts` defines.
 *
 *   npm run simulate:links [-- --skip N]                           every state, with every onset; first those that must serve
 *   npm run simulate:links -- --sample 50 [--seed N]               some of the states in which two nodes reach each other
 *   npm run simulate:links -- --onset restart '1>0:kafka' '2>0:kafka'    one state, with its transcript
 */
import { parseArgs } from 'node:util'
import { SeededRandom } from '../../src/runtime/seeded-random.ts'
import {
  DISTINCT_STATES,
  describeState,
  hasConnectedPair,
  ONSETS,
  stateOf,
  tryLinkState,
} from './support/link-states.ts'

const { values: options, positionals: names } = parseArgs({
  allowPositionals: true,
  options: {
    onset: { type: 'string' },
    sample: { type: 'string' },
    seed: { type: 'string', default: '1' },
    skip: { type: 'string', default: '0' },
  },
})
const onsets = ONSETS.filter((onset) => onset === (options.onset ?? onset))
if (onsets.length === 0) throw new Error(`--onset must be one of ${ONSETS.join(', ')}`)

function selectStates(): number[] {
  if (names.length > 0) return [stateOf(names)]
  const promised = DISTINCT_STATES.filter(hasConnectedPair)
  if (options.sample === undefined)
    return [...promised, ...DISTINCT_STATES.filter((state) => !hasConnectedPair(state))].slice(
      Number(options.skip),
    )
  const random = new SeededRandom(Number(options.seed))
  return Array.from({ length: Number(options.sample) }, () => random.pick(promised))
}

const printTranscript = (lines: readonly string[]) => names.length > 0 && console.log(lines.join('\n'))
const states = selectStates()
let failedCount = 0
for (const state of states)
  for (const onset of onsets) {
    const run = { seed: Number(options.seed), onEnd: printTranscript }
    const problems = await tryLinkState(state, onset, run).catch((error) => [String(error)])
    if (problems.length > 0) failedCount++
    console.log(`${onset}, ${describeState(state)}: ${problems.join('; ') || 'OK'}`)
  }
console.log(`${failedCount} of ${states.length * onsets.length} runs failed`)
process.exitCode = failedCount === 0 ? 0 : 1
