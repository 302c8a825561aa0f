/** Replays what PostgreSQL sent in `npm run interop -- cdc`, and compares the records with those that Debezium wrote beside it. */
import pg from 'pg'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { parseConfig, testSource, validateConfig } from '../../../../src/services/connect/api/index.ts'
import {
  columnTypeOf,
  defaultOf,
} from '../../../../src/services/connect/connectors/cdc/postgres/column-types.ts'
import { postgresSource } from '../../../../src/services/connect/connectors/cdc/postgres/connector.ts'
import { isDelivered, parseOffset } from '../../../../src/services/connect/connectors/cdc/postgres/offsets.ts'
import { CONFIGS, JAVA_DEFAULTS } from '../../../interop/support/cdc/cases.ts'
import { compareEvents, toEvents } from '../../../interop/support/cdc/compare.ts'
import { loadRecording, playTraffic } from '../../../interop/support/cdc/traffic.ts'
import { eventually } from '../../../support/wait.ts'
import { startVirtual } from '../../virtual.ts'
import { readRecords, startWorker } from '../virtual.ts'

const { traffic, events } = loadRecording()
const PARTITION = '{"server":"modes"}'

const configOf = (name, more = {}) => ({
  'database.hostname': '127.0.0.1',
  'database.user': name,
  'database.dbname': 'postgres',
  'topic.prefix': name,
  'slot.name': name,
  ...CONFIGS[name],
  ...more,
})

function play(recorded, onStatus?) {
  for (const [name, method] of Object.entries(playTraffic(recorded, onStatus)))
    vi.spyOn(pg.Client.prototype, name).mockImplementation(method)
  onTestFinished(() => void vi.restoreAllMocks())
}

it("writes Debezium's records, also through its transforms", async () => {
  play(traffic)
  await using virtual = await startVirtual()
  const worker = await startWorker(virtual, JAVA_DEFAULTS)
  for (const name of Object.keys(CONFIGS))
    await worker.create(name, { 'connector.class': 'PostgresConnector', ...configOf(name) })

  const client = virtual.client()
  const topics = {}
  for (const [topic, { length }] of Object.entries(events))
    await virtual.until(async () => {
      topics[topic] = await readRecords(virtual, client, topic)
      expect(topics[topic]).toHaveLength(length)
    }, 30_000)
  expect(compareEvents(events, toEvents(topics))).toEqual([])
})

describe('a restart', () => {
  const { results, messages } = traffic.modes
  const slotQuery = Object.keys(results).find((text) => text.includes('"confirmedLsn"'))
  const slot = {
    ...JSON.parse(results[slotQuery].at(-1).rows[0][0]),
    activePid: null,
    confirmedLsn: '0/1',
    endLsn: 'FF/0',
  }

  /** As the server does, this sends the transactions that commit after `lsn` from their start, and describes their tables. */
  function startAt(offset, more = {}, ownSlot = slot, onStatus = undefined) {
    let isOld = false
    const isSent = (message) => {
      const bytes = Buffer.from(message, 'base64')
      const tag = bytes.toString('latin1', 25, 26)
      if (tag === 'B') isOld = bytes.readBigUInt64BE(26) < offset.lsn_commit
      if (tag === 'M' && bytes[26] === 0) return bytes.readBigUInt64BE(1) > offset.lsn_commit
      return tag === 'R' || (tag !== '' && !isOld)
    }
    const latest = Object.fromEntries(Object.entries(results).map(([text, all]) => [text, all.slice(-1)]))
    latest[slotQuery] = [{ fields: [], rows: ownSlot ? [[JSON.stringify(ownSlot)]] : [] }]
    play({ modes: { results: latest, messages: messages.filter(isSent) } }, onStatus)
    const offsets = new Map([[PARTITION, offset]])
    return testSource(postgresSource, configOf('modes', { 'max.batch.size': '1', ...more }), { offsets })
  }

  const START = { lsn: 1n, lsn_commit: 1n }
  const count = Object.entries(events)
    .filter(([topic]) => topic.startsWith('modes.'))
    .flatMap(([, records]) => records)
    .filter(({ value }) => value?.payload.op !== 'r').length
  const summaryOf = ({ topic, key, value }) => [
    topic,
    key,
    value?.op,
    value?.source?.lsn,
    value?.transaction,
    value?.event_count,
  ]

  it('after any record neither loses nor repeats one, also inside a COPY', async () => {
    await using whole = await startAt(START)
    const expected = (await whole.take(count)).map(summaryOf)

    const received = []
    for (let offset = START; received.length < count;) {
      await using source = await startAt(offset)
      received.push(...(await source.take(1)).map(summaryOf))
      offset = source.offsets.get(PARTITION)
    }
    expect(received).toEqual(expected)
  })

  it('confirms to the slot what is stored, and nothing that is only read', async () => {
    const confirmed = []
    const onStatus = (_, status) => confirmed.push(status.readBigUInt64BE(9))
    await using source = await startAt(START, { 'status.update.interval.ms': '1' }, slot, onStatus)
    for (let step = 0; step < 20; step++) {
      await source.take(1)
      const stored = source.offsets.get(PARTITION).lsn_commit
      confirmed.length = 0
      await eventually(() => confirmed.includes(stored))
      expect(confirmed.filter((lsn) => lsn > stored)).toEqual([])
    }
  })

  it.each([
    [null, /slot modes does not exist, so the changes after the stored offset 0\/1 are gone.*when_needed/],
    [{ ...slot, isLost: true }, /has been invalidated.*when_needed/],
    [{ ...slot, confirmedLsn: '0/2' }, /is at 0\/2, past the stored offset 0\/1.*when_needed/],
    [{ ...slot, endLsn: '0/0' }, /WAL ends at 0\/0, before the stored offset/],
    [{ ...slot, plugin: 'decoderbufs' }, /not a pgoutput slot/],
  ])('stops if the slot cannot deliver every change: %#', async (found, message) => {
    await using source = await startAt(START, {}, found)
    await expect(source.take(1)).rejects.toThrow(message)
  })

  it('continues from a slot that is ahead only on request, and says so', async () => {
    await using source = await startAt(
      START,
      { 'offset.mismatch.strategy': 'trust_slot' },
      { ...slot, confirmedLsn: '0/2' },
    )
    await source.take(1)
    expect(source.warnings.get('a gap in public.types')).toMatch(/continues from the slot/)
    expect(source.offsets.get(PARTITION).lsn_commit).toBe(2n)
  })
})

it("reads Debezium's offsets", () => {
  const { commitLsn, progress } = parseOffset({
    lsn: 90,
    lsn_proc: 90,
    lsn_commit: 100,
    lsn_events_processed: 2,
    messageType: 'INSERT',
    txId: 7,
  })
  const row = (xid, lsn, rowCount) => isDelivered({ xid, lsn, type: 'INSERT', rowCount }, progress)
  expect(commitLsn).toBe(100n)
  expect([row(7n, 80n, 9), row(7n, 90n, 2), row(7n, 90n, 3), row(7n, 91n, 1), row(8n, 80n, 1)]).toEqual([
    true,
    true,
    false,
    false,
    false,
  ])

  const snapshot = {
    lsn: 90,
    txId: 7,
    snapshot: 'INITIAL',
    last_snapshot_record: false,
    snapshot_completed: false,
  }
  expect(parseOffset(snapshot)).toMatchObject({ isInSnapshot: true, progress: null })
  expect(parseOffset({ ...snapshot, snapshot_completed: true })).toMatchObject({
    isInSnapshot: false,
    progress: null,
  })
})

it.each([
  ['numeric', 'NaN', /cannot hold NaN/],
  ['date', 'infinity', /not a day of the calendar/],
  ['timestamp', '294276-12-31 00:00:00', /not a day of the calendar/],
  ['interval', 'P178000000Y', /does not fit in 64 bits/],
  ['interval', 'infinity', /cannot be infinite/],
  ['int4[]', '{{1},{2}}', /several dimensions/],
  ['mood[]', '{sad,NULL}', /cannot hold NULL/],
])('refuses a %s of %s', (name, text, message) => {
  const plain = { name: name.replace('[]', ''), labels: null, base: null, item: null }
  const item = { ...plain, labels: name === 'mood[]' ? ['sad'] : null }
  const type = name.endsWith('[]') ? { ...plain, item } : plain
  const { decode } = columnTypeOf(parseConfig(postgresSource.config, configOf('defaults')), type, -1)
  expect(() => decode(text)).toThrow(message)
})

it.each([
  ['timetz', "'00:00:00+01:02:03'::timetz", '22:57:57Z'],
  ['interval', 'make_interval()', 0n],
  ['jsonb', 'jsonb_build_array()', '{}'],
  ['int4', '(1 + 1)', null],
  ['date', "'infinity'::date", null],
  ['bytea', "'\\x00'::bytea", null],
])('converts the default of a %s, %s', (name, expression, expected) => {
  const type = { name, labels: null, base: null, item: null }
  const column = columnTypeOf(parseConfig(postgresSource.config, configOf('defaults')), type, -1)
  expect(defaultOf(column, type, expression)).toEqual(expected)
})

it.each([
  ['slot.name', 'Shop', /a-z/],
  ['database.sslkey', 'key.pem', /together with database.sslcert/],
  ['unavailable.value.placeholder', 'hex:00', /must be text/],
  ['plugin.name', 'decoderbufs', /pgoutput/],
  ['slot.drop.on.stop', 'true', /would lose changes/],
  ['column.mask.hash.SHA-256.with.salt.x', '.*', /unknown/],
  ['table.include.list', 'public.(', /not a regular expression/],
  ['message.key.columns', 'public.orders', /TABLE:COLUMN/],
  ['snapshot.select.statement.overrides', 'public.orders', /overrides.public.orders is required/],
])('refuses %s=%s', (name, value, message) => {
  const { problems } = validateConfig(postgresSource.config, configOf('defaults', { [name]: value }))
  expect(Object.fromEntries(problems)).toEqual({ [name]: expect.stringMatching(message) })
})
