import { describe, expect, it } from 'vitest'
import { generate } from './generate.ts'
import { judge } from './judge.ts'
import { type Observation, type Program, range, type Step } from './program.ts'
import { generateAny, type Kind, SEED_COUNTS } from './programs.ts'
import { readRecording } from './recordings.ts'
import { judgeService } from './services/judge.ts'
import { Arrivals, Ledger } from './services/ledger.ts'
import { generateService } from './services/service.ts'

const START: Step = { do: 'start', from: 'latest' }
const WRITE: Step = { do: 'write' }
const STOP: Step = { do: 'stop' }
const got = (records: string): Observation => ({ records: [records] })

/** Each row is a step, what the application saw on Kafka, and what it saw on Sluice if that differs. */
type Row = [Step, Observation?, Observation?]

function kindsOf(rows: Row[], nodes: Program['nodes'] = 1): string[] {
  const steps = rows.map(([step]) => step)
  const base = generate('kafkajs', 1)
  const application = { ...base.application, commit: 'auto' } as const
  const program: Program = { ...base, application, groupId: 'fixed', partitions: 1, nodes, steps }
  const kafka = rows.map(([, seen]) => ({ ends: [9], ...seen }))
  const sluice = rows.map(([, seen, other = seen]) => ({ ends: [9], ...other }))
  return judge(program, kafka, sluice).map(({ kind }) => kind)
}

const FIRST_RUN: Row[] = [[WRITE], [START], [WRITE, got('c00 c01 c02')]]
const COMMITTED_RUN: Row[] = [[WRITE], [START], [WRITE, { ...got('c00 c01 c02'), committed: [6] }]]
const LAGGING: Observation = { committed: [6] }
const UNCOMMITTED_RUN: Row[] = [
  [WRITE],
  [START],
  [WRITE, { ...got('c00 c01 c02'), committed: [6], ends: [6] }],
  [WRITE, { ...got('d00 d01 d02'), ...LAGGING }],
]
const CRASH: Step = { do: 'crash' }
const RESTART: Step = { do: 'restart', signal: 'SIGTERM' }

describe('the judge of applications', () => {
  it.each<[string, Row[]]>([
    [
      'records that Kafka skips in a deploy',
      [...FIRST_RUN, [STOP], [WRITE], [START, {}, got('e00 e01 e02')]],
    ],
    ['their commit', [...FIRST_RUN, [STOP], [WRITE], [START, {}, { ...got('e00 e01 e02'), committed: [9] }]]],
    ["Kafka's skip for a group that has read on without a commit", [...FIRST_RUN, [STOP], [WRITE], [START]]],
    [
      'one repeat of an uncommitted record in the restart of one node',
      [...UNCOMMITTED_RUN, [RESTART, LAGGING, { ...LAGGING, ...got('d00') }]],
    ],
    ['a program that fails only on Kafka', [[START, { failure: 'stuck: records' }, {}]]],
  ])('allows %s', (_name, rows) => {
    expect(kindsOf(rows)).toEqual([])
  })

  it.each<[string, Row[]]>([
    ['missing', [[WRITE], [{ do: 'start', from: 'earliest' }, got('a00 a01 a02'), got('a01 a02')]]],
    ['unwanted', [[WRITE], [START, {}, got('a02')]]],
    ['repeated', [...FIRST_RUN, [STOP], [START, {}, got('c02')]]],
    ['repeated', [...FIRST_RUN, [RESTART, {}, got('c02')]]],
    ['repeated', [...UNCOMMITTED_RUN, [RESTART, LAGGING, { ...LAGGING, ...got('c02') }]]],
    [
      'repeated',
      [...UNCOMMITTED_RUN, [RESTART, { ...LAGGING, ...got('d00') }, { ...LAGGING, ...got('d00 d00') }]],
    ],
    ['repeated', [...FIRST_RUN, [CRASH], [START, {}, got('c00 c01 c02')]]],
    ['repeated', [...COMMITTED_RUN, [CRASH, { committed: [6] }], [START, {}, got('c02')]]],
    ['skipped as on Kafka', [[START], [STOP], [WRITE], [START]]],
    ['skipped as on Kafka', [...COMMITTED_RUN, [{ do: 'grow', partitions: 2 }, LAGGING]]],
    ['order', [[START], [WRITE, got('b00 b01 b02'), got('b01 b00 b02')]]],
    ['commit', [[START, {}, { committed: [9] }]]],
    ['lag', [[START, { committed: [-2] }, { committed: [3] }]]],
    ['end not reached', [[START, { reached: 'h' }, { reached: 'p' }]]],
    ['watermarks', [[START, { watermarks: '0:0:9' }, { watermarks: '0:0:0' }]]],
    ['extra event', [[START, {}, { events: ['CRASH'] }]]],
    ['end', [[START, {}, { failure: 'frozen' }]]],
    ['end', [[{ do: 'start', from: 'none' }, { failure: 'crashed: NoOffsetForPartitionException' }, {}]]],
  ])('reports "%s"', (kind, rows) => {
    expect(kindsOf(rows)).toEqual([kind])
  })

  it('lets kafkajs ignore a seek to its default offset only behind a gateway', () => {
    const rows: Row[] = [...FIRST_RUN, [STOP], [WRITE], [{ ...START, seek: 'end' }, {}, got('e00')]]
    expect({ one: kindsOf(rows, 1), three: kindsOf(rows, 3) }).toEqual({ one: ['unwanted'], three: [] })
  })

  it('requires the REBALANCING event only without a gateway', () => {
    const rows: Row[] = [[START], [START, { events: ['REBALANCING'] }, {}]]
    expect({ one: kindsOf(rows, 1), three: kindsOf(rows, 3) }).toEqual({ one: ['missing event'], three: [] })
  })
})

describe('the judge of services', () => {
  it('counts repeats, and records that arrive after a later one of their key', () => {
    const ledger = new Ledger()
    const stored = new Arrivals(ledger, 'stored')
    for (const value of ['a:1', 'b:2', 'a:2', 'b:1', 'a:1', 'a:10']) stored.add(value)
    expect(ledger.takeCounts()).toEqual({ 'stored twice': 1, 'stored out of order': 1 })
  })

  it.each([
    [{ 'handled twice': 2 }, { 'handled twice': 1 }, []],
    [{ 'handled twice': 2 }, { 'handled twice': 3 }, ['handled twice']],
    [{}, { 'stored out of order': 1, crashes: 1 }, ['stored out of order', 'crashes']],
    [{ missing: 2 }, { missing: 2 }, ['missing']],
    [{}, { failure: 'stuck' }, ['end']],
  ])('with %j on Kafka and %j on Sluice, reports %j', (kafka, sluice, kinds) => {
    expect(judgeService(generateService(2), [kafka], [sluice]).map(({ kind }) => kind)).toEqual(kinds)
  })
})

it('has a recording of each program, which no stuck or frozen client has cut short', () => {
  const programs = Object.entries(SEED_COUNTS).flatMap(([kind, count]) =>
    range(count).map((index) => generateAny(kind as Kind, index + 1)),
  )
  const isUnusable = (outcome) => outcome === null || /^(stuck|frozen|operator)/.test(outcome.at(-1).failure)
  expect(programs.filter((program) => isUnusable(readRecording(program))).map(({ name }) => name)).toEqual([])
})
