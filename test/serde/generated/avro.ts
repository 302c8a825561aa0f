/** Generates the files of an Avro schema. */
import { Decimal } from '../../../src/serde/values.ts'
import { BOOLEANS, BYTES, DOUBLES, FLOATS, integers, KEYS, listOf, objectOf, STRINGS } from './extremes.ts'

const latin1 = (bytes: Buffer) => JSON.stringify(bytes.toString('latin1'))
const decimals = (digits: number, size?: number) =>
  [0n, -1n, 990n, 10n ** BigInt(digits) - 1n, 1n - 10n ** BigInt(digits)].map((unscaled) =>
    latin1(new Decimal(unscaled).toBytes(size)),
  )
const logical = (type: string, bits: number, names: string) =>
  names.split(' ').map((logicalType) => [{ type, logicalType }, integers(bits)])

const SCALARS = [
  ['null', ['null']],
  ['boolean', BOOLEANS],
  ['int', integers(32)],
  ['long', integers(64)],
  ['float', FLOATS],
  ['double', DOUBLES],
  ['string', STRINGS],
  ['bytes', BYTES.map(latin1)],
  [{ type: 'bytes', logicalType: 'decimal', precision: 38, scale: 9 }, decimals(38)],
  [{ type: 'bytes', logicalType: 'decimal', precision: 4 }, decimals(4)],
  ...logical('int', 32, 'date time-millis'),
  ...logical('long', 64, 'time-micros timestamp-millis timestamp-micros timestamp-nanos'),
  ...logical('long', 64, 'local-timestamp-millis local-timestamp-micros local-timestamp-nanos'),
]
const NAMED = [
  [{ type: 'enum', symbols: ['A', 'GRÜN', 'NaN'] }, ['"A"', '"GRÜN"', '"NaN"']],
  [{ type: 'fixed', size: 2 }, ['"\\u0000\\u00ff"', '"12"']],
  [{ type: 'fixed', size: 9, logicalType: 'decimal', precision: 20, scale: 20 }, decimals(20, 9)],
]
const FIELD_NAMES = ['id', 'string', 'größe', 'constructor', '__proto__']

/** A type is `{ json, branch, sample }`. `branch` is its name in a union. */
export function avroFile(random, index: number, imported) {
  const name = `p${index}.File`
  let namedCount = 0
  const newName = () => `p${index}.T${namedCount++}`

  const record = (fullName: string, fields) => ({
    json: {
      type: 'record',
      name: fullName,
      fields: fields.map(([field, { json }]) => ({ name: field, type: json })),
    },
    branch: fullName,
    sample: () => objectOf(fields.map(([field, type]) => [`"${field}"`, type.sample()])),
  })
  const fieldsAt = (depth: number) => random.some(FIELD_NAMES, 0.6).map((field) => [field, anyType(depth)])

  function plainType(depth: number) {
    const kinds = [
      'scalar',
      'scalar',
      'scalar',
      'scalar',
      'named',
      ...(depth < 3 ? ['array', 'map', 'record'] : []),
    ]
    const kind = random.pick(kinds)
    if (kind === 'record') return record(newName(), fieldsAt(depth + 1))
    if (kind === 'scalar' || kind === 'named') {
      const [type, samples] = random.pick(kind === 'scalar' ? SCALARS : NAMED)
      const json = kind === 'scalar' ? type : { ...type, name: newName() }
      return { json, branch: json.name ?? json.type ?? json, sample: () => random.pick(samples) }
    }

    const item = anyType(depth + 1)
    const keys = () => random.some(KEYS, 0.25)
    return kind === 'array'
      ? {
          json: { type: kind, items: item.json },
          branch: kind,
          sample: () => listOf(keys().map(() => item.sample())),
        }
      : {
          json: { type: kind, values: item.json },
          branch: kind,
          sample: () => objectOf(keys().map((key) => [key, item.sample()])),
        }
  }

  function anyType(depth: number) {
    if (random.chance(0.55)) return plainType(depth)
    const drawn = Array.from({ length: random.pick([1, 2, 3, 5]) }, () => plainType(depth))
    const nullable = random.chance(0.5) ? [{ json: 'null', branch: 'null' }] : []
    const branches = [...new Map([...nullable, ...drawn].map((type) => [type.branch, type])).values()]
    const sample = () => {
      const type = random.pick(branches)
      return type.branch === 'null' ? 'null' : objectOf([[`"${type.branch}"`, type.sample()]])
    }
    return { json: branches.map(({ json }) => json), sample }
  }

  const next = {
    json: ['null', name],
    sample: () => (random.chance(0.2) ? `{"${name}":${root.sample()}}` : 'null'),
  }
  const references = imported.map((file, at) => [`ref${at}`, { json: file.name, sample: file.sample }])
  const root = record(name, [...fieldsAt(0), ...references, ['next', next]])
  return { name, schema: JSON.stringify(root.json), sample: root.sample }
}
