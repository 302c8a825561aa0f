/** Has Apache Avro and protobuf for Python read the bytes that the readable form wrote. */
import { join } from 'node:path'
import { loadParser } from '../../../../src/serde/index.ts'
import { generateSchema } from '../../../serde/generated/schemas.ts'
import { tryExecuteSync } from '../../../support/processes.ts'
import { pythonFormatsPath } from './peers.ts'

const SCHEMAS = 500
const VALUES_PER_SCHEMA = 10

const logical = (type: string, logicalType: string, more = {}) => ({ type, logicalType, ...more })

/** A type, what a user types, and the `str` of the value that Apache Avro must return. */
const TYPED = [
  [logical('bytes', 'decimal', { precision: 10, scale: 2 }), '"9.9"', '9.90'],
  [
    logical('bytes', 'decimal', { precision: 38, scale: 9 }),
    '-12345678901234567890.123456789',
    '-12345678901234567890.123456789',
  ],
  [logical('long', 'timestamp-millis'), '"2026-03-01 13:00+01:00"', '2026-03-01 12:00:00+00:00'],
  [logical('long', 'timestamp-micros'), '"1969-12-31T23:59:59.999999Z"', '1969-12-31 23:59:59.999999+00:00'],
  [logical('int', 'date'), '"0001-01-01"', '0001-01-01'],
  [logical('int', 'time-millis'), '"23:59:59.999"', '23:59:59.999000'],
  [logical('long', 'time-micros'), '"09:30"', '09:30:00'],
  [['null', 'long'], '9007199254740993', '9007199254740993'],
  [['null', 'bytes'], '"//4="', "b'\\xff\\xfe'"],
]

async function generated(schemaType: string) {
  const parse = await loadParser(schemaType)
  return Array.from({ length: SCHEMAS }, (_, seed) => {
    const { schema, sample } = generateSchema(schemaType, seed)
    const codec = parse(schema, []).codec()
    const values = Array.from({ length: VALUES_PER_SCHEMA }, () => {
      const expected = sample()
      const text = codec.decodeReadable(codec.encode(codec.fromJson(expected)))
      return { expected, text, hex: codec.encodeReadable(text).toString('hex') }
    })
    return { schema, values }
  })
}

export async function readWithPython(): Promise<boolean> {
  const parse = await loadParser('AVRO')
  const typed = TYPED.map(([type, text, expected]) => {
    const schema = JSON.stringify({ type: 'record', name: 'R', fields: [{ name: 'v', type }] })
    const hex = parse(schema, []).codec().encodeReadable(`{"v":${text}}`).toString('hex')
    return { schema, values: [{ expected, text, hex }] }
  })

  const { code } = tryExecuteSync(['python3', join(import.meta.dirname, 'readable.py')], {
    input: JSON.stringify({ typed, avro: await generated('AVRO'), protobuf: await generated('PROTOBUF') }),
    env: { ...process.env, PYTHONPATH: pythonFormatsPath() },
    stdio: ['pipe', 'inherit', 'inherit'],
  })
  return code === 0
}
