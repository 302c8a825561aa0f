/** A pipeline warns when it turns a NULL into a default without having been told to. */
import { expect, it } from 'vitest'
import { schemas } from '../../../../src/services/connect/api/index.ts'
import { inspectConnector, requireValid } from '../../../../src/services/connect/config/connector-config.ts'
import { Plugins } from '../../../../src/services/connect/plugins/plugins.ts'
import { Pipeline } from '../../../../src/services/connect/runtime/pipeline.ts'
import { recordingLog, TestClock } from '../test-clock.ts'
import { struct } from '../values.ts'
import { workerConfig } from './support.ts'

const row = struct({ tier: schemas.string({ optional: true, defaultValue: 'basic' }) }, { optional: true })
const event = {
  topic: 'customers',
  valueSchema: struct({ before: row, after: row, op: schemas.string() }, { name: 'customers.Envelope' }),
  value: { before: null, after: { tier: null }, op: 'c' },
}
const SWITCH = 'value.converter.replace.null.with.default'
const UNWRAP = { [SWITCH]: 'false', transforms: 'row', 'transforms.row.type': 'ExtractNewRecordState' }

it.each([
  [{}, 'basic', [SWITCH]],
  [{ [SWITCH]: 'true' }, 'basic', []],
  [{ [SWITCH]: 'false' }, null, []],
  [UNWRAP, null, []],
  [
    { ...UNWRAP, 'transforms.row.delete.tombstone.handling.mode': 'rewrite' },
    'basic',
    ['transforms.row.replace.null.with.default'],
  ],
  [
    { ...UNWRAP, transforms: 'row,less', 'transforms.less.type': 'ReplaceField$Value' },
    'basic',
    ['transforms.less.replace.null.with.default'],
  ],
])('with %j writes %s, and warns of %j', async (properties, tier, subjects) => {
  const plugins = new Plugins()
  const all = {
    name: 'c',
    'connector.class': 'FileStreamSource',
    file: 'in',
    topic: 't',
    'value.converter': 'JsonConverter',
    ...properties,
  }
  const config = requireValid(
    await inspectConnector(all, { config: workerConfig({ 'allowed.directories': '.' }), plugins }),
  )
  const warnings = []
  const pipeline = await Pipeline.open(config, { clock: new TestClock() }, recordingLog(), (...warning) =>
    warnings.push(warning),
  )

  pipeline.encode(event)
  const { payload } = JSON.parse(pipeline.encode(event).value)
  expect((payload.after ?? payload).tier).toBe(tier)
  expect(warnings).toEqual(subjects.map((subject) => [subject, expect.stringContaining('tier of customers')]))
})
