/** Debezium's ByLogicalTableRouter, which sends the events of several tables to one topic. */
import { isEnvelope } from '../../api/debezium.ts'
import {
  type ConfigOf,
  type ConnectRecord,
  defineConfig,
  defineTransform,
  isStruct,
  key,
  type Schema,
  type StructSchema,
  schemas,
} from '../../api/index.ts'
import { patternProblem } from '../../config/patterns.ts'
import { cached, perSchema } from '../../converters/values.ts'
import { withFields } from '../operand.ts'
import { createRenamer, toAvroName } from './names.ts'

const routerConfig = defineConfig(
  {
    'topic.regex': key.string({ doc: 'Must match the whole topic.', check: patternProblem }),
    'topic.replacement': key.string({ doc: 'The new topic, with $1 for the first group.' }),
    'key.enforce.uniqueness': key.boolean({ doc: 'Add the original topic to the key.', default: true }),
    'key.field.name': key.string({ doc: "The key's new field.", default: '__dbz__physicalTableIdentifier' }),
    'key.field.regex': key.string({ doc: 'Matches the original topic.', default: '', check: patternProblem }),
    'key.field.replacement': key.string({ doc: "The value of the key's new field.", default: '' }),
    'schema.name.adjustment.mode': key.choice(['none', 'avro'], {
      doc: 'avro replaces the characters that Avro does not allow in the names of schemas.',
      default: 'none',
    }),
  },
  {
    accepted: ['logical.table.cache.size', 'logical.destination.cache.size'],
    check: (config) =>
      config['key.field.regex'] !== '' && config['key.field.replacement'] === ''
        ? { 'key.field.replacement': 'is required with key.field.regex' }
        : {},
  },
)

type RouterConfig = ConfigOf<typeof routerConfig>

/** A new schema depends on the old one and on the new topic. */
function perSchemaAndTopic(
  create: (schema: StructSchema, topic: string) => Schema,
): (schema: StructSchema, topic: string) => Schema {
  const cacheOf = perSchema((_: StructSchema) => new Map<string, Schema>())
  return (schema, topic) => cached(cacheOf(schema), topic, () => create(schema, topic))
}

function createRouter(config: RouterConfig): (record: ConnectRecord) => ConnectRecord {
  const route = createRenamer(config['topic.regex'], config['topic.replacement'], 'topic.replacement')
  const identify = createRenamer(
    config['key.field.regex'],
    config['key.field.replacement'],
    'key.field.replacement',
  )
  const adjust = (name: string): string =>
    config['schema.name.adjustment.mode'] === 'avro' ? toAvroName(name) : name
  const added = config['key.enforce.uniqueness']
    ? [{ name: config['key.field.name'], schema: schemas.string() }]
    : []

  const keySchemaOf = perSchemaAndTopic((schema, topic) => ({
    ...withFields(schema, [...schema.fields, ...added]),
    optional: schema.optional,
    name: adjust(`${topic}.Key`),
  }))
  const envelopeOf = perSchemaAndTopic((schema, topic) => ({
    ...schema,
    name: adjust(`${topic}.Envelope`),
    fields: schema.fields.map((field) =>
      field.name === 'before' || field.name === 'after'
        ? { ...field, schema: { ...field.schema, name: adjust(`${topic}.Value`) } }
        : field,
    ),
  }))

  return (record) => {
    const topic = route(record.topic)
    if (topic === null) return record

    const { key, keySchema, valueSchema } = record
    const routed = {
      ...record,
      topic,
      ...(isEnvelope(valueSchema) && { valueSchema: envelopeOf(valueSchema, topic) }),
    }
    // The keys of heartbeats and schema changes belong to no table.
    const isOfTable = keySchema?.type === 'struct' && keySchema.name?.endsWith('.Key')
    if (!isOfTable || !isStruct(key)) return routed

    const origin = added.map(({ name }) => [name, identify(record.topic) ?? record.topic])
    return {
      ...routed,
      key: { ...key, ...Object.fromEntries(origin) },
      keySchema: keySchemaOf(keySchema, topic),
    }
  }
}

export const tableRouter = defineTransform({
  name: 'io.debezium.transforms.ByLogicalTableRouter',
  config: routerConfig,
  create: createRouter,
})
