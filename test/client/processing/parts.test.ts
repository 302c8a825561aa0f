/** The scheduler, the records of retry topics, and the options of `process`, `transform` and `work`. */
import { describe, expect, it } from 'vitest'
import { Client, DecodeError, ProcessingError } from '../../../src/client/index.ts'
import { failedRecord, sourceRecord } from '../../../src/client/processing/failed-records.ts'
import { takeProcessOptions } from '../../../src/client/processing/processing-options.ts'
import { PartitionQueue, Scheduler } from '../../../src/client/processing/scheduler.ts'

describe('the scheduler', () => {
  /** One record per character, at even offsets. The character is its lane, and `-` has none. */
  function start(lanes, concurrency) {
    const tasks = new Map()
    const scheduler = new Scheduler(concurrency, (task) => tasks.set(task.index, task))
    const queue = new PartitionQueue({ topic: 't', partition: 0 })
    const add = (lane) =>
      scheduler.add(
        queue,
        { topic: 't', partition: 0, offset: 2 * queue.addedCount, leaderEpoch: 3 },
        lane === '-' ? null : lane,
      )
    for (const lane of lanes) add(lane)
    scheduler.dispatch()
    const complete = (index, isFinished = true) => scheduler.complete(tasks.get(index), isFinished)
    return { scheduler, queue, add, complete, started: () => [...tasks.keys()] }
  }

  it('runs lanes side by side up to the concurrency, and commits the finished prefix', () => {
    const { scheduler, queue, add, complete, started } = start('aa--b', 3)
    expect([started(), queue.committable.offset, queue.span]).toEqual([[0, 2, 3], 0, 5])
    complete(2)
    expect([started(), queue.committable.offset, scheduler.pendingCount]).toEqual([[0, 2, 3, 4], 0, 4])
    complete(0)
    expect([started().at(-1), queue.committable.offset, queue.span]).toEqual([1, 2, 4])
    for (const index of [1, 3, 4]) complete(index)
    expect([queue.committable, queue.span, queue.pendingCount]).toMatchObject([
      { offset: 9, leaderEpoch: 3 },
      0,
      0,
    ])

    add('a')
    scheduler.dispatch()
    expect(started().at(-1)).toBe(5)
  })

  it('starts nothing behind a failed task, but what precedes it', () => {
    const { scheduler, queue, complete, started } = start('aabab', 2)
    complete(2, false)
    complete(0)
    complete(1)
    expect([started(), queue.committable.offset, scheduler.pendingCount]).toEqual([[0, 2, 1], 4, 0])
  })

  it('drains the tasks before the last one that started, and drops the others', () => {
    const { scheduler, queue, complete, started } = start('aabc', 2)
    queue.drain()
    scheduler.prune()
    expect(queue.pendingCount).toBe(3)
    for (const index of [0, 2, 1]) complete(index)
    queue.drain()
    expect([started(), queue.committable.offset, queue.limit]).toEqual([[0, 2, 1], 6, 3])
  })

  it('resumes with the leader epoch of the record before', () => {
    const queue = new PartitionQueue({ topic: 't', partition: 0 })
    queue.end = { offset: 5, leaderEpoch: 2 }
    new Scheduler(1, () => {}).add(queue, { offset: 5, leaderEpoch: 3 }, null)
    expect(queue.committable).toEqual({ offset: 5, leaderEpoch: 2 })
  })
})

describe('a failed record', () => {
  const own = { key: 'own', value: Buffer.from('x') }
  const source = {
    topic: 't',
    partition: 1,
    offset: 2,
    leaderEpoch: -1,
    timestampMs: -1,
    key: null,
    value: null,
    headers: [own],
  }
  const stored = (record) => ({
    ...source,
    topic: 'retry',
    partition: 0,
    offset: 9,
    timestampMs: 9,
    headers: record.headers.map(({ key, value }) => ({ key, value: Buffer.from(value) })),
  })
  const errorHeaders = (error) =>
    failedRecord(source, 'g', 1, error)
      .headers.slice(-2)
      .map(({ value }) => String(value))

  it('stands for its source, and does not collect headers over its retries', () => {
    const first = stored(failedRecord(source, 'g', 1, 'no'))
    expect(sourceRecord(first)).toEqual(source)
    expect(failedRecord(first, 'g', 2, 'no').headers).toHaveLength(9)
  })

  it.each(['sluice.source.topic', 'sluice.source.offset'])('without a valid %s stands for nothing', (key) => {
    const record = stored(failedRecord(source, 'g', 1, 'no'))
    for (const headers of [
      record.headers.filter((header) => header.key !== key),
      [...record.headers, { key, value: Buffer.from('a b') }],
    ])
      expect(() => sourceRecord({ ...record, headers })).toThrow(
        expect.objectContaining({
          cause: new Error(`a record of a retry topic needs a valid ${key} header`),
        }),
      )
  })

  it('describes anything that was thrown, within a limit', () => {
    const undecodable = new DecodeError(source, 'key', new RangeError('cause'))
    expect(['text', null, {}, undecodable].map(errorHeaders)).toEqual([
      ['Error', 'text'],
      ['Error', ''],
      ['Error', ''],
      ['DecodeError', 'cause'],
    ])
    expect(errorHeaders(new TypeError('x'.repeat(2_000)))).toEqual(['TypeError', 'x'.repeat(1_000)])
    expect(new ProcessingError(source, undecodable)).toMatchObject({
      cause: undecodable.cause,
      message: expect.stringContaining("cannot decode the record's key"),
    })
  })
})

describe('the options', () => {
  const GROUP = { groupId: 'g', topics: ['t'] }
  const client = new Client({ bootstrap: 'unused.invalid:1' })
  const signal = AbortSignal.abort()

  it.each([
    ['process', { topics: ['t'] }, 'process needs groupId'],
    ['process', { ...GROUP, producer: { acks: 1 } }, 'process sets acks'],
    ['process', { ...GROUP, consumer: { maxPollRecords: 0 } }, 'maxPollRecords of the consumer'],
    ['process', { ...GROUP, retry: {} }, 'retry needs delaysMs'],
    ['process', { ...GROUP, retry: { attempts: 3 } }, 'use delaysMs'],
    ['process', { ...GROUP, retry: { delaysMs: Array(17).fill(1) } }, 'at most 16 delays'],
    [
      'process',
      { ...GROUP, retry: { delaysMs: [1] }, deadLetter: 'g.retry.1' },
      'cannot send failed records to g.retry.1',
    ],
    ['process', { ...GROUP, topics: /^dead/, deadLetter: 'dead' }, 'cannot send failed records to dead'],
    ['process', { ...GROUP, topics: /^t/, retry: { delaysMs: [1] } }, 'retry needs a list of topics'],
    ['transform', GROUP, 'transform needs transactionalId'],
    [
      'transform',
      { ...GROUP, transactionalId: 'x', concurrency: 2 },
      'transform has no option "concurrency"',
    ],
    ['transform', { ...GROUP, transactionalId: 'x', deadLetter: 't' }, 'cannot send failed records to t'],
    [
      'transform',
      { ...GROUP, transactionalId: 'x', consumer: { isolation: 'read_uncommitted' } },
      'reads only committed records',
    ],
    ['work', { groupId: 'g' }, 'work needs topics'],
    ['work', { ...GROUP, topics: /t/ }, 'a non-empty array of names or topics'],
    ['work', { ...GROUP, topics: [] }, 'a non-empty array of names or topics'],
    ['work', { ...GROUP, attempts: 3 }, 'share.delivery.count.limit'],
  ])('of %s are refused as %j', async (method, options, message) => {
    await expect(client[method]({ ...options, signal }, () => {})).rejects.toThrow(message)
  })

  it.each(['process', 'transform', 'work'])(
    'of %s need a handler, and an aborted signal starts nothing',
    async (method) => {
      const options = { ...GROUP, signal, ...(method === 'transform' && { transactionalId: 'x' }) }
      await expect(client[method](options)).rejects.toThrow(`${method} needs a handler`)
      await expect(client[method](options, () => {})).resolves.toBeUndefined()
    },
  )

  it('of a share consumer need a group, and 16 retries are allowed', () => {
    expect(() => client.shareConsumer({ topics: ['t'] })).toThrow('the share consumer needs groupId')
    expect(() => client.shareConsumer({ ...GROUP, concurrency: 1 })).toThrow('has no option "concurrency"')
    expect(() =>
      takeProcessOptions({ ...GROUP, retry: { delaysMs: Array(16).fill(0) } }, () => {}),
    ).not.toThrow()
  })
})
