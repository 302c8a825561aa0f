/**
 * Runs the transform cases in Sluice, and prints results in the notation of `transforms.snapshot.txt`:
 *
 *   [READER |] TRANSFORMS [| WRITER]
 *     INPUT => [topic NAME] [partition N] [timestamp MS] [key KEY] [headers HEADERS] VALUE
 *
 * An envelope of JsonConverter is printed as `SCHEMA PAYLOAD`, or as `plain PAYLOAD`. `?` marks an optional schema.
 */

import { isUtf8 } from 'node:buffer'
import { isStruct, parseConfig } from '../../../../src/services/connect/api/index.ts'
import { parseExactJson, printExactJson } from '../../../../src/services/connect/converters/exact-json.ts'
import { Plugins } from '../../../../src/services/connect/plugins/plugins.ts'
import { DEBEZIUM_GROUPS } from './debezium-cases.ts'
import { GROUPS } from './transform-cases.ts'

export const SNAPSHOT = new URL('../../../services/connect/transforms.snapshot.txt', import.meta.url)
/** Follows Sluice's result where Java's is not the same text. */
export const JAVA = '  # Java: '

const TOPIC = 'shop.orders'
const TIMESTAMP_MS = 1700000000123
const plugins = new Plugins()

/** Only change events have a key. They come from a source, without a partition. */
const partitionOf = (key) => (key ? null : 3)

function printSchema({ type, optional, name, fields, items, keys, values, field: _, ...more }) {
  const members =
    fields?.map((one) => `${one.field}:${printSchema(one)}`) ??
    [items, keys, values].filter(Boolean).map(printSchema)
  const label = name === undefined ? '' : `/${name.replace('org.apache.kafka.connect.data.', '')}`
  const notes = Object.entries(more).map(([key, value]) =>
    key === 'version' ? `v${value}` : `${key}=${printExactJson(value)}`,
  )
  return `${type}${label}${optional ? '?' : ''}${notes.length > 0 ? `(${notes.sort()})` : ''}${members.length > 0 ? `<${members}>` : ''}`
}

/** Java orders the fields of an object without a schema by their hashes. */
function sorted(json) {
  if (!isStruct(json)) return json
  return Object.fromEntries(
    Object.keys(json)
      .sort()
      .map((name) => [name, sorted(json[name])]),
  )
}

function printBytes(given) {
  if (given === null) return 'no bytes'
  const bytes = Buffer.from(given)
  const text = String(bytes)
  if (!isUtf8(bytes) || /[^\n\P{Cc}]/u.test(text)) return `0x${bytes.toString('hex')}`
  const [, schema, payload] = /^\{"schema":(null|\{.*\}),"payload":(.*)\}$/.exec(text) ?? []
  if (schema === undefined || payload.includes('"more"')) return `'${text.replaceAll('\n', '\\n')}'`
  if (schema !== 'null') return `${printSchema(JSON.parse(schema))} ${payload}`
  return `plain ${payload.startsWith('{') ? printExactJson(sorted(parseExactJson(payload))) : payload}`
}

/** A value that is the same as in `input` is left out. */
export function printResult(result, { input, chain, key: givenKey = null }) {
  if (typeof result === 'string') return result
  const [topic, key, value, headers, partition, timestampMs] = result
  const text = printBytes(value)
  return [
    topic !== TOPIC && `topic ${topic}`,
    partition !== partitionOf(givenKey) && `partition ${partition}`,
    timestampMs !== TIMESTAMP_MS && `timestamp ${timestampMs}`,
    printBytes(key) !== printBytes(givenKey) && `key ${printBytes(key)}`,
    headers.length > 0 && `headers ${headers.join(' ')}`,
    chain.length > 0 && text === printBytes(input) ? 'unchanged' : text,
  ]
    .filter(Boolean)
    .join('; ')
}

function titleOf({ reader, chain, writer }) {
  const describe = ([name, config]) =>
    `${name}${Object.keys(config).length > 0 ? ` ${JSON.stringify(config)}` : ''}`
  const title = [reader, ...chain, writer].map(describe).join(' | ')
  return chain.length > 0 ? title.replace(/^JsonConverter \| | \| JsonConverter$/g, '') : title
}

export const CASES = [...GROUPS, ...DEBEZIUM_GROUPS].flatMap(({ inputs, ...group }) =>
  Object.entries(inputs).map(([name, input]) => ({
    ...group,
    title: titleOf(group),
    label: Array.isArray(inputs) ? printBytes(input) : name,
    input: input === null ? null : Buffer.from(input),
  })),
)

/** One line for each case, under the title of its group. */
export function printSnapshot(results: string[]): string {
  return CASES.map(({ title, label }, index) => {
    const heading = title === CASES[index - 1]?.title ? '' : `${title}\n`
    return `${heading}  ${label} => ${results[index]}\n`
  }).join('')
}

const NULL_SWITCH = 'replace.null.with.default'
const CLOCK = { wallMs: () => Date.parse('2027-01-01') }

async function create(kind, [name, properties]) {
  const plugin = await plugins.load(kind, name)
  const javaDefaults = NULL_SWITCH in plugin.config.keys ? { [NULL_SWITCH]: 'true' } : {}
  return plugin.create(parseConfig(plugin.config, { ...javaDefaults, ...properties }), {
    isKey: false,
    properties,
    clock: CLOCK,
  })
}

async function apply({ reader, input, chain, writer, key: keyText }) {
  const given = keyText && (await create('converter', reader)).deserialize('t', Buffer.from(keyText))
  const data = (await create('converter', reader)).deserialize('t', input)
  let record = {
    topic: TOPIC,
    partition: partitionOf(keyText),
    offset: 42,
    timestampMs: TIMESTAMP_MS,
    key: given?.value,
    keySchema: given?.schema,
    value: data.value,
    valueSchema: data.schema,
  }
  for (const stage of chain) {
    if (plugins.entry(stage[0], 'predicate')) return String((await create('predicate', stage))(record))
    record = (await create('transformation', stage))(record)
    if (record === null) return 'dropped'
  }

  const { topic, key = null, keySchema = null, value, valueSchema, headers = [] } = record
  const simple = await create('converter', ['SimpleHeader', {}])
  return [
    topic,
    (await create('converter', ['Json', {}])).serialize('t', keySchema, key),
    (await create('converter', writer)).serialize('t', valueSchema, value),
    headers.map((header) => `${header.key}=${simple.serialize('t', header.schema ?? null, header.value)}`),
    record.partition ?? null,
    record.timestampMs ?? null,
  ]
}

export function resultsInSluice(): Promise<string[]> {
  return Promise.all(
    CASES.map(async (test) => printResult(await apply(test).catch((error) => `! ${error.name}`), test)),
  )
}
