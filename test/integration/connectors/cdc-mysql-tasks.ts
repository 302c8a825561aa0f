/** Runs and validates a capture of MySQL or MariaDB without a worker. */
import { expect } from 'vitest'
import { createNodeClock } from '../../../src/runtime/node/timers/clock.ts'
import { parseConfig } from '../../../src/services/connect/api/index.ts'
import { CONNECTORS, startTask } from '../../interop/support/cdc-mysql/comparison.ts'
import { binlogConfig } from './cdc-mysql-support.ts'

export const changesOf = (records) =>
  records
    .filter(({ value }) => value?.op)
    .map(({ value }) => `${value.op} ${(value.after ?? value.before).id}`)
export const range = (first: number, count: number) =>
  Array.from({ length: count }, (_, index) => first + index)
export const onlyOffset = (offsets) => [...offsets.values()][0]

/** Creates a table with the row 1, and takes its snapshot. Each `start` continues from the stored offset. */
export async function captured(server, table: string, columns = 'note TEXT', more = {}) {
  await server.sql(
    `CREATE TABLE ${table} (id INT PRIMARY KEY, ${columns}); INSERT INTO ${table} (id) VALUES (1)`,
  )
  const offsets = new Map()
  const own = { 'table.include.list': `shop.${table}`, 'include.schema.changes': false, ...more }
  const start = (changed = {}) => startTask(binlogConfig(server, 'db', { ...own, ...changed }), { offsets })
  const take = async (count: number, changed = {}) => {
    await using task = await start(changed)
    return await task.take(count)
  }
  const dropGtids = () => {
    for (const [partition, { gtids: _, ...rest }] of offsets) offsets.set(partition, rest)
  }
  const snapshot = await take(1)
  expect(changesOf(snapshot)).toEqual(['r 1'])
  return { first: snapshot[0], offsets, start, take, dropGtids }
}

export async function validate(server, more = {}, warn = (_key: string, _message: string) => {}) {
  const { 'connector.class': _, ...properties } = binlogConfig(server, 'db', more)
  const connector = CONNECTORS[server.flavor]
  const context = {
    properties,
    clock: createNodeClock({ keepsAlive: true }),
    signal: new AbortController().signal,
    warn,
  }
  return Object.values(await connector.validate(parseConfig(connector.config, properties), context)).find(
    Boolean,
  )
}

/** MariaDB keeps a file until its transactions are durable. */
export async function purgeBinlog(server): Promise<void> {
  await server.sql('FLUSH BINARY LOGS')
  const purge = async () => {
    await server.sql(
      `FLUSH LOCAL ENGINE LOGS; PURGE BINARY LOGS TO '${(await server.sql('SHOW BINARY LOGS')).at(-1)[0]}'`,
    )
    return await server.sql('SHOW BINARY LOGS')
  }
  await expect.poll(purge, { timeout: 50_000 }).toHaveLength(1)
}

export const statusOf = (task) => [...task.warnings.values()].join('\n')
