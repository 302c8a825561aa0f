/** What validation refuses, and what it warns of. The running task shows the same warnings. */
import { describe, expect, it } from 'vitest'
import { postgresSource } from '../../../../../src/services/connect/connectors/cdc/postgres/connector.ts'
import { findConflict } from '../../../../../src/services/connect/rest/claims.ts'
import { startVirtual } from '../../../virtual.ts'
import { startWorker } from '../../virtual.ts'
import { column, columns, leaf, PROPERTIES, publication, table } from './catalog.ts'
import { ScriptedServer, serverError, slot } from './scripted-server.ts'

const MODE = 'publication.autocreate.mode'
const LIST = 'table.include.list'
const only = (more) => ({ tables: [table(more)] })
const beside = (more) => ({ tables: [table(), table({ id: 20, name: 'u', ...more })] })
const partitioned = (own) => ({
  publication: own,
  tables: [table({ kind: 'p' }), table({ id: 20, name: 'u', ancestorIds: [10] })],
})
const NEW = { publication: null, ...only({ isPublished: false }) }
const SECRET = only({ columns: columns({}, { isReadable: false }) })
const linesOf = (found) => Object.entries(found).flatMap(([key, text]) => (text ? `${key}: ${text}` : []))
const matching = (pattern) => (pattern ? [expect.stringMatching(pattern)] : [])

it.each([
  [null, { version: 140_000 }],
  [/^database.hostname: .*14 or later$/, { version: 139_999 }],
  [
    /wal_level is replica.*= logical.*server\. .*max_wal_senders = 10,/,
    { walLevel: 'replica', sendersMax: 0 },
  ],
  [/^database.user: .*ALTER ROLE "app" REPLICATION$/, { canReplicate: false }],
  [/^slot.name: .*max_replication_slots = 20,/, { slotCount: 10 }],
  [null, { slotCount: 10 }, { slot: slot() }],
  [/not a pgoutput slot of the database shop/, {}, { slot: slot({ database: 'other' }) }],
  [null, {}, {}, { 'slot.failover': 'true' }],
  [/^slot.failover: needs/, { version: 169_999 }, {}, { 'slot.failover': 'true' }],
  [/SCHEMA "s" TO "app"; GRANT SELECT ON "s"."t" TO/, {}, SECRET],
  [
    /GRANT USAGE/,
    { walLevel: 'replica' },
    only({ isSchemaUsable: false }),
    { 'snapshot.mode': 'initial_only' },
  ],
  [null, {}, SECRET, { 'column.exclude.list': 's.t.n' }],
  [null, {}, SECRET, { 'snapshot.mode': 'never' }],
  [null, {}, SECRET, { 'snapshot.include.collection.list': 's.u' }],
  [/GRANT/, {}, SECRET, { 'column.exclude.list': 's.t.n', 'message.key.columns': 's.t:n' }],
  [null, {}, NEW],
  [/cannot publish.*CREATE PUBLICATION "dbz_publication" FOR TABLE "s"."t"$/, { canCreate: false }, NEW],
  [/CREATE PUBLICATION "dbz_publication"$/, { canCreate: false }, { ...NEW, tables: [] }],
  [
    /ALTER PUBLICATION "dbz_publication" ADD TABLE "s"."u"$/,
    {},
    beside({ isPublished: false, isOwned: false }),
  ],
  [/cannot publish/, {}, { ...NEW, publication: publication({ isOwned: false }) }],
  [null, {}, { publication: publication({ isOwned: false }) }],
  [
    /: ("s"."t", ){4}"s"."t" and 1 more\. Add a key/,
    {},
    { tables: Array(6).fill(table({ isPublished: false, hasIdentity: false })) },
  ],
  [null, {}, NEW, { [MODE]: 'all_tables' }],
  [/Only a superuser/, { isSuperuser: false }, NEW, { [MODE]: 'all_tables' }],
  [null, {}, NEW, { [MODE]: 'no_tables' }],
  [/does not exist/, { canCreate: false }, NEW, { [MODE]: 'no_tables' }],
  [/does not exist/, {}, NEW, { [MODE]: 'disabled' }],
  [null, {}, {}, { [MODE]: 'disabled' }],
  [
    /^message.key.columns: .*id of s.t, because it is generated/,
    {},
    only({ columns: columns({ isGenerated: true }) }),
  ],
  [
    /id of s.t, because the publication's column list/,
    {},
    only({ columns: columns({ isPublished: false }) }),
  ],
])('refuses with %s (%#)', async (problem, settings, state = {}, config = {}) => {
  const server = new ScriptedServer(state)
  Object.assign(server.settings, settings)
  expect(linesOf((await server.validate(config)).problems)).toEqual(matching(problem))
})

const GENERATED = only({
  columns: columns({}, {}, column('g', 3, { isGenerated: true, isPublished: false, isReadable: false })),
})
const NARROW = only({ columns: columns({}, { isPublished: false }) })
const OTHER_KEY = { 'message.key.columns': 's.t:n' }

it.each([
  [null, {}, { [LIST]: 'S.*', 'schema.include.list': 's', 'signal.data.collection': 's.t' }],
  [/^table.include.list: .*matches t, s.x in/, {}, { [LIST]: 't,s.t,s.x' }],
  [/^schema.include.list: .*matches x in/, {}, { 'schema.include.list': 's,x' }],
  [/^snapshot.include.*matches s.x in/, {}, { 'snapshot.include.collection.list': 's.t,s.x' }],
  [/^column.include.list: .*matches s.t.x in/, GENERATED, { 'column.include.list': 's.t.n,s.t.x' }],
  [/s.t omit the generated columns g,/, GENERATED],
  [/s.t omit the generated columns g,/, GENERATED, { 'column.include.list': 's.t.n,s.t.g' }],
  [null, GENERATED, { 'column.exclude.list': 's.t.g' }],
  [/signal table t does not exist/, {}, { 'signal.data.collection': 't' }],
  [null, beside({ kind: 'v' }), { [LIST]: 's.*' }],
  [/s.u is not captured, because it is a view/, beside({ kind: 'v' }), { [LIST]: 's.t,s.u' }],
  [
    /a foreign table/,
    { ...beside({ kind: 'f' }), publication: publication({ isViaRoot: true }) },
    { [LIST]: 's.u' },
  ],
  [/"s"."u" SET LOGGED$/, beside({ isLogged: false })],
  [null, beside({ isLogged: false }), { [LIST]: 's.t' }],
  [/s.t is not.*SET \(publish_via_partition_root = true\)$/, partitioned(publication()), { [LIST]: 's.t' }],
  [
    /set publish.via.partition.root=true$/,
    partitioned(null),
    { [LIST]: 's.t', 'publish.via.partition.root': 'false' },
  ],
  [null, partitioned(null), { [LIST]: 's.t' }],
  [null, partitioned(null), { [LIST]: 's.u' }],
  [null, partitioned(publication()), { [LIST]: 's.*' }],
  [null, partitioned(publication()), { 'table.exclude.list': 's.u' }],
  [null, partitioned(publication({ isViaRoot: true }))],
  [/s.u is not.*as those of s.t/, partitioned(publication({ isViaRoot: true })), { [LIST]: 's.u' }],
  [/s.t in its partition leaf12/, only({ leaves: [leaf(11), leaf(12, { isLogged: false })] })],
  [/omits the inserts and deletes of s.t/, { publication: publication({ inserts: false, deletes: false }) }],
  [null, { publication: publication({ updates: false }) }, { 'skipped.operations': 'u' }],
  [/^publication.name: .*s.t only where n > 1/, only({ rowFilter: 'n > 1' })],
  [
    null,
    only({ rowFilter: 'n > 1', isPublished: false }),
    { 'snapshot.mode': 'initial_only', [MODE]: 'disabled' },
  ],
  [/omits the columns n of s.t/, NARROW],
  [null, NARROW, { 'column.exclude.list': 's.t.n' }],
  [/^database.user: .*GRANT SELECT \("n"\) ON "s"."t" TO "app"$/, SECRET],
  [/BYPASSRLS$/, only({ hasRowSecurity: true })],
  [null, only({ hasRowSecurity: true }), { 'snapshot.mode': 'no_data' }],
  [/s.t is deferrable/, only({ isKeyDeferrable: true })],
  [null, only({ isKeyDeferrable: true, identity: 'f' }), OTHER_KEY],
  [/identity of s.t lacks the key column n/, {}, OTHER_KEY],
  [null, only({ identity: 'i', columns: columns({}, { identityPosition: 1 }) })],
  [/Changes of s.u are not captured/, beside({ isPublished: false }), { [MODE]: 'all_tables' }],
  [null, beside({ isPublished: false }), { [MODE]: 'disabled', [LIST]: 's.t' }],
  [null, NEW, { [MODE]: 'all_tables' }],
  [null, NEW],
])('warns with %s (%#)', async (warning, state, config = {}) => {
  const { problems, warnings } = await new ScriptedServer(state).validate(config)
  expect(problems['database.hostname']).toBeUndefined()
  expect(linesOf(warnings)).toEqual(matching(warning))
})

it.each([
  ['XX000', 3],
  ['57P01', 1],
])('runs a catalog query that fails with %s %i times', async (code, count) => {
  const server = new ScriptedServer()
  server.on(/"ancestorIds"/, () => serverError('failed', code))
  expect(linesOf((await server.validate()).problems)).toEqual(
    matching(/PostgreSQL at 127.0.0.1:5432: failed/),
  )
  expect(server.ran(/"ancestorIds"/)).toHaveLength(count)
})

it('returns its warnings through the REST API, without secrets', async () => {
  new ScriptedServer()
  await using virtual = await startVirtual()
  const worker = await startWorker(virtual)
  const config = {
    ...PROPERTIES,
    name: 'shop',
    'connector.class': 'PostgresConnector',
    'database.password': 'hunter2',
    [LIST]: 's.x+,hunter2+',
  }
  const { body } = await worker.call('PUT /connector-plugins/PostgresConnector/config/validate', config)
  expect(body).toMatchObject({
    error_count: 0,
    warnings: matching(/^table.include.list: .*matches s.x\+, \[hidden\]\+ in/),
  })
})

it.each([
  ['s.t,s.x,t', /^table.include.list: There is no table s.x, t that .* write \(s.x\)$/],
  ['S\\.T,(s.x),s.later_.*', null],
])('refuses an entry of %s that names a missing table, and no expression', async (list, problem) => {
  expect(linesOf((await new ScriptedServer().validate({ [LIST]: list })).problems)).toEqual(matching(problem))
})

it.each([
  [{}, /^database.sslmode: .*not verify that the server is db. Set database.sslmode=verify-full/],
  [{ 'database.sslmode': 'prefer' }, null],
])('refuses a remote server unless a TLS mode is chosen: %j', async (more, problem) => {
  const { problems } = await new ScriptedServer().validate({ 'database.hostname': 'db', ...more })
  expect(linesOf(problems)).toEqual(matching(problem))
})

describe('a replication slot', () => {
  const CAPTURE = { ...PROPERTIES, 'connector.class': 'PostgresConnector' }
  const SHARED = 'slot.name: The connector first uses the slot debezium of localhost:5432'

  async function start(virtual) {
    new ScriptedServer()
    const worker = await startWorker(virtual)
    const create = (name, more = {}) =>
      worker.call('POST /connectors', { name, config: { ...CAPTURE, ...more }, initial_state: 'STOPPED' })
    return { worker, create }
  }

  it('belongs to one connector, also while that is stopped, until it is deleted', async () => {
    await using virtual = await startVirtual()
    const { worker, create } = await start(virtual)
    expect((await create('first')).status).toBe(201)
    const alias = { 'database.hostname': 'localhost', 'database.port': '5432', 'database.dbname': 'other' }
    expect((await create('second', alias)).body.message).toContain(SHARED)
    const { body } = await worker.call('PUT /connector-plugins/PostgresConnector/config/validate', {
      ...CAPTURE,
      name: 'second',
    })
    expect(JSON.stringify(body)).toContain(SHARED)

    const others = [{ 'slot.name': 'own' }, { 'database.port': '5433' }, { 'snapshot.mode': 'initial_only' }]
    for (const [index, more] of others.entries())
      expect((await create(`other-${index}`, more)).status).toBe(201)
    expect((await worker.call('PUT /connectors/other-0/config', CAPTURE)).body.message).toContain(SHARED)
    expect(
      (await worker.call('PUT /connectors/first/config', { ...CAPTURE, 'topic.prefix': 'q' })).status,
    ).toBe(200)
    await worker.call('DELETE /connectors/first')
    expect((await create('second')).status).toBe(201)
  })

  it('goes to one of two connectors that are created at once', async () => {
    await using virtual = await startVirtual()
    const { create } = await start(virtual)
    const responses = await Promise.all([create('a'), create('b')])
    expect(responses.map(({ status }) => status).sort()).toEqual([201, 400])
  })

  it('stays with stored connectors that share it', () => {
    const stored = ['first', 'second'].map((name) => [name, { name, properties: { ...CAPTURE, name } }])
    const worker = { configs: { connectors: new Map(stored) }, plugins: { entry: (name) => name } }
    expect(findConflict(worker, postgresSource, { ...CAPTURE, name: 'second' })).toMatchObject({
      isStored: true,
    })
  })
})
