/** Replays what MySQL and MariaDB sent in `npm run interop -- cdc-mysql`, and compares the events with Debezium's from that run. */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import { parseConfig, validateConfig } from '../../../../src/services/connect/api/index.ts'
import { MysqlGtidSet } from '../../../../src/services/connect/connectors/cdc/mysql/binlog/gtids.ts'
import { mysqlConfig } from '../../../../src/services/connect/connectors/cdc/mysql/config.ts'
import { classify } from '../../../../src/services/connect/connectors/cdc/mysql/statements.ts'
import { Plugins } from '../../../../src/services/connect/plugins/plugins.ts'
import { startRegistry } from '../../../../src/services/registry/registry.ts'
import { CONFIGS } from '../../../interop/support/cdc-mysql/cases.ts'
import {
  comparable,
  configOf,
  createJsonConverter,
  differencesOf,
  hasSnapshot,
  hasStream,
  RECORDING,
  startTask,
  takeUntil,
  toWire,
} from '../../../interop/support/cdc-mysql/comparison.ts'
import { play } from '../../../interop/support/cdc-mysql/tape.ts'
import { startVirtual } from '../../virtual.ts'

const recorded = JSON.parse(String(gunzipSync(readFileSync(RECORDING))))

async function replay(config, tape, isComplete, offsets) {
  using _ = play(tape)
  await using task = await startTask(config, { offsets })
  return await takeUntil(task, isComplete)
}

/** Returns the records of the snapshot, and a function that reads the stream from the stored offset. */
async function afterSnapshot(flavor: string, name: string, more = {}) {
  const config = { ...configOf({ flavor, port: 3306 }, name), ...more }
  const [snapshotTape, streamTape] = recorded[flavor][name].tapes
  const offsets = new Map()
  const snapshot = await replay(config, snapshotTape, hasSnapshot, offsets)
  return {
    snapshot,
    offsets,
    streamTape,
    stream: (tape = streamTape, isComplete = hasStream) => replay(config, tape, isComplete, offsets),
  }
}

describe.each(['mysql', 'mariadb'])('the recorded %s', (flavor) => {
  it.each(Object.keys(CONFIGS))("yields Debezium's events with the config %s", async (name) => {
    const { snapshot, stream } = await afterSnapshot(flavor, name)
    const ours = comparable(await toWire([...snapshot, ...(await stream())]), false)
    expect(Object.keys(ours).length).toBeGreaterThan(3)
    expect(differencesOf(comparable(recorded[flavor][name].debezium, true), ours)).toEqual([])
  })

  it("yields the Avro schemas and bytes that Debezium's events yield", async () => {
    await using virtual = await startVirtual()
    const { url } = await virtual.start(startRegistry)
    const plugin = await new Plugins().load('converter', 'AvroConverter')
    const properties = { 'schema.registry.url': url }
    const avro = await plugin.create(parseConfig(plugin.config, properties), {
      ...virtual.world,
      isKey: false,
      properties,
    })
    const encode = (topic, schema, value) =>
      virtual.run(Promise.resolve(avro.serialize(topic, schema, value)))
    const json = await createJsonConverter()

    // The other tables have documented differences. Equal bytes include the id of the schema.
    const isEqual = ({ topic }) => /\.(integers|fractions|times|fine_times|texts|zero_dates)$/.test(topic)
    const byTopic = (records) => records.filter(isEqual).sort((a, b) => a.topic.localeCompare(b.topic))
    const { snapshot, stream } = await afterSnapshot(flavor, 'plain')
    const ours = byTopic([...snapshot, ...(await stream())])
    const theirs = byTopic(recorded[flavor].plain.debezium)
    expect(ours.length).toBe(theirs.length)
    for (const [index, { topic, valueSchema, value }] of ours.entries()) {
      const java = json.deserialize(topic, Buffer.from(theirs[index].value))
      const expected = await encode(topic, java.schema, { ...value, after: java.value.after })
      expect(await encode(topic, valueSchema, value)).toEqual(expected)
    }
  })

  it('discards what it has written of a transaction when it continues inside it', async () => {
    const more = { 'max.batch.size': '1' }
    const whole = await (await afterSnapshot(flavor, 'transactions', more)).stream()
    const { stream, offsets, streamTape } = await afterSnapshot(flavor, 'transactions', more)
    const [start] = offsets.values()
    const before = await stream(streamTape, (records) => records.some(({ value }) => value?.op === 'u'))

    // A server starts with the file's name and description, and then sends the unfinished transaction again.
    const [{ pos, event, gtids, open_gtid }] = offsets.values()
    const events = streamTape.readBinlog.flat()
    const endOf = ({ base64 }) => Buffer.from(base64, 'base64').readUInt32LE(13)
    const first = events.findIndex((one) => endOf(one) > pos) - Number(flavor === 'mysql')
    const queries = JSON.parse(JSON.stringify(streamTape).replaceAll(start.gtids, gtids))
    const respond = (value, ...query) =>
      Object.assign(queries, { [JSON.stringify(['query', ...query])]: [{ rows: [[value]] }] })
    respond(1, 'SELECT GTID_SUBSET(?, @@gtid_executed)', [open_gtid])
    respond(open_gtid, 'SELECT @@gtid_binlog_state', null)
    const after = await stream({ ...queries, readBinlog: [[...events.slice(0, 2), ...events.slice(first)]] })

    const summary = ({ key, value }) => [
      key,
      value?.op,
      value?.transaction,
      value?.status,
      value?.event_count,
    ]
    expect(event).toBeGreaterThan(2)
    expect([...before, ...after].map(summary)).toEqual(whole.map(summary))
  })

  it('refuses an event whose bytes have changed', async () => {
    const { stream, streamTape } = await afterSnapshot(flavor, 'plain')
    const events = streamTape.readBinlog.flat().map(({ base64 }) => Buffer.from(base64, 'base64'))
    const changed = events.find((bytes) => bytes.includes('second'))
    changed.write('S', changed.indexOf('second'))
    const readBinlog = [events.map((bytes) => ({ base64: bytes.toString('base64') }))]
    await expect(stream({ ...streamTape, readBinlog })).rejects.toThrow(/wrong checksum/)
  })
})

describe('a statement in the binlog', () => {
  const table = (name: string, namespace = 'shop') => ({ namespace, name })
  const ddl = (type: string, name, namespace = 'shop') => ({ kind: 'ddl', change: { type, namespace, name } })

  it.each([
    ['/* tool */ truncate `a``b  c`', { kind: 'truncate', table: table('a`b  c') }],
    ['TRUNCATE TABLE other . "t"', { kind: 'truncate', table: table('t', 'other') }],
    ['TRUNCATE tablets', { kind: 'truncate', table: table('tablets') }],
    ['-- why\nCREATE TABLE IF NOT EXISTS`t`(id INT)', ddl('CREATE', 't')],
    ['/*!40000 ALTER TABLE t DISABLE KEYS */', ddl('ALTER', 't')],
    ['DROP TABLE `t` /* generated by server */', ddl('DROP', 't')],
    ['RENAME TABLE t TO u', ddl('ALTER', 't')],
    ['CREATE UNIQUE INDEX i ON other.t (id)', ddl('ALTER', 't', 'other')],
    ['DROP DATABASE other', ddl('DROP', null, 'other')],
    ["CREATE USER u IDENTIFIED BY 'secret'", { kind: 'other' }],
    ['INSERT INTO mysql.heartbeat(id) VALUES (1)', { kind: 'dml', table: table('heartbeat', 'mysql') }],
    ['UPDATE IGNORE t SET a = 1', { kind: 'dml', table: table('t') }],
    ['UPDATE u, t SET t.a = u.a', { kind: 'dml', table: null }],
    ['DELETE FROM u, t USING u JOIN t', { kind: 'dml', table: null }],
    ["XA START X'01',X'',1", { kind: 'begin' }],
    ["XA ROLLBACK X'01',X'',1", { kind: 'xa rollback', name: "x'01',x'',1" }],
    ['SAVEPOINT `a`', { kind: 'savepoint', name: 'a' }],
  ])('%j is classified', (sql, expected) => expect(classify(sql, 'shop')).toEqual(expected))
})

it("keeps the gaps in MySQL's GTIDs until they are filled", () => {
  const gtids = new MysqlGtidSet('A:1-3:7:tag:1,\nB:9007199254740993')
  gtids.add('a:5')
  expect(String(gtids)).toBe('a:1-3:5:7,a:tag:1,b:9007199254740993')
  for (const gtid of ['a:6', 'a:4', 'a:2', 'a:tag:2']) gtids.add(gtid)
  expect(String(gtids)).toBe('a:1-7,a:tag:1-2,b:9007199254740993')
})

it.each([
  [{ 'snapshot.mode': 'schema_only', 'schema.history.internal.kafka.topic': 'history' }, /^$/],
  [{ 'database.allowPublicKeyRetrieval': 'true', 'database.ssl.mode': 'verify_identity' }, /^$/],
  [{ 'database.tinyInt': '1' }, /the parameter tinyInt is not supported/],
  [{ 'snapshot.mode': 'never' }, /Use no_data/],
  [{ 'include.query': 'true' }, /source.query is always null/],
])("validates MySQL's config %j", (more, message) => {
  const { 'connector.class': _, ...properties } = configOf({ flavor: 'mysql', port: 3306 }, 'plain')
  expect([...validateConfig(mysqlConfig, { ...properties, ...more }).problems.values()].join()).toMatch(
    message,
  )
})
