/** Runs Sluice's connector on the cases, and makes its events comparable with Debezium's. */
import { join } from 'node:path'
import { parse, stringify } from 'lossless-json'
import { parseConfig, testSource } from '../../../../src/services/connect/api/index.ts'
import {
  mariadbSource,
  mysqlSource,
} from '../../../../src/services/connect/connectors/cdc/mysql/connector.ts'
import { jsonConverter } from '../../../../src/services/connect/converters/json.ts'
import { binlogConfig } from '../../../integration/connectors/cdc-mysql-support.ts'
import { CONFIGS, LAST_REGION } from './cases.ts'

export const RECORDING = join(import.meta.dirname, 'recorded.json.gz')
export const CONNECTORS = { mysql: mysqlSource, mariadb: mariadbSource }

export const configOf = (server, name: string) =>
  binlogConfig(server, `${server.flavor}_${name}`, { 'database.include.list': 'cdc', ...CONFIGS[name] })

export function startTask({ 'connector.class': name, ...config }, options = {}) {
  return testSource(
    Object.values(CONNECTORS).find((one) => one.name === name),
    config,
    options,
  )
}

export async function takeUntil(task, isComplete) {
  const records = []
  while (!isComplete(records))
    for (const record of await task.poll()) {
      if (record.error) throw record.error
      records.push(record)
    }
  return records
}

export const hasSnapshot = (records) => records.some(({ value }) => value?.source?.snapshot === 'last')

export const hasStream = (records) =>
  records.some(({ value }) => value?.after?.region === LAST_REGION) &&
  (records.at(-1).value.status === 'END' || records.at(-1).value.transaction === null)

export async function createJsonConverter() {
  const config = parseConfig(jsonConverter.config, { 'replace.null.with.default': 'false' })
  return await jsonConverter.create(config, { isKey: false, properties: {} })
}

/** In the form in which a consumer receives them. Headers have only their names. */
export async function toWire(records) {
  const converter = await createJsonConverter()
  const text = (topic, schema, value) =>
    value == null ? null : String(converter.serialize(topic, schema, value))
  return records.map(({ topic, key, keySchema, value, valueSchema, headers = [] }) => ({
    topic,
    key: text(topic, keySchema, key),
    value: text(topic, valueSchema, value),
    headers: headers.map((header) => header.key),
  }))
}

/** A number keeps its digits unless a double holds it. */
const parseExactly = (text: string) =>
  parse(text, null, (digits) => (/^-?\d{16,}$/.test(digits) ? BigInt(digits) : Number(digits)))

function dropTimesOfReading(payload): void {
  const isFromQuery = payload.source?.snapshot != null
  for (const field of ['ts_ms', 'ts_us', 'ts_ns']) {
    if (field in payload) payload[field] = 0
    if (isFromQuery) payload.source[field] = 0
  }
}

/** Changes an event of Debezium into ours, for each difference that docs/services/cdc-mysql.md lists. */
function applyDifferences(topic: string, { schema, payload }): void {
  const columns = (name: string) =>
    schema.fields.slice(0, 2).map(({ fields }) => fields.find(({ field }) => field === name))

  if (topic.endsWith('.added')) {
    for (const column of columns('flag')) column.type = 'int8'
    payload.after.flag = 1
  }
  const defaults = { c1: -9007199254740993n, c6: "it's", c15: '2024-02-29T01:02:03.500Z' }
  for (const [name, exact] of topic.endsWith('.defaults') ? Object.entries(defaults) : [])
    for (const column of columns(name)) column.default = exact
  // The server of the tests is at +03:00.
  if (payload.source?.snapshot === 'true' && payload.ddl)
    payload.ddl = payload.ddl.replace('04:02:03.500', '01:02:03.500')
  if (topic.endsWith('.documents') && payload.op === 'c' && payload.source.connector === 'mysql')
    payload.after.c0 = payload.after.c0.replace(/0\.00000024999\d+/, '2.5e-7').replace(/10{21}/, '1e+21')
  if (topic.endsWith('.mixed') && payload.after.c0 === '0000123e-4567-e89b-12d3-a45642665544')
    payload.after.c0 = '123e4567-e89b-12d3-a456-426655440000'
  for (const change of payload.tableChanges ?? []) change.table = null
}

/** Debezium's snapshot also writes SET, USE and DROP statements. */
const isOnlyDebeziums = ({ payload }) =>
  payload.source?.snapshot === 'true' && /^(SET|USE|DROP|CREATE DATABASE)/.test(payload.ddl)

/** By topic. */
export function comparable(records, isDebezium: boolean) {
  const topics = {}
  for (const record of records) {
    const value = record.value && parseExactly(record.value)
    if (value && isDebezium && isOnlyDebeziums(value)) continue
    if (value && isDebezium) applyDifferences(record.topic, value)
    if (value) dropTimesOfReading(value.payload)
    // Debezium lists them in the order of a hash table.
    value?.payload.data_collections?.sort((a, b) => a.data_collection.localeCompare(b.data_collection))
    topics[record.topic] ??= []
    topics[record.topic].push({ key: record.key && parseExactly(record.key), value, headers: record.headers })
  }
  return topics
}

/** Lists the paths at which two values differ. */
export function differencesOf(java, sluice, path = ''): string[] {
  if (Object.is(java, sluice)) return []
  if (typeof java !== 'object' || typeof sluice !== 'object' || java === null || sluice === null)
    return [`${path}: Debezium ${stringify(java)?.slice(0, 200)}, Sluice ${stringify(sluice)?.slice(0, 200)}`]
  const names = new Set([...Object.keys(java), ...Object.keys(sluice)])
  return [...names].flatMap((name) => differencesOf(java[name], sluice[name], `${path}/${name}`))
}
