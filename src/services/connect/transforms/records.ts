/** The transforms that route or drop records or change their headers, and the predicates. */
import { messageOf } from '../../../common/errors.ts'
import {
  ConfigError,
  DataError,
  defineConfig,
  definePredicate,
  defineTransform,
  getField,
  key,
  type StructSchema,
} from '../api/index.ts'
import { compilePattern, patternProblem } from '../config/patterns.ts'
import { cached, perSchema } from '../converters/values.ts'
import { dateFormatter, datePatternProblem } from './date-format.ts'
import { fieldSchema, fieldsOf, PACKAGE, PARTS, replacesNull, withFields } from './operand.ts'

const nonEmpty = (items: readonly string[]): string | undefined =>
  items.length > 0 ? undefined : 'must not be empty'

export const regexRouter = defineTransform({
  name: `${PACKAGE}.RegexRouter`,
  config: defineConfig({
    regex: key.string({ doc: 'Must match the whole topic.', check: patternProblem }),
    replacement: key.string({ doc: 'The new topic, with $1 for the first group.' }),
  }),
  create({ regex, replacement }) {
    const pattern = compilePattern(regex)
    const topics = new Map<string, string>()
    const route = (topic: string): string => {
      if (!pattern.matches(topic)) return topic
      try {
        return pattern.replace(topic, replacement, 1)
      } catch (error) {
        throw new ConfigError(
          'replacement',
          `refers to a group that regex does not have: ${messageOf(error)}`,
        )
      }
    }
    return (record) => ({ ...record, topic: cached(topics, record.topic, () => route(record.topic)) })
  },
})

export const timestampRouter = defineTransform({
  name: `${PACKAGE}.TimestampRouter`,
  config: defineConfig({
    'topic.format': key.string({ doc: 'The new topic.', default: `\${topic}-\${timestamp}` }),
    'timestamp.format': key.string({
      doc: 'A SimpleDateFormat pattern.',
      default: 'yyyyMMdd',
      check: datePatternProblem,
    }),
  }),
  create(config) {
    const format = dateFormatter(config['timestamp.format'])
    return (record) => {
      const { topic, timestampMs } = record
      if (timestampMs === undefined) throw new DataError('The record has no timestamp')
      return {
        ...record,
        topic: config['topic.format'].replace(/\$\{(topic|timestamp)\}/g, (_, name) =>
          name === 'topic' ? topic : format(timestampMs),
        ),
      }
    }
  },
})

const filter = defineTransform({
  name: `${PACKAGE}.Filter`,
  config: defineConfig({}),
  create: () => () => null,
})

const insertHeader = defineTransform({
  name: `${PACKAGE}.InsertHeader`,
  config: defineConfig({
    header: key.string({ doc: "The header's name." }),
    'value.literal': key.string({ doc: 'Its value.' }),
  }),
  create: (config) => (record) => ({
    ...record,
    headers: [...(record.headers ?? []), { key: config.header, value: config['value.literal'] }],
  }),
})

const dropHeaders = defineTransform({
  name: `${PACKAGE}.DropHeaders`,
  config: defineConfig({ headers: key.list({ doc: 'The names to remove.', check: nonEmpty }) }),
  create:
    ({ headers }) =>
    (record) => ({ ...record, headers: record.headers?.filter((header) => !headers.includes(header.key)) }),
})

const headerFromConfig = defineConfig(
  {
    fields: key.list({ doc: 'The fields to turn into headers.', check: nonEmpty }),
    headers: key.list({ doc: "The headers' names, in the same order.", check: nonEmpty }),
    operation: key.choice(['move', 'copy'], { doc: 'Whether the fields are removed.' }),
    'replace.null.with.default': replacesNull,
  },
  {
    check: ({ fields, headers }) =>
      fields.length === headers.length ? {} : { headers: 'must have as many items as fields' },
  },
)

const headerFrom = PARTS.map(({ part, suffix }) =>
  defineTransform({
    name: `${PACKAGE}.HeaderFrom${suffix}`,
    config: headerFromConfig,
    create({ fields, headers: names, operation, 'replace.null.with.default': usesDefaults }) {
      const schemaOf = perSchema((schema: StructSchema) =>
        withFields(
          schema,
          schema.fields.filter(({ name }) => !fields.includes(name)),
        ),
      )
      return (record) => {
        const schema = record[`${part}Schema`] ?? null
        const entries = fieldsOf({ schema, value: record[part] ?? null }, usesDefaults)
        const struct = Object.fromEntries(entries)
        const added = fields.map((name, index) => ({
          key: names[index] as string,
          value: getField(struct, name),
          schema: schema && fieldSchema(schema, name),
        }))
        const headers = [...(record.headers ?? []), ...added]
        if (operation === 'copy') return { ...record, headers }
        const rest = Object.fromEntries(entries.filter(([name]) => !fields.includes(name)))
        return {
          ...record,
          headers,
          [part]: rest,
          [`${part}Schema`]: schema && schemaOf(schema as StructSchema),
        }
      }
    },
  }),
)

export const RECORD_TRANSFORMS = [
  regexRouter,
  timestampRouter,
  filter,
  insertHeader,
  dropHeaders,
  ...headerFrom,
]

export const topicNameMatches = definePredicate({
  name: `${PACKAGE}.predicates.TopicNameMatches`,
  config: defineConfig({
    pattern: key.string({ doc: 'Must match the whole topic.', check: patternProblem }),
  }),
  create(config) {
    const pattern = compilePattern(config.pattern)
    const results = new Map<string, boolean>()
    return ({ topic }) => cached(results, topic, () => pattern.matches(topic))
  },
})

export const PREDICATES = [
  topicNameMatches,
  definePredicate({
    name: `${PACKAGE}.predicates.HasHeaderKey`,
    config: defineConfig({ name: key.string({ doc: "The header's name." }) }),
    create:
      ({ name }) =>
      ({ headers = [] }) =>
        headers.some((header) => header.key === name),
  }),
  definePredicate({
    name: `${PACKAGE}.predicates.RecordIsTombstone`,
    config: defineConfig({}),
    create:
      () =>
      ({ value }) =>
        value === null,
  }),
]
