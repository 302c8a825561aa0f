/** Every value that a capture emits can be queried, and copied from query to query, whichever converter has written it. */
import { afterAll, describe, expect, it } from 'vitest'
import { parseConfig, schemas } from '../../../src/services/connect/api/index.ts'
import { columnOf } from '../../../src/services/connect/connectors/cdc/mysql/column-types.ts'
import { columnTypeOf } from '../../../src/services/connect/connectors/cdc/postgres/column-types.ts'
import { protobufConverter } from '../../../src/services/connect/converters/registry/protobuf.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { Sandbox } from '../../../src/services/sql/testing/sandbox.ts'
import { scopeOf } from '../connect/connectors/cdc-postgres/catalog.ts'
import { startVirtual } from '../virtual.ts'
import { ENCODERS } from './converters.ts'
import { MYSQL_EXTREMES, POSTGRES_EXTREMES } from './extremes.ts'
import { on, rowsOf, run } from './sandbox.ts'

const virtual = await startVirtual()
afterAll(() => virtual[Symbol.asyncDispose]())
const registry = await virtual.start(startRegistry)
const properties = { 'schema.registry.url': registry.url }
const protobuf = await protobufConverter.create(parseConfig(protobufConverter.config, properties), {
  ...virtual.world,
  isKey: false,
  properties,
})
let topicCount = 0

async function encodeProtobuf(sandbox, subject: string, schema, value) {
  const bytes = await virtual.run(Promise.resolve(protobuf.serialize(`t${++topicCount}`, schema, value)))
  const id = bytes.readInt32BE(1)
  await sandbox.schemas.register(
    subject,
    'PROTOBUF',
    (await registry.call(`GET /schemas/ids/${id}`)).body.schema,
    { id },
  )
  return bytes
}
const ALL_ENCODERS = { ...ENCODERS, PROTOBUF: encodeProtobuf }

const partsOf = (type: string) => /^(\w+)(?:\((\d+)(?:,(-?\d+))?\))?( unsigned|\[\])?$/.exec(type).slice(1)

function postgresType(type: string, config) {
  const [name, size, scale, suffix] = partsOf(type)
  const modifier =
    scale === undefined ? Number(size ?? -1) : ((Number(size) << 16) | (Number(scale) & 0x7ff)) + 4
  const own = { name, labels: null, base: null, item: null }
  return columnTypeOf(config, suffix ? { ...own, item: own } : own, modifier)
}

function mysqlType(type: string, config) {
  const [name, size, scale, suffix] = partsOf(type)
  const column = {
    type: name,
    size: Number(size),
    scale: Number(scale),
    isUnsigned: Boolean(suffix),
    defaultText: null,
  }
  return columnOf(column, { config: { ...config, 'bigint.unsigned.handling.mode': 'precise' } }).type
}

const CAPTURED = ['adaptive', 'connect'].flatMap((mode) => {
  const { config } = scopeOf({ 'time.precision.mode': mode })
  return [
    [POSTGRES_EXTREMES, postgresType],
    [MYSQL_EXTREMES, mysqlType],
  ].flatMap(([extremes, typeOf]) =>
    extremes
      .filter(([type]) => mode === 'adaptive' || /^(date|time)/.test(type))
      .map(([type, text, declared, printed]) => {
        const { schema, decode } = typeOf(type, config)
        const row = schemas.struct([{ name: 'v', schema }], { name: 'shop.Value' })
        return {
          name: `${mode} ${type} ${text.slice(0, 30)}`,
          row,
          value: { v: decode(text) },
          declared,
          printed,
        }
      }),
  )
})

/** The printed rows of a second copy, or the error. Null if the converter refuses the value, so that no topic has it. */
async function copied(format: string, { row, value }, columns: string) {
  const sandbox = new Sandbox()
  const bytes = await Promise.try(() => ALL_ENCODERS[format](sandbox, 't-value', row, value)).catch(
    () => null,
  )
  if (bytes === null) return null
  return await run(
    `CREATE STREAM t ${columns} ${on('t', `VALUE_FORMAT='${format}'`)};
    CREATE STREAM a AS SELECT * FROM t; CREATE STREAM b WITH (VALUE_FORMAT='JSON_CONNECT') AS SELECT * FROM a;`,
    sandbox,
  )
    .then(() => sandbox.produce('t', { key: null, value: bytes, timestampMs: 1, headers: [] }))
    .then(() => rowsOf(sandbox, 'B'))
    .then(
      ([printed]) => printed.slice(2),
      ({ message }) => `! ${message}`,
    )
}

/** Neither is a wrong value. Avro's time has 32 bits, and without a column that needs its schema, JSON is read as it is. */
const EXCEPTIONS = {
  AVRO: [/^adaptive time\(0,6\) -838.*Cannot encode the value as Avro at V/],
  JSON_SR: [/^adaptive numeric 9+: \{"scale":1,"value":/],
}

describe.each(Object.keys(ALL_ENCODERS))('a capture in %s', (format) => {
  it('has its extremes in declared columns', async () => {
    const wrong = []
    const refused = []
    for (const one of CAPTURED) {
      const printed = await copied(format, one, `(v ${one.declared})`)
      if (printed === null) refused.push(one.name)
      else if (printed !== one.printed) wrong.push(`${one.name}: ${printed}`)
    }
    expect(wrong).toEqual((EXCEPTIONS[format] ?? []).map((pattern) => expect.stringMatching(pattern)))
    expect(refused.length).toBeLessThan(CAPTURED.length / 8)
  })
})

describe.each(['AVRO', 'JSON_SR', 'PROTOBUF'])('a capture in %s', (format) => {
  it('has its extremes in inferred columns', async () => {
    const failed = []
    for (const one of CAPTURED) {
      const printed = await copied(format, one, '')
      if (printed?.startsWith('! ')) failed.push(`${one.name}: ${printed.slice(0, 170)}`)
    }
    // Only Protobuf's times are inferred as a type with milliseconds.
    const refusals = format === 'PROTOBUF' ? ['TIME', 'TIMESTAMP'] : []
    expect(failed).toEqual(
      refusals.map((type) => expect.stringContaining(`is finer than the milliseconds of a ${type}.`)),
    )
  })
})

it('compares, groups, shifts and prints the infinities', async () => {
  const sandbox = await run(`CREATE STREAM t (v TIMESTAMP) ${on('t')};
    CREATE TABLE r AS SELECT v, COUNT(*), v > '9999-12-31', TIMESTAMPADD(DAYS, 1, MAX(v)), FORMAT_TIMESTAMP(v, 'yyyy') FROM t GROUP BY v;
    INSERT INTO t VALUES ('infinity'); INSERT INTO t VALUES ('-infinity'); INSERT INTO t VALUES ('infinity');`)
  expect(await rowsOf(sandbox, 'R')).toEqual([
    'infinity: 1 true infinity infinity',
    '-infinity: 1 false -infinity -infinity',
    'infinity: 2 true infinity infinity',
  ])
})
