/** Compares validity, printed text and compatibility verdicts with those of Apache Avro for Java, on generated pairs. */
import { loadParser } from '../../../../src/serde/formats.ts'
import { InvalidSchemaError } from '../../../../src/serde/schema.ts'
import { chooser } from '../../../serde/generated/random.ts'
import { executeSync } from '../../../support/processes.ts'
import { java } from '../programs.ts'

/** Java gives no verdict on some of these, and at least 5,000 must remain. */
const VALID_PAIRS = 6000
const DEFAULTS = {
  null: null,
  boolean: true,
  int: -7,
  long: 2 ** 40,
  float: 1.5,
  double: 1e-7,
  bytes: 'ÿ',
  string: 'a\n"é',
  array: [],
  map: {},
}
const PRIMITIVES = Object.keys(DEFAULTS).slice(0, 8)
const NAMES = ['A', 'B', 'C', 'D', 'E', 'F', 'G', 'H', 'x.A', 'x.B', 'y.z.A', 'y.z.C']
const FIELDS = ['a', 'b', 'c', 'd', 'e']
const SYMBOLS = ['P', 'Q', 'R']

const { chance, pick, some, shuffled } = chooser(43)
const sometimes = (probability: number, attributes: object) => (chance(probability) ? attributes : {})
const inAnyOrder = (object: object) => Object.fromEntries(shuffled(Object.entries(object)))
const annotations = () => ({
  ...sometimes(0.1, { doc: 'a "doc"' }),
  ...sometimes(0.1, { extra: pick([1, 2.5, 1.25e21, [null], { b: 1, a: 'x' }]) }),
})

function named(type: string, known: string[]) {
  const name = pick(NAMES.filter((other) => !known.includes(other))) ?? 'Z'
  known.push(name)
  return {
    type,
    name,
    ...annotations(),
    ...sometimes(0.15, { namespace: pick(['x', 'n', '']) }),
    ...sometimes(0.2, { aliases: some(NAMES, 0.15) }),
  }
}

function generateField(name: string, depth: number, known: string[]) {
  const type = generate(depth - 1, known)
  const branch = Array.isArray(type) ? pick(type) : type
  const fitting = branch?.symbols?.[0] ?? DEFAULTS[branch?.type ?? branch]
  return inAnyOrder({
    ...{ name, type, ...annotations() },
    ...sometimes(0.5, { default: chance(0.02) ? pick(Object.values(DEFAULTS)) : fitting }),
    ...sometimes(0.12, {
      aliases: some(
        FIELDS.filter((other) => other !== name),
        0.3,
      ),
    }),
    ...sometimes(0.05, { order: pick(['ascending', 'descending', 'ignore']) }),
  })
}

function generate(
  depth: number,
  known: string[],
  kinds = [
    'primitive',
    'primitive',
    'logical',
    'enum',
    'fixed',
    'name',
    'array',
    'map',
    'union',
    'union',
    'record',
  ],
) {
  switch (depth <= 0 ? 'primitive' : pick(kinds)) {
    case 'logical':
      return pick([
        { type: 'long', logicalType: pick(['timestamp-millis', 'timestamp-micros']) },
        { scale: pick([1, 2]), type: 'bytes', precision: 9, logicalType: 'decimal' },
        { type: 'int' },
      ])
    case 'enum':
      return inAnyOrder({
        ...named('enum', known),
        symbols: ['O', ...some(SYMBOLS)],
        ...sometimes(0.3, { default: 'O' }),
      })
    case 'fixed':
      return inAnyOrder({ ...named('fixed', known), size: pick([1, 2]) })
    case 'name':
      return pick(known) ?? 'null'
    case 'array':
      return { items: generate(depth - 1, known), type: 'array', ...annotations() }
    case 'map':
      return { type: 'map', values: generate(depth - 1, known) }
    case 'union':
      return [
        ...some(['null']),
        ...some([['primitive'], ['record', 'name'], ['record', 'enum'], ['array', 'map', 'fixed']]).map(
          (choice) => generate(depth, known, choice),
        ),
      ]
    case 'record':
      return inAnyOrder({
        ...named('record', known),
        fields: some(FIELDS).map((name) => generateField(name, depth, known)),
      })
    default:
      return pick(PRIMITIVES)
  }
}

/** Edits a few places, as a new version of a schema would. */
function mutate(type) {
  if (chance(0.04))
    return pick([
      generate(1, []),
      ['null', type].flat(),
      Array.isArray(type) ? (pick(type) ?? type) : pick(PRIMITIVES),
    ])
  if (typeof type === 'string')
    return chance(0.15)
      ? ({ int: 'long', long: 'float', float: 'double', double: 'int', string: 'bytes' }[type] ?? type)
      : type
  if (Array.isArray(type)) return [...some(type, 0.9).map(mutate), ...some([pick(PRIMITIVES)], 0.1)]
  const next = { ...type }
  if (next.name && chance(0.08))
    Object.assign(next, { name: pick(NAMES) }, sometimes(0.6, { aliases: [type.name] }))
  if (next.symbols && chance(0.4)) next.symbols = ['O', ...some(SYMBOLS)]
  if (next.size && chance(0.2)) next.size++
  for (const key of ['items', 'values']) if (next[key]) next[key] = mutate(next[key])
  if (next.fields)
    next.fields = [
      ...some(next.fields, 0.92).map((field) => {
        const changed = mutate(field.type)
        const renamed = sometimes(0.06, {
          name: `${field.name}2`,
          ...sometimes(0.7, { aliases: [field.name] }),
        })
        return {
          ...field,
          type: changed,
          ...renamed,
          ...(JSON.stringify(changed) !== JSON.stringify(field.type) && { default: undefined }),
        }
      }),
      ...some(['f'], 0.25).map((name) => generateField(name, 2, [])),
    ]
  return next
}

export async function compareWithJava(): Promise<boolean> {
  const parse = await loadParser('AVRO')
  const parsed = (text: string) => {
    try {
      return parse(text, [])
    } catch (error) {
      if (error instanceof InvalidSchemaError) return undefined
      throw error
    }
  }
  const cases = []
  for (let valid = 0; valid < VALID_PAIRS;) {
    const first = generate(3, [], chance(0.8) ? ['record'] : undefined)
    const texts = shuffled([first, mutate(first)]).map((schema) => JSON.stringify(schema))
    if (texts[0] === texts[1]) continue
    const [reader, writer] = texts.map(parsed)
    const found =
      reader && writer && reader.incompatibilities(writer, { policy: 'STRICT', proposed: 'reader' })
    const verdict = !found ? 'INVALID' : found.length === 0 ? 'COMPATIBLE' : 'INCOMPATIBLE'
    cases.push({
      texts,
      verdict,
      ours: [verdict, reader?.canonical ?? 'INVALID', writer?.canonical ?? 'INVALID'].join('\t'),
    })
    if (found) valid++
  }
  const command = java('AvroOracle')
  const input = cases.map(({ texts }) => `${texts.join('\t')}\n`).join('')
  const theirs = executeSync(command, { input }).split('\n')
  const all = cases.map((one, index) => ({ ...one, theirs: theirs[index] }))
  // Java cannot resolve some names and defaults that lead back to a record that is still being defined.
  const isRefusedByJavaOnly = (one) =>
    one.ours !== one.theirs &&
    one.theirs.split('\t').every((part, index) => part === 'INVALID' || part === one.ours.split('\t')[index])
  // Java's checker throws if a field's name and alias both match, even in a union branch that does not apply.
  const judged = all.filter((one) => !one.theirs.startsWith('THROWS'))
  const compared = judged.filter((one) => !isRefusedByJavaOnly(one))
  const differing = compared.filter((one) => one.ours !== one.theirs)
  for (const one of differing
    .sort((a, b) => a.ours.length + a.theirs.length - b.ours.length - b.theirs.length)
    .slice(0, 5))
    console.log(`  input:  ${one.texts.join('\t')}\n  Sluice: ${one.ours}\n  Java:   ${one.theirs}\n`)
  const counts = [...Map.groupBy(compared, ({ verdict }) => verdict)].map(
    ([verdict, list]) => `${list.length} ${verdict.toLowerCase()}`,
  )
  console.log(`Avro: ${differing.length} of ${compared.length} pairs differ from Java (${counts.join(', ')})`)
  console.log(
    `Avro: in ${judged.length - compared.length} more pairs Java refuses a schema that Sluice accepts, and in ${all.length - judged.length} it throws`,
  )
  return differing.length === 0 && compared.filter(({ verdict }) => verdict !== 'INVALID').length >= 5000
}
