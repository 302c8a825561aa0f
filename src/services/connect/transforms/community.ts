/** The transforms of kafka-connect-transform-common that published configs use. */
import { assert } from '../../../common/assert.ts'
import {
  DataError,
  defineConfig,
  defineTransform,
  getField,
  key,
  type StructSchema,
  schemas,
  setField,
  Timestamp,
} from '../api/index.ts'
import { LOGICAL_NAMES } from '../api/schema.ts'
import { cached, perSchema } from '../converters/values.ts'
import { partOf, requireStruct, withFields } from './operand.ts'

const PACKAGE = 'com.github.jcustenborder.kafka.connect.transform.common'

const lower = (word: string): string => word.toLowerCase()
const capitalized = (word: string): string => word.slice(0, 1).toUpperCase() + lower(word.slice(1))

/** Guava's `CaseFormat`. Without a separator, each capital starts a word. */
const CASES = {
  LOWER_HYPHEN: { separator: '-', word: lower },
  LOWER_UNDERSCORE: { separator: '_', word: lower },
  LOWER_CAMEL: { separator: '', word: (word, index) => (index === 0 ? lower : capitalized)(word) },
  UPPER_CAMEL: { separator: '', word: capitalized },
  UPPER_UNDERSCORE: { separator: '_', word: (word) => word.toUpperCase() },
} satisfies Record<string, { separator: string; word(word: string, index: number): string }>

type Case = keyof typeof CASES

function changeCase(topic: string, from: Case, to: Case): string {
  if (from === to) return topic
  const words = topic.split(CASES[from].separator || /(?=[A-Z])/)
  const { separator, word } = CASES[to]
  // Between its two lower cases, Guava replaces only the separators.
  return (word === CASES[from].word ? words : words.map(word)).join(separator)
}

const changeTopicCase = defineTransform({
  name: `${PACKAGE}.ChangeTopicCase`,
  config: defineConfig({
    from: key.choice(Object.keys(CASES) as Case[], { doc: 'The case of the topic.' }),
    to: key.choice(Object.keys(CASES) as Case[], { doc: 'The case of the new topic.' }),
  }),
  create({ from, to }) {
    const topics = new Map<string, string>()
    return (record) => ({
      ...record,
      topic: cached(topics, record.topic, () => changeCase(record.topic, from, to)),
    })
  },
})

const extractTimestamp = defineTransform({
  name: `${PACKAGE}.ExtractTimestamp$Value`,
  config: defineConfig({
    'field.name': key.string({ doc: "The field that becomes the record's timestamp." }),
  }),
  create:
    ({ 'field.name': name }) =>
    (record) => {
      const field = getField(requireStruct(partOf(record, 'value')), name)
      const ms =
        field instanceof Timestamp
          ? field.toDate().getTime()
          : typeof field === 'bigint'
            ? Number(field)
            : field
      if (Number.isSafeInteger(ms) && (ms as number) >= 0) return { ...record, timestampMs: ms as number }
      throw new DataError(`Field ${name} must be a timestamp or a count of milliseconds, and not before 1970`)
    },
})

const timestampNowField = defineTransform({
  name: `${PACKAGE}.TimestampNowField$Value`,
  config: defineConfig({ fields: key.list({ doc: 'The fields to set to the current time.' }) }),
  create({ fields }, context) {
    assert(context !== undefined, 'TimestampNowField needs a clock')
    const schemaOf = perSchema((schema: StructSchema) => {
      const kept = schema.fields.filter(
        (field) => !fields.includes(field.name) || field.schema.name === LOGICAL_NAMES.timestamp.millis,
      )
      const added = fields.filter((name) => !kept.some((field) => field.name === name))
      return withFields(schema, [...kept, ...added.map((name) => ({ name, schema: schemas.timestamp() }))])
    })

    return (record) => {
      if (record.value === null) return record
      const operand = partOf(record, 'value')
      const value = { ...requireStruct(operand) }
      const now = Timestamp.from(new Date(context.clock.wallMs()))
      for (const name of fields) setField(value, name, now)
      return { ...record, value, valueSchema: operand.schema && schemaOf(operand.schema as StructSchema) }
    }
  },
})

export const COMMUNITY_TRANSFORMS = [changeTopicCase, extractTimestamp, timestampNowField]
