import { describe, expect, it } from 'vitest'
import { generate } from './generate.ts'
import { judge } from './judge.ts'
import type { Observation, Program, Step } from './program.ts'

const START: Step = { do: 'start', from: 'latest' }
const WRITE: Step = { do: 'write' }
const STOP: Step = { do: 'stop' }
const got = (records: string): Observation => ({ records: [records] })

/** Each row is a step, what the application saw on Kafka, and what it saw on Sluice if that differs. */
type Row = [Step, Observation?, Observation?]

function kindsOf(rows: Row[], nodes: Program['nodes'] = 1): string[] {
  const steps = rows.map(([step]) => step)
  const program: Program = { ...generate('kafkajs', 1), groupId: 'fixed', partitions: 1, nodes, steps }
  const kafka = rows.map(([, seen]) => ({ ends: [9], ...seen }))
  const sluice = rows.map(([, seen, other = seen]) => ({ ends: [9], ...other }))
  return judge(program, kafka, sluice).map(({ kind }) => kind)
}

const FIRST_RUN: Row[] = [[WRITE], [START], [WRITE, got('c00 c01 c02')]]
const COMMITTED_RUN: Row[] = [[WRITE], [START], [WRITE, { ...got('c00 c01 c02'), committed: [6] }]]
const CRASH: Step = { do: 'crash' }

describe('the judge of applications', () => {
  it.each<[string, Row[]]>([
    [
      'records that Kafka skips in a deploy',
      [...FIRST_RUN, [STOP], [WRITE], [START, {}, got('e00 e01 e02')]],
    ],
    ['their commit', [...FIRST_RUN, [STOP], [WRITE], [START, {}, { ...got('e00 e01 e02'), committed: [9] }]]],
    ['repeats after a crash without a commit', [...FIRST_RUN, [CRASH], [START, {}, got('c00 c01 c02')]]],
    ['a program that fails only on Kafka', [[START, { failure: 'stuck: records' }, {}]]],
  ])('allows %s', (_name, rows) => {
    expect(kindsOf(rows)).toEqual([])
  })

  it.each<[string, Row[]]>([
    ['missing', [[WRITE], [{ do: 'start', from: 'earliest' }, got('a00 a01 a02'), got('a01 a02')]]],
    ['unwanted', [[WRITE], [START, {}, got('a02')]]],
    ['unwanted', [...FIRST_RUN, [STOP], [WRITE], [{ ...START, seek: 'end' }, {}, got('e00')]]],
    ['repeated', [...FIRST_RUN, [STOP], [START, {}, got('c02')]]],
    ['repeated', [...FIRST_RUN, [{ do: 'restart', signal: 'SIGTERM' }, {}, got('c02')]]],
    ['repeated', [...COMMITTED_RUN, [CRASH, { committed: [6] }], [START, {}, got('c02')]]],
    ['skipped as on Kafka', [...FIRST_RUN, [STOP], [WRITE], [START]]],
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

  it('requires the REBALANCING event only without a gateway', () => {
    const rows: Row[] = [[START], [START, { events: ['REBALANCING'] }, {}]]
    expect({ one: kindsOf(rows, 1), three: kindsOf(rows, 3) }).toEqual({ one: ['missing event'], three: [] })
  })
})
