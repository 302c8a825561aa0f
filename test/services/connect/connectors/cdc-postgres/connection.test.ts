/** A capture's connection, on a client of pg that has no socket. */
import pg from 'pg'
import { afterEach, expect, it, vi } from 'vitest'
import { isRetriable, parseConfig } from '../../../../../src/services/connect/api/index.ts'
import { postgresConfig } from '../../../../../src/services/connect/connectors/cdc/postgres/config.ts'
import {
  connect,
  LockTimeoutError,
} from '../../../../../src/services/connect/connectors/cdc/postgres/connection.ts'
import { TestClock } from '../../test-clock.ts'

const CONFIG = {
  'topic.prefix': 'p',
  'database.hostname': 'db',
  'database.user': 'u',
  'database.dbname': 'd',
}
const never = () => new Promise(() => {})

afterEach(() => vi.restoreAllMocks())

async function open(more = {}, kind = 'sql') {
  vi.spyOn(pg.Client.prototype, 'connect').mockResolvedValue(undefined)
  const query = vi.spyOn(pg.Client.prototype, 'query').mockResolvedValue({ rows: [], fields: [] })
  const clock = new TestClock()
  const stopping = new AbortController()
  const deadline = { timeoutMs: () => 1_000, observe: vi.fn() }
  const context = { clock, signal: stopping.signal, resolvePath: async () => import.meta.filename }
  const connection = await connect(
    parseConfig(postgresConfig, { ...CONFIG, ...more }),
    context,
    deadline,
    kind,
  )
  const texts = () => query.mock.calls.map(([one]) => one.text ?? one)
  return { connection, query, texts, clock, stopping, deadline, client: query.mock.contexts[0] }
}

it('turns row security off, and limits the wait for locks only on request', async () => {
  const { connection, texts, client } = await open()
  await connection.query('a')
  await connection.query('b', 5)
  expect(texts().slice(-3)).toEqual([
    expect.stringContaining('row_security = off'),
    'a',
    'SET LOCAL lock_timeout = 5; b',
  ])
  expect(client.replication).toBeUndefined()
})

it("does not connect without the client's certificate if that is malformed", async () => {
  await expect(open({ 'database.sslcert': 'c', 'database.sslkey': 'k' })).rejects.toThrow('PEM')
})

it.each([
  ['55006', true, false, 'set slot.name'],
  ['55P03', true, true, 'db:5432'],
  ['42501', false, false, 'db:5432'],
])('classifies the error %s', async (code, retries, isLock, text) => {
  const { connection, query } = await open()
  query.mockRejectedValue(
    Object.assign(new pg.DatabaseError('refused', 0, 'error'), { code, severity: 'ERROR' }),
  )
  const error = await connection.query('a').catch((thrown) => thrown)
  expect([isRetriable(error), error instanceof LockTimeoutError, error.message]).toEqual([
    retries,
    isLock,
    expect.stringContaining(text),
  ])
})

it('runs one query at a time, and closes at its deadline', async () => {
  const { connection, query, texts, clock, deadline } = await open()
  await clock.pass(5_000)
  query.mockImplementation(never)
  const failures = await clock.run(
    Promise.all(['a', 'b'].map((text) => connection.query(text).catch(String))),
  )
  expect(failures).toEqual(Array(2).fill(expect.stringContaining('no response within 1000 ms')))
  expect(texts().at(-1)).toBe('a')
  expect(deadline.observe).toHaveBeenCalledWith(5_000, 6_000)
})

it('copies messages, holds the server back until they are received, and closes with the task', async () => {
  const { connection, query, client, stopping } = await open({}, 'replication')
  const wire = client.connection
  const send = vi.spyOn(wire, 'sendCopyFromChunk').mockReturnValue(undefined)
  query.mockImplementation(never)
  connection.startCopy('START')
  const chunk = Buffer.alloc(256 * 1024)
  for (const fill of [1, 3]) {
    wire.emit('copyData', { chunk: chunk.fill(fill) })
    expect(wire.stream.isPaused()).toBe(false)
    wire.emit('copyData', { chunk: chunk.fill(fill + 1) })
    expect(wire.stream.isPaused()).toBe(true)
    expect((await connection.receive()).map(([first]) => first)).toEqual([fill, fill + 1])
  }

  connection.send(chunk)
  stopping.abort()
  connection.send(chunk)
  await expect(connection.receive()).rejects.toThrow('was closed')
  expect([client.replication, send.mock.calls.length]).toEqual(['database', 1])
})
