/** Generates the files of a Protobuf schema. */
import { BOOLEANS, BYTES, DOUBLES, FLOATS, integers, KEYS, listOf, objectOf, STRINGS } from './extremes.ts'

const quoted = (texts: readonly string[]) => texts.map((text) => `"${text}"`)
const BASE64 = quoted(BYTES.map((bytes) => bytes.toString('base64')))
const INTEGERS = ['int', 'sint', 'sfixed', 'uint', 'fixed'].flatMap((kind) =>
  [32, 64].map((bits) => [`${kind}${bits}`, quoted(integers(bits, !/^[uf]/.test(kind)))]),
)
const MAP_KEYS = [...INTEGERS, ['string', KEYS], ['bool', quoted(BOOLEANS)]]
const SCALARS = [
  ...INTEGERS,
  ...Object.entries({ bool: BOOLEANS, string: STRINGS, bytes: BASE64, float: FLOATS, double: DOUBLES }),
]

const google = (name: string, file: string, samples) => [
  `google.protobuf.${name}`,
  samples,
  `google/protobuf/${file}.proto`,
]
const WELL_KNOWN = [
  google(
    'Timestamp',
    'timestamp',
    quoted(['0001-01-01T00:00:00Z', '1969-12-31T23:59:59.999999999Z', '9999-12-31T23:59:59.5Z']),
  ),
  google('Duration', 'duration', quoted(['0s', '100s', '-0.000000001s', '315576000000s'])),
  google('Int64Value', 'wrappers', quoted(integers(64))),
  google('StringValue', 'wrappers', STRINGS),
  google('FloatValue', 'wrappers', FLOATS),
  google('Struct', 'struct', ['{}', '{"a":[null,1.5,"NaN",true,{"b":null}]}']),
  google('Value', 'struct', ['null', '0', '"1"', '[]', '{"null_value":false}']),
  google('FieldMask', 'field_mask', quoted(['', 'a.b,c'])),
  [
    'confluent.type.Decimal',
    [
      '{"value":"AA==","precision":1}',
      '{"value":"A94=","precision":3,"scale":2}',
      '{"value":"+w==","precision":1,"scale":-2}',
      '{"value":"gAAAAAAAAAAAAAAAAAAAAA==","precision":39,"scale":40}',
    ],
    'confluent/type/decimal.proto',
  ],
]
const FIELD_NAMES = ['id', 'unit_price', 'value', 'seconds', 'note', 'tags']

/** A type is `{ name, sample }`. */
export function protobufFile(random, index: number, imported) {
  const imports = new Set(['google/protobuf/descriptor.proto', ...imported.map(({ name }) => name)])
  const publicFiles = random.some(imported, 0.3)
  const withReexported = (files) => [...new Set(files.flatMap((file) => [file, ...file.reexported]))]
  const visible = withReexported(imported)
  const declarations = [
    'enum Kind { NONE = 0; NaN = 1; LOW = -2147483648; }',
    `extend google.protobuf.FieldOptions { string label = ${50_000 + index}; }`,
  ]
  let messageCount = 0

  function anyType(depth: number) {
    const kind = random.pick([
      'scalar',
      'scalar',
      'known',
      'known',
      'enum',
      ...(depth < 2 ? ['message'] : []),
    ])
    if (kind === 'message') return message(`M${messageCount++}`, depth + 1, [])
    if (kind === 'enum') return { name: 'Kind', sample: () => random.pick(['"NONE"', '"NaN"', '"LOW"', '7']) }
    const [name, samples, file] = random.pick(kind === 'scalar' ? SCALARS : WELL_KNOWN)
    if (file) imports.add(file)
    return { name, sample: () => random.pick(samples) }
  }

  function field(name: string, type) {
    const label = random.pick(['', '', 'optional', 'repeated', 'map', 'oneof'])
    const [keyType, keys] = random.pick(MAP_KEYS)
    const someKeys = () => random.some(keys, 0.25)
    if (label === 'map') {
      const sample = () => objectOf(someKeys().map((key) => [key, type.sample()]))
      return { name, type: `map<${keyType}, ${type.name}>`, sample }
    }
    if (label === 'oneof') return { name, type: type.name, sample: type.sample, isChoice: true }
    const sample = label === 'repeated' ? () => listOf(someKeys().map(() => type.sample())) : type.sample
    return { name, type: `${label} ${type.name}`, sample }
  }

  function options(): string {
    const custom = random.some(visible, 0.3).map((file) => `(${file.optionName}) = "a"`)
    const all = [...custom, ...random.some(['deprecated = true'], 0.1)]
    return all.length > 0 ? ` [${all.join(', ')}]` : ''
  }

  function message(name: string, depth: number, more) {
    const fields = [...random.some(FIELD_NAMES, 0.6).map((one) => field(one, anyType(depth))), ...more]
    const choices = fields.filter(({ isChoice }) => isChoice)
    const others = fields.filter(({ isChoice }) => !isChoice)
    const lines = (some) =>
      some.map((one) => `${one.type} ${one.name} = ${fields.indexOf(one) + 1}${options()};`).join(' ')
    const oneof = choices.length > 0 ? `oneof choice { ${lines(choices)} }` : ''
    // The file's main message is complete last, and must come first.
    declarations.unshift(`message ${name} { ${lines(others)} ${oneof} }`)

    const sample = () => {
      const set = [...others, ...random.shuffled(choices).slice(0, 1)].filter(({ odds = 0.85 }) =>
        random.chance(odds),
      )
      return objectOf(set.map((one) => [`"${one.name}"`, one.sample()]))
    }
    return { name, sample }
  }

  const references = visible.map((file, at) => ({
    name: `ref${at}`,
    type: file.typeName,
    sample: file.sample,
  }))
  const root = message('File', 0, [
    ...references,
    { name: 'next', type: 'File', odds: 0.2, sample: () => root.sample() },
  ])
  const isPublic = (path: string) => publicFiles.some(({ name }) => name === path)
  const header = random
    .shuffled([...imports])
    .map((path) => `import ${isPublic(path) ? 'public ' : ''}"${path}";`)
  return {
    name: `p${index}/file.proto`,
    typeName: `p${index}.File`,
    optionName: `p${index}.label`,
    reexported: withReexported(publicFiles),
    schema: ['syntax = "proto3";', `package p${index};`, ...header, ...declarations].join('\n'),
    sample: root.sample,
  }
}
