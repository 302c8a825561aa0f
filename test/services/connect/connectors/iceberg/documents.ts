/** Arbitrary JSON documents, and the rule by which a reader rebuilds one from its row. */
import * as fc from 'fast-check'

/** The configs that `sluice topic table` chooses for the rows. */
export const TABLE_DEFAULTS = {
  'iceberg.tables.kafka-column': '_kafka',
  'iceberg.tables.overflow-column': '_overflow',
  'iceberg.tables.default-partition-by': 'day(_kafka.timestamp)',
  'behavior.on.null.values': 'write',
}

/** Few, so that their types change, and with all that could collide. */
const names = fc.constantFrom(
  ...[
    'a',
    'A',
    'b',
    'c',
    'a.b',
    'a/b',
    '~0',
    '',
    ' ',
    'é',
    '\ud83d',
    '7',
    'sku-12345',
    'element',
    'constructor',
  ],
  ...['_kafka', '_KAFKA', '_kafka.topic', '_kafka.timestamp_day', '_overflow'],
)
const scalars = fc.oneof(
  fc.constantFrom(
    null,
    true,
    false,
    '',
    '1',
    'ok 😀'.slice(0, 4),
    10,
    9.5,
    0.1 + 0.2,
    1e300,
    Number.MAX_SAFE_INTEGER,
  ),
  fc.string({ unit: 'grapheme', maxLength: 3 }),
  fc.integer(),
)
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 4, depthSize: 'medium' },
    scalars,
    fc.array(tie('value'), { maxLength: 3 }),
    fc.dictionary(names, tie('value'), { maxKeys: 4, noNullPrototype: true }),
  ),
}))
const documents = fc.oneof(
  { weight: 9, arbitrary: fc.dictionary(names, value, { maxKeys: 6, noNullPrototype: true }) },
  value,
)

export const sampleDocuments = async (seed: number, count: number) =>
  (await fc.sample(documents, { seed, numRuns: count })).map((one) => one ?? {})

/** A table does not tell a null field from an absent one. */
export function withoutNulls(json) {
  if (Array.isArray(json)) return json.map((item) => withoutNulls(item ?? null))
  if (typeof json !== 'object' || json === null) return json
  return Object.fromEntries(
    Object.entries(json).flatMap(([name, field]) => (field == null ? [] : [[name, withoutNulls(field)]])),
  )
}

/** Each value of the overflow column replaces what the columns have at its pointer. */
export function rebuild({ _kafka, _overflow, ...columns }) {
  const root = { '': columns }
  for (const [pointer, value] of Object.entries(JSON.parse(_overflow ?? '{}'))) {
    const steps = pointer.split('/').map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'))
    steps.slice(0, -1).reduce((parent, step) => parent[step], root)[steps.at(-1)] = value
  }
  return withoutNulls(root[''])
}
