/**
 * Runs generated applications on Sluice, and compares what they see with their recorded outcomes on Kafka.
 *
 * Arguments: programs (`kafkajs-17`) or kinds (`kafkajs`, `librdkafka`, `java`, `service`). The default is all of them.
 *   --record         runs them on Kafka instead, and rewrites the recordings
 *   --missing        with --record, runs only the programs without a current recording
 *   --program FILE   runs another build of Sluice, given its bin/sluice.js
 *   --concurrency N  programs at once (24)
 *   --verbose        prints both outcomes of each program with a difference
 *   --trace          prints each step and each report of a member
 */
import { parseArgs } from 'node:util'
import { range } from '../../applications/program.ts'
import {
  type AnyOutcome,
  type AnyProgram,
  generateAny,
  judgeAny,
  type Kind,
  SEED_COUNTS,
} from '../../applications/programs.ts'
import { readRecording, writeRecording } from '../../applications/recordings.ts'
import { runAll, sluiceStarter, startKafka } from '../../applications/run-all.ts'

const KINDS = Object.keys(SEED_COUNTS)

function select(word: string): AnyProgram[] {
  const [, kind, seed] = new RegExp(`^(${KINDS.join('|')})(?:-(\\d+))?$`).exec(word) ?? []
  if (kind === undefined)
    throw new Error(`Expected one of ${KINDS.join(', ')}, or a program such as kafkajs-17, but got ${word}`)
  const seeds = seed === undefined ? range(SEED_COUNTS[kind]).map((index) => index + 1) : [Number(seed)]
  return seeds.map((one) => generateAny(kind as Kind, one))
}

function printOutcomes({ steps, ...settings }: AnyProgram, kafka: AnyOutcome, actual: AnyOutcome): void {
  console.log(JSON.stringify(settings))
  for (const [index, step] of steps.entries()) {
    const [recorded, seen] = [kafka, actual].map((outcome) => JSON.stringify(outcome[index]))
    const sides = recorded === seen ? [`both     ${seen}`] : [`recorded ${recorded}`, `this run ${seen}`]
    console.log([`  ${index} ${Object.values(step).join(' ')}`, ...sides].join('\n      '))
  }
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    record: { type: 'boolean' },
    missing: { type: 'boolean' },
    program: { type: 'string' },
    concurrency: { type: 'string', default: '24' },
    verbose: { type: 'boolean' },
    trace: { type: 'boolean' },
  },
})
const selected = (positionals.length > 0 ? positionals : KINDS).flatMap(select)
const recordings = new Map(selected.map((program) => [program, readRecording(program)]))
const { recorded = [], unrecorded = [] } = Object.groupBy(selected, (program) =>
  recordings.get(program) === null ? 'unrecorded' : 'recorded',
)
const programs = !values.record ? recorded : values.missing ? unrecorded : selected
let failedCount = 0

function record(program: AnyProgram, outcome: AnyOutcome): void {
  writeRecording(program, outcome)
  const { failure } = outcome.at(-1)
  if (failure) console.log(`${program.name} ends at step ${outcome.length - 1} on Kafka: ${failure}`)
}

function compare(program: AnyProgram, outcome: AnyOutcome): void {
  const differences = judgeAny(program, recordings.get(program), outcome)
  if (differences.length === 0) return
  failedCount++
  for (const { step, kind, detail } of differences)
    console.log(`${program.name}, step ${step} (${program.steps[step]?.do}): ${kind}: ${detail}`)
  if (values.verbose) printOutcomes(program, recordings.get(program), outcome)
}

const startSluice = sluiceStarter({ 'group.initial.rebalance.delay.ms': '3000' }, values.program)
await runAll(programs, values.record ? startKafka : startSluice, {
  concurrency: Number(values.concurrency),
  trace: values.trace ? (line) => console.log(performance.now().toFixed().padStart(6), line) : undefined,
  onOutcome: values.record ? record : compare,
})
if (values.record) process.exit()
console.log(`${failedCount} of ${programs.length} programs differ`)
if (unrecorded.length > 0)
  console.log(`${unrecorded.length} more did not run, for lack of a recording. Use --record --missing.`)
process.exit(failedCount + unrecorded.length === 0 ? 0 : 1)
