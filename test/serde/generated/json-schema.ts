/** Generates the files of a JSON Schema. */
import { BOOLEANS, integers, KEYS, listOf, objectOf, STRINGS } from './extremes.ts'

const SCALARS = [
  [{ type: 'null' }, ['null']],
  [{ type: 'boolean' }, BOOLEANS],
  [{ type: 'integer' }, [...integers(64), ...integers(128)]],
  [{ type: 'number' }, ['9.90', '-0.0', '1e21', '5e-324', '0.12345678901234567890123456789']],
  [{ type: 'number', minimum: 0, multipleOf: 0.01 }, ['0', '0.07', '140.80']],
  [{ type: ['string', 'null'], maxLength: 20 }, [...STRINGS, 'null']],
  [{ type: 'string', format: 'date-time' }, ['"2026-01-02T03:04:05.123456789+01:00"']],
  [{ type: 'string', pattern: '^[a-z]*$' }, ['""', '"abc"']],
  [{ enum: ['GRÜN', 1, null] }, ['"GRÜN"', '1', 'null']],
  [true, ['{"anything":[{"at":"all"}]}', '1.0']],
]
const DISTINCT = Object.entries({ null: 'null', boolean: 'true', integer: '1', string: '"a"' }).map(
  ([type, text]) =>
    () => ({ json: { type }, sample: () => text }),
)
const NEVER_SAMPLED = { oneOf: [{ const: 'never' }, { anyOf: [{ const: -77 }, { const: -78 }] }] }
const PROPERTY_NAMES = ['id', '200', 'größe', 'constructor', 'type']

/** A type is `{ json, sample }`. */
export function jsonSchemaFile(random, index: number, imported) {
  function object(depth: number, more = []) {
    const properties = [...random.some(PROPERTY_NAMES, 0.6).map((name) => [name, anyType(depth)]), ...more]
    const required = random.some(properties.map(([name]) => name).filter((name) => name !== 'next'))
    const json = {
      type: 'object',
      properties: Object.fromEntries(properties.map(([name, type]) => [name, type.json])),
      ...(required.length > 0 && { required }),
      ...random.pick([{}, { additionalProperties: false }, { additionalProperties: true }]),
    }
    const isSet = ([name]) => required.includes(name) || random.chance(name === 'next' ? 0.2 : 0.7)
    return {
      json,
      sample: () => objectOf(properties.filter(isSet).map(([name, type]) => [`"${name}"`, type.sample()])),
    }
  }

  /** Nests `oneOf` and `anyOf` at random. `makers` return types that share no value. */
  function combined(keyword: string, makers) {
    if (makers.length === 1) return makers[0]()
    const split = random.pick([1, makers.length - 1])
    const branches = [makers.slice(0, split), makers.slice(split)].map((some) =>
      combined(random.pick(['oneOf', 'anyOf']), some),
    )
    return {
      json: { [keyword]: branches.map(({ json }) => json) },
      sample: () => random.pick(branches).sample(),
    }
  }

  function anyType(depth: number) {
    const kind =
      depth < 3 && random.chance(0.5)
        ? random.pick(['object', 'array', 'map', 'anyOf', 'allOf', 'oneOf', 'not'])
        : 'scalar'
    if (kind === 'object') return object(depth + 1)
    if (kind === 'oneOf') return combined('oneOf', random.shuffled([...DISTINCT, () => object(depth + 1)]))
    if (kind === 'scalar') {
      const [json, samples] = random.pick(SCALARS)
      return { json, sample: () => random.pick(samples) }
    }

    const item = anyType(depth + 1)
    const keys = () => random.some(KEYS, 0.25)
    if (kind === 'allOf') return { json: { allOf: [item.json] }, sample: item.sample }
    if (kind === 'not') return { json: { allOf: [item.json], not: NEVER_SAMPLED }, sample: item.sample }
    if (kind === 'array')
      return {
        json: { type: 'array', items: item.json },
        sample: () => listOf(keys().map(() => item.sample())),
      }
    if (kind === 'map')
      return {
        json: { type: 'object', additionalProperties: item.json },
        sample: () => objectOf(keys().map((key) => [key, item.sample()])),
      }
    const other = anyType(depth + 1)
    return { json: { anyOf: [item.json, other.json] }, sample: () => random.pick([item, other]).sample() }
  }

  const references = imported.map((file, at) => [
    `ref${at}`,
    { json: { $ref: file.name }, sample: file.sample },
  ])
  const root = object(0, [...references, ['next', { json: { $ref: '#' }, sample: () => root.sample() }]])
  return { name: `file${index}.json`, schema: JSON.stringify(root.json), sample: root.sample }
}
