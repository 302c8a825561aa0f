/** Confluent's transforms that drop or route records by their content. */
import { messageOf } from '../../../common/errors.ts'
import {
  type ConnectRecord,
  type Data,
  DataError,
  defineConfig,
  defineTransform,
  key,
  type Schema,
} from '../api/index.ts'
import { perSchema } from '../converters/values.ts'
import { compileCondition, compilePath, fieldPath } from './json-path.ts'
import { PARTS, partOf } from './operand.ts'

const PACKAGE = 'io.confluent.connect.transforms'

function problemOf(compile: () => unknown): string | undefined {
  try {
    return void compile()
  } catch (error) {
    return messageOf(error)
  }
}

const filterConfig = defineConfig({
  'filter.condition': key.string({
    doc: 'A JSON path such as $[?(@.amount < 42)].',
    check: (text) => problemOf(() => compileCondition(text)),
  }),
  'filter.type': key.choice(['include', 'exclude'], { doc: 'For the records that match.' }),
  'missing.or.null.behavior': key.choice(['fail', 'include', 'exclude'], {
    doc: 'For a record that lacks a field of the condition.',
    default: 'fail',
  }),
})

const filter = PARTS.map(({ part, suffix }) =>
  defineTransform({
    name: `${PACKAGE}.Filter${suffix}`,
    config: filterConfig,
    create({ 'filter.condition': text, 'filter.type': type, 'missing.or.null.behavior': behavior }) {
      const condition = compileCondition(text)
      return (record) => {
        const result = condition(partOf(record, part))
        if (typeof result === 'boolean') return result === (type === 'include') ? record : null
        if (behavior !== 'fail') return behavior === 'include' ? record : null
        throw new DataError(
          `The ${part} has no ${result.path}, or it is null. Set missing.or.null.behavior to say what such records mean`,
        )
      }
    },
  }),
)

const nullFilter = defineTransform({
  name: 'io.confluent.transforms.NullFilter',
  config: defineConfig({}),
  create: () => (record) => (record.value === null ? null : record),
})

const tombstoneHandler = defineTransform({
  name: `${PACKAGE}.TombstoneHandler`,
  config: defineConfig({
    behavior: key.choice(['ignore', 'warn', 'fail'], {
      doc: 'ignore and warn drop a tombstone.',
      default: 'warn',
    }),
  }),
  create({ behavior }, context) {
    let count = 0
    return (record) => {
      if (record.value !== null) return record
      if (behavior === 'fail') throw new DataError('The record is a tombstone')
      if (behavior === 'warn' && Number.isInteger(Math.log10(++count)))
        context?.log.warn(`Dropped a tombstone of topic ${record.topic}. Dropped so far: ${count}`)
      return null
    }
  },
})

const dropConfig = defineConfig({
  'schema.behavior': key.choice(['nullify', 'retain', 'validate', 'force_optional'], {
    doc: 'What becomes of the schema. validate requires that it is optional.',
    default: 'nullify',
  }),
})

const drop = PARTS.map(({ part, suffix }) =>
  defineTransform({
    name: `${PACKAGE}.Drop${suffix}`,
    config: dropConfig,
    create({ 'schema.behavior': behavior }) {
      const schemaOf = perSchema((schema: Schema): Schema => {
        if (behavior === 'validate' && !schema.optional)
          throw new DataError(`The schema of the ${part} is not optional`)
        return behavior === 'force_optional' ? { ...schema, optional: true } : schema
      })
      return (record) => {
        const { schema } = partOf(record, part)
        return {
          ...record,
          [part]: null,
          [`${part}Schema`]: schema && behavior !== 'nullify' ? schemaOf(schema) : null,
        }
      }
    },
  }),
)

const topicKeys = {
  field: key.string({ doc: 'The field with the topic. The default is the whole key or value.', default: '' }),
  'field.format': key.choice(['PLAIN', 'JSON_PATH'], { doc: 'How field is written.', default: 'PLAIN' }),
  'skip.missing.or.null': key.boolean({ doc: 'A record without the field keeps its topic.', default: false }),
}

function routeTo(record: ConnectRecord, topic: Data | undefined, maySkip: boolean): ConnectRecord {
  if (typeof topic === 'string' && topic !== '') return { ...record, topic }
  if (topic != null) throw new DataError('The new topic is empty, or not a string')
  if (maySkip) return record
  throw new DataError(
    'The new topic is missing or null. With skip.missing.or.null=true, such a record keeps its topic',
  )
}

const extractTopic = PARTS.map(({ part, suffix }) =>
  defineTransform({
    name: `${PACKAGE}.ExtractTopic${suffix}`,
    config: defineConfig(topicKeys, {
      check: ({ field, 'field.format': format }) =>
        format === 'JSON_PATH' ? { field: problemOf(() => compilePath(field)) } : {},
    }),
    create({ field, 'field.format': format, 'skip.missing.or.null': maySkip }) {
      const path = format === 'JSON_PATH' ? compilePath(field) : fieldPath(field === '' ? [] : [field])
      return (record) => routeTo(record, path(partOf(record, part)), maySkip)
    },
  }),
)

const extractTopicFromHeader = defineTransform({
  name: `${PACKAGE}.ExtractTopic$Header`,
  config: defineConfig({
    ...topicKeys,
    field: key.string({ doc: 'The header with the topic.' }),
    'field.format': key.choice(['PLAIN'], { doc: 'How field is written.', default: 'PLAIN' }),
  }),
  create:
    ({ field, 'skip.missing.or.null': maySkip }) =>
    (record) =>
      routeTo(record, record.headers?.findLast((header) => header.key === field)?.value, maySkip),
})

export const CONFLUENT_TRANSFORMS = [
  ...filter,
  nullFilter,
  tombstoneHandler,
  ...drop,
  ...extractTopic,
  extractTopicFromHeader,
]
