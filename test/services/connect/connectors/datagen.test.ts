import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { parseConfig } from '../../../../src/common/config/keys.ts'
import { SeededRandom } from '../../../../src/runtime/seeded-random.ts'
import { testSource } from '../../../../src/services/connect/api/harness.ts'
import { datagenSource } from '../../../../src/services/connect/connectors/datagen/connector.ts'
import { QUICKSTARTS } from '../../../../src/services/connect/connectors/datagen/quickstarts.ts'
import { testDirectory } from '../../../support/test-directory.ts'
import { startVirtual } from '../../virtual.ts'
import { readRecords, startWorker } from '../virtual.ts'

const BASE = { 'kafka.topic': 'samples', 'max.interval': '0', iterations: '200' }
const schemaOf = (type) => JSON.stringify({ type: 'record', name: 'R', fields: [{ name: 'a', type }] })
const annotated = (type, annotations, rest = {}) => ({ type, 'arg.properties': annotations, ...rest })
const DECIMAL = { logicalType: 'decimal', precision: 4, scale: 2 }

async function generate(properties, options = {}) {
  const random = new SeededRandom(1)
  await using task = await testSource(datagenSource, { ...BASE, ...properties }, { random, ...options })
  return await task.poll()
}

const valuesOf = async (type) =>
  (await generate({ 'schema.string': schemaOf(type) })).map(({ value }) => value.a)

it.each([
  [annotated('int', { range: { min: -1, max: 2 } }), ['-1', '0', '1']],
  [annotated('bytes', { range: { min: 9.98, max: 10 } }, DECIMAL), ['9.98', '9.99']],
  [annotated('string', { options: ['a', 'é'], prefix: '<', suffix: '>' }), ['<a>', '<é>']],
  [annotated('string', { regex: '^(x|é)[1-2]?$' }), ['x', 'x1', 'x2', 'é', 'é1', 'é2']],
  [annotated('boolean', { odds: 1 }), ['true']],
  [
    annotated('array', { length: { min: 1, max: 3 } }, { items: annotated('int', { options: [7] }) }),
    ['7', '7,7'],
  ],
  [
    ['null', { type: 'enum', name: 'E', symbols: ['A', 'B'] }],
    ['A', 'B', 'null'],
  ],
])('generates all values of %j, and no others', async (type, expected) => {
  expect([...new Set((await valuesOf(type)).map(String))].sort()).toEqual(expected)
})

it.each([
  ['int', { start: 1, restart: 4 }, [1, 2, 3, 1]],
  ['int', { start: 3, restart: 0, initial: 1 }, [1, 3, 2, 1]],
  ['int', { start: 2147483646 }, [2147483646, 2147483647, 2147483646, 2147483647]],
  ['long', { start: 0, step: -5 }, [0n, -5n, -10n, -15n]],
  ['double', { start: 0, step: 0.1 }, [0, 0.1, 0.2, 0.3]],
  ['string', { start: 9 }, ['9', '10', '11', '12']],
])('iterates a %s by %j', async (type, iteration, expected) => {
  expect((await valuesOf(annotated(type, { iteration }))).slice(0, 4)).toEqual(expected)
})

it('generates maps and UUIDs', async () => {
  const values = { type: 'string', logicalType: 'uuid' }
  const [map] = await valuesOf(annotated('map', { length: 1, keys: { options: ['k'] } }, { values }))
  expect([...map]).toEqual([['k', expect.stringMatching(/^\w{8}-\w{4}-4\w{3}-\w{4}-\w{12}$/)]])
})

it.each([
  [annotated('int', { regex: 'a' }), 'R.a: regex is not supported for the type int'],
  [annotated('int', { range: { min: 0, max: 2 ** 40 } }), 'range.max does not fit'],
  [annotated('int', { range: { min: 0.5 } }), 'at most 0 decimal places'],
  [annotated('int', { range: { min: 1, max: 1 } }), 'must be less'],
  [annotated('int', { iteration: { start: 0, restart: 5, step: -1 } }), 'must lead from start'],
  [annotated('int', { options: ['a'] }), 'expected a value of type int'],
  [annotated('string', { options: { file: 'a', encoding: 'json' } }), 'file of options is not supported'],
  [annotated('string', { regex: 'a', length: 1 }), 'cannot be combined'],
  [annotated('string', { regex: '(a{999}){999}' }), 'could exceed'],
  [annotated('array', { length: 999 }, { items: annotated('bytes', { length: 999 }) }), 'could exceed'],
  [['null', 'R'], 'recursive'],
])('refuses %j', async (type, message) => {
  await expect(valuesOf(type)).rejects.toThrow(message)
})

it('needs exactly one schema, and a key field that it has', async () => {
  for (const schemas of [{}, { quickstart: 'users', 'schema.string': '{}' }])
    expect(() => parseConfig(datagenSource.config, { ...BASE, ...schemas })).toThrow('set exactly one of')
  await expect(generate({ quickstart: 'users', 'schema.keyfield': 'id' })).rejects.toThrow('one of user_id')
})

it('repeats the sequence of a seed across a restart, and gives each task its own', async () => {
  const config = { 'schema.string': schemaOf('long'), 'random.seed': '7' }
  const run = async (iterations, options = {}) =>
    (await generate({ ...config, iterations }, options)).map(({ value }) => value.a)
  const offsets = new Map()
  const whole = await run('6')

  expect([...(await run('2', { offsets })), ...(await run('6', { offsets }))]).toEqual(whole)
  expect(new Set([...whole, ...(await run('6', { maxTasks: 2, taskId: 1 }))]).size).toBe(12)
})

it('runs each quickstart on a worker, and reads a schema file only from an allowed directory', async () => {
  const directory = testDirectory()
  const file = join(directory, 'a.avsc')
  writeFileSync(file, schemaOf({ type: 'long', logicalType: 'timestamp-millis' }))
  await using virtual = await startVirtual()
  const worker = await startWorker(virtual, { 'allowed.directories': directory })
  const create = (name, config) =>
    worker.create(name, {
      'connector.class': 'Datagen',
      'kafka.topic': name,
      iterations: 3,
      'value.converter': 'JsonConverter',
      'value.converter.schemas.enable': false,
      ...config,
    })

  const startMs = Math.floor(virtual.clock.wallMs())
  for (const quickstart of QUICKSTARTS) await create(quickstart, { quickstart })
  await create('file', { 'schema.filename': file })
  await expect(create('outside', { 'schema.filename': import.meta.filename })).rejects.toThrow('allowed')

  const client = virtual.client()
  const read = (topic) => readRecords(virtual, client, topic)
  for (const topic of [...QUICKSTARTS, 'file'])
    await virtual.until(async () => (await read(topic)).length === 3)
  await virtual.pass(5_000)
  const times = (await read('file')).map(({ value }) => JSON.parse(value).a)
  expect(times.map((ms) => ms >= startMs && ms <= virtual.clock.wallMs())).toEqual([true, true, true])
  expect(String((await read('orders'))[2].key)).toContain('order-3')
  await worker.tasksAre('file')
})
