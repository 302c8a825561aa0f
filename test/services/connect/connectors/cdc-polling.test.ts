/** What lies between a capture's reader and its polls. */
import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, it, vi } from 'vitest'
import { RetriableError, schemas } from '../../../../src/services/connect/api/index.ts'
import { tableOfEvent } from '../../../../src/services/connect/connectors/cdc/common/events.ts'
import { KeyWatch } from '../../../../src/services/connect/connectors/cdc/common/key-watch.ts'
import { Ledger } from '../../../../src/services/connect/connectors/cdc/common/ledger.ts'
import { PollGate } from '../../../../src/services/connect/connectors/cdc/common/poll-gate.ts'
import { ChangeQueue } from '../../../../src/services/connect/connectors/cdc/common/queue.ts'
import { recordingLog, TestClock } from '../test-clock.ts'

const source = { db: 'd', table: 't' }
const EVENT = { after: null, op: 'd', source }
const outcomeOf = (promise) => Promise.race([promise, turn('pending')])

it('names a table only for an envelope', () => {
  const others = [null, 'text', { source, op: 'c' }, { source, after: null }, { ...EVENT, source: 'web' }]
  expect(others.map(tableOfEvent)).toEqual(others.map(() => null))
  expect([EVENT, { ...EVENT, source: { ...source, schema: 's' } }].map(tableOfEvent)).toEqual(['d.t', 's.t'])
})

it('queues each offset once, and empties before it reports its end', async () => {
  const queue = new ChangeQueue(2)
  const first = queue.take()
  expect(await outcomeOf(first)).toBe('pending')
  queue.push(['a'], { n: 1 }, 4 * 1024 * 1024)
  queue.push([], null)
  expect([queue.isFull, await first, queue.isFull]).toEqual([
    true,
    { records: ['a'], offset: { n: 1 } },
    false,
  ])

  queue.push(['b', 'c'], null)
  const room = queue.room().catch(String)
  expect(await outcomeOf(room)).toBe('pending')
  queue.close()
  expect([await outcomeOf(room), await queue.take(), await queue.take()]).toEqual([
    'Error: The task has stopped',
    { records: ['b', 'c'], offset: null },
    null,
  ])
})

it('acts between polls only when all earlier records are written, and survives a failed action', async () => {
  const endPoll = vi.fn()
  const gate = new PollGate(endPoll)
  const { signal } = new AbortController()
  const held = gate.hold(signal, async () => ['delete'])
  const failed = gate.hold(signal, () => Promise.reject('why')).catch(String)
  expect([await gate.pass(), endPoll.mock.calls.length]).toEqual([null, 2])
  gate.onPolled()
  gate.onPolled()
  gate.onQueueEmptied()
  const passing = gate.pass()
  for (const expected of ['pending', ['delete']]) {
    gate.onAcknowledged()
    expect(await outcomeOf(passing)).toEqual(expected)
  }
  expect([await held, await gate.pass(), await failed]).toEqual([undefined, [], 'why'])
})

describe('the watch over keys', () => {
  function start() {
    const client = { admin: { listOffsets: () => Promise.reject(new Error('denied')) } }
    const context = { client, clock: new TestClock(), log: recordingLog(), setWarning() {} }
    const ledger = new Ledger(context, null)
    const serialize = vi.fn(() => '1')
    const watch = new KeyWatch(
      context,
      { transform: (record) => record, converters: { key: { serialize } } },
      ledger,
    )
    return {
      ledger,
      serialize,
      log: context.log,
      check: (keySchema, key = 1, value = EVENT) => watch.check([{ topic: 't', keySchema, key, value }]),
    }
  }

  it('checks a schema once, at its first event that will be written', async () => {
    const { serialize, check, log } = start()
    const schema = schemas.int32()
    await Promise.all([check(null), check(schema, null), check(schema, 1, null)])
    serialize.mockRejectedValueOnce(new RetriableError('down')).mockRejectedValueOnce(new Error('bad'))
    await expect(check(schema)).rejects.toThrow('down')
    for (let count = 0; count < 4; count++) await check(schema)
    expect([serialize.mock.calls.length, log.lines]).toEqual([
      3,
      [expect.stringContaining('older ones: denied')],
    ])
  })

  it.each([
    [schemas.int32(), schemas.int64(), []],
    [schemas.int32(), schemas.string(), ['d.t']],
    [schemas.decimal(1), schemas.decimal(2), ['d.t']],
  ])('compares %j with %j', async (before, after, gaps) => {
    const { ledger, check } = start()
    await check(before)
    await check(after)
    expect(ledger.tables).toEqual(gaps)
  })
})
