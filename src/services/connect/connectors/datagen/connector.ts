/** Generates sample records from an Avro schema, with the configs, offsets and headers of Confluent's Datagen connector. */
import { readFile, stat } from 'node:fs/promises'
import { messageOf } from '../../../../common/errors.ts'
import type { Random } from '../../../../runtime/random.ts'
import { nextTurn, pause } from '../../../../runtime/scheduling/waiting.ts'
import { SeededRandom } from '../../../../runtime/seeded-random.ts'
import { avroTypeOf, parseAvroSchema } from '../../../../serde/avro/avro-schema.ts'
import { fromDatum } from '../../../../serde/avro/from-datum.ts'
import {
  ConfigError,
  type ConfigOf,
  type Data,
  defineConfig,
  defineSource,
  type Field,
  getField,
  key,
  type PluginContext,
  type SourceOffset,
  type SourceRecord,
  type SourceTask,
  type SourceTaskContext,
  type Struct,
  type StructSchema,
  schemas,
} from '../../api/index.ts'
import { avroReader } from '../../converters/registry/avro.ts'
import { compileGenerator, RECORD_SIZE_MAX } from './generator.ts'
import type { Draw } from './numbers.ts'
import { QUICKSTARTS, quickstartOf } from './quickstarts.ts'

const SCHEMA_BYTES_MAX = 1_000_000
const BATCH_RECORDS_MAX = 500
const SCHEMA_KEYS = ['quickstart', 'schema.string', 'schema.filename'] as const
const OFFSET_KEYS = ['task.generation', 'current.iteration', 'random.seed'] as const
const INT64 = schemas.int64()
const NO_KEY = schemas.string({ optional: true })

const definition = defineConfig(
  {
    'kafka.topic': key.string({
      doc: 'The topic to produce to.',
      importance: 'HIGH',
      check: (topic) => (/^[\w.-]{1,249}$/.test(topic) ? undefined : 'expected the name of one topic'),
    }),
    quickstart: key.choice(['', ...QUICKSTARTS], {
      doc: 'A sample schema.',
      default: '',
      importance: 'HIGH',
    }),
    'schema.string': key.string({ doc: 'An Avro schema, with arg.properties.', default: '' }),
    'schema.filename': key.string({ doc: 'A file with such a schema, on every worker.', default: '' }),
    'schema.keyfield': key.string({ doc: 'The field that becomes the key.', default: '' }),
    'max.interval': key.int({ doc: 'The longest pause before a record, in ms.', default: 500 }),
    iterations: key.long({ doc: 'How many records each task generates. Below 1, no limit.', default: -1 }),
    'random.seed': key.long({ doc: 'Makes the random values repeatable.', default: null, importance: 'LOW' }),
  },
  {
    check: (config) =>
      SCHEMA_KEYS.filter((name) => config[name] !== '').length === 1
        ? {}
        : { quickstart: `set exactly one of ${SCHEMA_KEYS.join(', ')}` },
  },
)

type Config = ConfigOf<typeof definition>

interface Template {
  readonly schema: StructSchema
  readonly keyField: Field | undefined
  readonly size: number
  generate(draw: Draw): Struct
}

async function readSchema(config: Config, context: PluginContext): Promise<string> {
  if (config.quickstart !== '') return quickstartOf(config.quickstart).text
  if (config['schema.string'] !== '') return config['schema.string']

  const path = await context.resolvePath(config['schema.filename'])
  const stats = await stat(path)
  if (!stats.isFile() || stats.size > SCHEMA_BYTES_MAX)
    throw new Error(`expected a regular file of at most ${SCHEMA_BYTES_MAX} bytes`)
  return readFile(path, 'utf8')
}

function compileSchema(text: string): Omit<Template, 'keyField'> {
  const type = avroTypeOf(parseAvroSchema(text, []))
  if (type.kind !== 'record') throw new Error('expected a schema of the type record')

  const { size, generate } = compileGenerator(type)
  const { schema, read } = avroReader(type)
  return {
    schema: schema as StructSchema,
    size,
    generate: (draw) => read(fromDatum(type, type, generate(draw)) as Data) as Struct,
  }
}

/** Rejects with a ConfigError. */
async function loadTemplate(config: Config, context: PluginContext): Promise<Template> {
  const compiled = await readSchema(config, context)
    .then(compileSchema)
    .catch((error: unknown) => {
      throw new ConfigError(SCHEMA_KEYS.find((name) => config[name] !== '') as string, messageOf(error))
    })

  const keyName = config['schema.keyfield'] || (config.quickstart && quickstartOf(config.quickstart).keyField)
  const { fields } = compiled.schema
  const keyField = fields.find(({ name }) => name === keyName)
  if (keyName !== '' && keyField === undefined)
    throw new ConfigError('schema.keyfield', `expected one of ${fields.map(({ name }) => name).join(', ')}`)
  return { ...compiled, keyField }
}

function drawSeed(random: Random): number {
  return random.below(2 ** 21) * 2 ** 32 + random.below(2 ** 32)
}

class DatagenTask implements SourceTask {
  readonly #config: Config
  readonly #context: SourceTaskContext
  readonly #template: Template
  /** How many earlier runs of this task have stored an offset. */
  readonly #generation: number
  #iteration: number
  /** Determines the next record and the seed after it, so a restart continues the same sequence. */
  #seed: number

  constructor(config: Config, context: SourceTaskContext, template: Template, offset: SourceOffset | null) {
    this.#config = config
    this.#context = context
    this.#template = template
    this.#generation = Number(offset?.['task.generation'] ?? 0)
    this.#iteration = Number(offset?.['current.iteration'] ?? 0)
    this.#seed = Number(offset?.['random.seed'] ?? config['random.seed'] ?? drawSeed(context.random))
  }

  async poll(): Promise<SourceRecord[]> {
    const { iterations, 'max.interval': intervalMs } = this.#config
    const { clock, random, signal, log } = this.#context
    const remaining = iterations < 1 ? Infinity : iterations - this.#iteration
    if (remaining <= 0) {
      log.info(`Generated all ${iterations} records`)
      await pause(clock, Infinity, signal)
      return []
    }

    if (intervalMs > 0) {
      await pause(clock, random.below(intervalMs), signal)
      return signal.aborted ? [] : [this.#next()]
    }

    // Tasks share the event loop, so a batch costs no more than the largest record.
    await nextTurn(clock)
    const length = Math.min(remaining, BATCH_RECORDS_MAX, Math.floor(RECORD_SIZE_MAX / this.#template.size))
    return Array.from({ length }, () => this.#next())
  }

  #next(): SourceRecord {
    const { taskId, clock } = this.#context
    const { schema, keyField, generate } = this.#template
    const iteration = this.#iteration++
    const random = new SeededRandom(this.#seed, `task-${taskId}`)
    const value = generate({ random, iteration, nowMs: clock.wallMs() })
    this.#seed = drawSeed(random)

    const headers = { 'task.generation': this.#generation, 'task.id': taskId, 'current.iteration': iteration }
    return {
      topic: this.#config['kafka.topic'],
      key: keyField ? getField(value, keyField.name) : null,
      keySchema: keyField?.schema ?? NO_KEY,
      value,
      valueSchema: schema,
      headers: Object.entries(headers).map(([key, count]) => ({ key, value: BigInt(count), schema: INT64 })),
      sourcePartition: { 'task.id': taskId },
      sourceOffset: {
        'task.generation': this.#generation + 1,
        'current.iteration': this.#iteration,
        'random.seed': this.#seed,
      },
    }
  }
}

export const datagenSource = defineSource({
  name: 'io.confluent.kafka.connect.datagen.DatagenConnector',
  config: definition,
  validate: (config, context) =>
    loadTemplate(config, context).then(
      () => ({}),
      (error: ConfigError) => ({ [error.key]: error.message.slice(`${error.key}: `.length) }),
    ),
  start: () => ({ taskConfigs: (maxTasks) => Array.from({ length: maxTasks }, () => ({})) }),
  supportsExactlyOnce: () => true,
  checkOffset(_config, partition, offset) {
    if (offset === null) return
    if (!Number.isInteger(partition['task.id'])) throw new Error('A partition needs the key "task.id"')
    if (!OFFSET_KEYS.every((name) => typeof offset[name] === 'bigint' || Number.isInteger(offset[name])))
      throw new Error(`An offset needs the integers ${OFFSET_KEYS.join(', ')}`)
  },
  async startTask(config, context) {
    const template = await loadTemplate(config, context)
    const offset = await context.readOffset({ 'task.id': context.taskId })
    return new DatagenTask(config, context, template, offset)
  },
})
