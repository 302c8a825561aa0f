/** Compiles the generated types together with values that the codecs decoded. */
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { temporaryDirectory } from '../../src/runtime/node/temporary-directory.ts'
import { Decimal, Timestamp, typescriptTypes } from '../../src/serde/index.ts'
import { avro, field, fixture, jsonSchema, protobuf, record } from './support.ts'

const ROOT = resolve(import.meta.dirname, '../..')

const CASES = [
  {
    parsed: avro(
      record('a.Order', {
        id: field('long', { doc: '*/ not code' }),
        price: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 },
        at: ['null', { type: 'long', logicalType: 'timestamp-micros' }],
        parent: ['null', 'Order'],
        either: { type: 'array', items: [record('b.Buffer', { raw: 'bytes' }), record('c.Buffer', {})] },
        kinds: { type: 'map', values: { type: 'enum', name: 'class', symbols: ['A'] } },
      }),
    ),
    value: {
      id: 1,
      price: 1,
      at: new Date(0),
      parent: null,
      either: [{ 'b.Buffer': { raw: Buffer.of(1) } }],
      kinds: { k: 'A' },
    },
    wrong: { id: 1 },
  },
  {
    parsed: jsonSchema({
      type: 'object',
      required: ['id'],
      properties: {
        id: { type: 'integer' },
        "it's": { enum: ['a"b', 1, null] },
        next: { oneOf: [{ type: 'null' }, { $ref: '#' }] },
        pair: { type: 'array', items: [{ type: 'string' }, { $ref: '#/$defs/1st' }], additionalItems: false },
        both: {
          allOf: [{ properties: { a: { type: 'boolean' } } }, { type: 'object', additionalProperties: true }],
        },
      },
      $defs: { '1st': { type: 'number' } },
    }),
    value: {
      id: 2n ** 60n,
      "it's": 'a"b',
      next: { id: 1 },
      pair: ['a', Decimal.from('0.1234567890123456789012')],
      both: { a: true },
      extra: 1,
    },
    wrong: { pair: [1] },
  },
  {
    parsed: protobuf(fixture('proto3.proto').replace(/(message Rule \{[\s\S]*?\n\})([\s\S]*)/, '$2$1')),
    value: {
      order_id: 1,
      lines: [{ unit: 'KILO' }],
      by_sku: { a: {} },
      placed_at: new Date(0),
      card: 'x',
      status: 9,
    },
    wrong: { card: 1 },
  },
]

function literal(value): string {
  if (typeof value === 'bigint') return `${value}n`
  if (value instanceof Decimal || value instanceof Timestamp)
    return `${value.constructor.name}.from('${value}')`
  if (Buffer.isBuffer(value)) return 'Buffer.of()'
  if (Array.isArray(value)) return `[${value.map(literal)}]`
  if (value === null || typeof value !== 'object') return JSON.stringify(value)
  return `{${Object.entries(value).map(([key, item]) => `${JSON.stringify(key)}: ${literal(item)}`)}}`
}

it('accepts what the codecs decode, and refuses other values', () => {
  const { path, remove } = temporaryDirectory('sluice-types-')
  onTestFinished(remove)
  for (const [index, { parsed, value, wrong }] of CASES.entries()) {
    const decoded = parsed.codec().decode(parsed.codec().encode(value))
    const header = `import { Decimal, Timestamp } from 'sluice/serde'\nimport type { MyValue } from './types-${index}.mjs'\n`
    writeFileSync(join(path, `types-${index}.mts`), typescriptTypes(parsed, 'my-value'))
    writeFileSync(
      join(path, `right-${index}.mts`),
      `${header}export const value: MyValue = ${literal(decoded)}`,
    )
    writeFileSync(
      join(path, `wrong-${index}.mts`),
      `${header}export const value: MyValue = ${literal({ ...decoded, ...wrong })}`,
    )
  }
  const compilerOptions = {
    noUnusedLocals: false,
    typeRoots: [join(ROOT, 'node_modules/@types')],
    paths: { 'sluice/serde': [join(ROOT, 'src/serde/values.ts')] },
  }
  writeFileSync(
    join(path, 'tsconfig.json'),
    JSON.stringify({ extends: join(ROOT, 'tsconfig.json'), compilerOptions, include: ['*.mts'] }),
  )
  const { stdout } = spawnSync(process.execPath, [join(ROOT, 'node_modules/typescript/bin/tsc')], {
    cwd: path,
    encoding: 'utf8',
  })
  expect(stdout.match(/^\S+?(?=\()/gm), stdout).toEqual(['wrong-0.mts', 'wrong-1.mts', 'wrong-2.mts'])
})
