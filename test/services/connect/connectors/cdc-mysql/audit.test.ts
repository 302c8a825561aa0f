/** What a capture reports about the tables and changes that the server leaves out. */
import { describe, expect, it, vi } from 'vitest'
import { mysqlSource } from '../../../../../src/services/connect/connectors/cdc/mysql/connector.ts'
import { change, format, insert, query, rotate, xaPrepare } from './events.ts'
import { Scene, streaming } from './scene.ts'
import { REPLICATION, table } from './scripted-server.ts'

const only = (list: string) => ({ 'table.include.list': list })
const CASCADE = 'FOREIGN KEY (n) REFERENCES p (id) ON DELETE CASCADE'
const GRANT = 'GRANT SELECT ON t TO app'

describe('validation', () => {
  const granted = (privileges: string) => ({ grants: [`GRANT ${privileges} ON *.* TO app`] })
  const withoutReload = granted('SELECT, REPLICATION SLAVE, REPLICATION CLIENT')

  it.each([
    ['mysql', { log_bin: 'OFF' }, /writes no binlog. Add log-bin/],
    [
      'mysql',
      { binlog_format: 'MIXED' },
      /^binlog_format is MIXED. Run: SET PERSIST binlog_format = 'ROW';$/,
    ],
    ['mariadb', { log_bin_compress: 'ON' }, /SET GLOBAL log_bin_compress = 'OFF'/],
    ['mysql', { read_only: 'ON', log_replica_updates: 'OFF' }, /Add log_replica_updates/],
    ['mariadb', { read_only: 'ON', log_slave_updates: 'OFF' }, /Add log_slave_updates/],
    ['mariadb', { read_only: 'OFF', log_slave_updates: 'OFF' }, /^$/],
    ['mysql', { read_only: 'ON', log_replica_updates: 'ON', binlog_transaction_compression: 'ON' }, /^$/],
    ['mysql', { server_id: 9 }, /server's own id/],
    ['mysql', { gtid_mode: 'OFF' }, /snapshot needs its lock/],
  ])('checks %s with %j', async (flavor, variables, message) => {
    const { problem = '' } = await new Scene(flavor, variables).validate({
      'database.server.id': 9,
      'snapshot.locking.mode': 'none',
    })
    expect(problem).toMatch(message)
  })

  it.each([
    [
      granted('USAGE'),
      {},
      /GRANT SELECT, REPLICATION SLAVE, REPLICATION CLIENT, RELOAD ON \*.\* TO 'a@b'@'%';/,
    ],
    [withoutReload, {}, /GRANT RELOAD ON/],
    [withoutReload, { 'snapshot.mode': 'no_data' }, /^$/],
    [withoutReload, { 'snapshot.locking.mode': 'none' }, /^$/],
    [granted('SELECT, LOCK TABLES, REPLICATION SLAVE, SUPER'), {}, /^$/],
    [{ variables: { log_bin: 'ON' } }, {}, /Upgrade to MySQL 8.0/],
    [{ filters: ['other', ''] }, {}, /^The binlog omits the database shop\./],
    [{ filters: ['', 'other,shop'] }, {}, /omits the database shop/],
    [{ filters: ['other,shop', 'shop'] }, {}, /^$/],
    [{ filters: ['', 'shop'] }, { 'database.exclude.list': 'shop' }, /^$/],
    [{}, only('shop.t,shop.tt'), /^There is no table shop.tt /],
    [{}, { 'database.hostname': 'db' }, /not verify that the server is db. Set database.ssl.mode=/],
    [{ overrides: [[/VARIABLES/, new Error('no login')]] }, {}, /no login/],
  ])('checks %j for %j', async (state, more, message) => {
    const scene = new Scene()
    Object.assign(scene.server, state)
    expect((await scene.validate(more)).problem ?? '').toMatch(message)
  })

  it.each([
    [only('shop.t,SHOP.t.*,shop.tt+'), {}, /^table.include.list: No DATABASE.TABLE .* matches shop.tt\+ in/],
    [only('shop.se+n'), {}, /shop.seen is not captured, because it is a view/],
    [{ 'database.include.list': 'shop,shopp' }, {}, /matches shopp in database.include.list/],
    [{ 'column.include.list': 'shop.t.id,shop.t.m' }, { access: 'some' }, /matches shop.t.m in/],
    [{ 'snapshot.include.collection.list': 'shop.t,t' }, {}, /matches t in/],
    [{}, { access: 'none' }, /^database.user: .* shop.t. Grant the user SELECT ON `shop`.`t`/],
    [{}, { access: 'some' }, /all captured columns of shop.t/],
    [{}, { ddl: CASCADE }, /foreign key cascades to shop.t/],
  ])('warns of %j on %j, as the task does', async (more, state, message) => {
    const scene = new Scene('mariadb')
    Object.assign(scene.server.tables.t, state)
    const result = await scene.validate(more)
    expect(result).toEqual({ problem: undefined, warnings: [expect.stringMatching(message)] })
    await scene.start({ ...more, 'snapshot.mode': 'initial_only', 'include.schema.changes': true })
    expect(scene.status).toBe(result.warnings[0].replace(/^.*?: /, ''))
  })

  it.each([
    [['GRANT SELECT, INSERT ON *.* TO app'], false],
    [['GRANT ALL PRIVILEGES ON `shop`.* TO app'], false],
    [['GRANT SELECT ON `shop`.`t` TO app'], false],
    [['GRANT SELECT (`id`, `n`) ON `shop`.`t` TO app'], true],
    [['GRANT SELECT ON *.* TO app', 'REVOKE SELECT ON `shop`.* FROM app'], true],
  ])('probes a table with %j: %s', async (grants, probes) => {
    const scene = new Scene()
    scene.server.grants = [REPLICATION, ...grants]
    scene.server.tables.t.ddl = CASCADE
    expect(await scene.validate()).toEqual({ warnings: [] })
    expect(scene.server.statements.some((sql) => sql.endsWith('LIMIT 0'))).toBe(probes)
  })
})

describe('a statement', () => {
  it.each([
    [['TRUNCATE t'], 'deletes'],
    [['TRUNCATE Shop.T'], 'deletes'],
    [['DROP TABLE t', 'CREATE TABLE t (id INT)'], 'deletes'],
    [['DROP DATABASE shop', 'CREATE TABLE t (id INT)'], 'deletes'],
    [['RENAME TABLE t TO old, new TO t'], 'deletes'],
    [['ALTER TABLE t ADD m INT DEFAULT 1'], 'rows'],
    [[query('ALTER TABLE t MODIFY n TINYINT', 0)], 'rows'],
    [['ALTER TABLE t MODIFY n FLOAT', 'ALTER TABLE t MODIFY n INT'], 'deletes'],
    [[`ALTER TABLE t ADD ${CASCADE}`, 'ALTER TABLE t DROP FOREIGN KEY f'], 'deletes'],
    [["XA COMMIT X'01',X'',1"], 'deletes'],
    [['ALTER TABLE t MODIFY n BIGINT', 'CREATE TABLE IF NOT EXISTS t (id INT)'], null],
    [['TRUNCATE u', 'ALTER TABLE u DROP n', 'DROP DATABASE other', 'DELETE FROM u'], null],
  ])('%j leaves the lasting gap %s', async (statements, kind) => {
    const config = { ...only('shop.t'), 'skipped.operations': 't' }
    const scene = await streaming('mariadb', config, { lower_case_table_names: 1 })
    scene.server.commit(insert('t', 2))
    scene.server.run(...statements)
    expect(await scene.pass()).toEqual(['c 2'])
    expect(scene.gaps).toEqual(kind ? [`shop.t ${kind}`] : [])
    expect(await scene.start(only('shop.t'))).toEqual([])
    expect(scene.status).toMatch(kind ? /^The events of shop.t may be incomplete/ : /^$/)
  })

  it('is passed by the offset that stores its gap', async () => {
    const scene = await streaming('mysql', { 'skipped.operations': 't' })
    scene.server.run('TRUNCATE t')
    await scene.pass(0)
    expect([scene.gaps, scene.offset.pos]).toEqual([['shop.t deletes'], scene.server.pos])
  })

  it('leaves no gap if its changes have events', async () => {
    const scene = await streaming()
    scene.server.run('TRUNCATE t', `ALTER TABLE t ADD ${CASCADE}`)
    await scene.pass()
    expect([scene.records.at(-1).value.op, scene.status]).toEqual(['t', ''])
  })
})

describe('a rollback', () => {
  const prepared = (isOnePhase = false) => [insert('t', 2), "XA END X'01',X'',1", xaPrepare(isOnePhase)]

  it.each([
    ['of everything', [insert('t', 2), insert('other', 2), 'ROLLBACK'], ['t']],
    ['of other tables', [insert('other', 2), 'ROLLBACK'], []],
    [
      'to a savepoint',
      [insert('t', 2), 'SAVEPOINT `a`', insert('u', 2), 'SAVEPOINT `b`', 'ROLLBACK TO `A`', 'COMMIT'],
      ['u'],
    ],
    ['to a savepoint that is not logged', [insert('t', 2), 'ROLLBACK TO `z`', 'COMMIT'], ['t']],
    ['by a crash', [insert('t', 2), rotate('binlog.000003', 4), format], ['t']],
  ])('%s names the tables whose events it takes back', async (_, events, names) => {
    const scene = await streaming('mysql', only('shop.[tu]'))
    scene.server.commit(insert('u', 1), 'SAVEPOINT `z`')
    scene.server.log(events, false)
    await scene.pass(0)
    expect(scene.gaps).toEqual(names.map((name) => `shop.${name} deletes`))
    expect(scene.offset).not.toHaveProperty('event')
  })

  it.each([
    ['ROLLBACK', ['shop.t deletes']],
    ['COMMIT', []],
  ])('is decided by XA %s after a restart', async (decision, gaps) => {
    const scene = await streaming()
    scene.server.log(prepared(), false)
    await scene.pass()
    scene.server.run('DO 1')
    expect(await scene.start()).toEqual([])
    scene.server.run(`XA ${decision} X'01',X'',1`)
    scene.server.log(prepared(true), false)
    await scene.pass()
    expect(scene.gaps).toEqual(gaps)
    expect(scene.offset.ledger).not.toContain('xa x')
  })
})

describe('a table', () => {
  it('is listed for a verification while a missing grant hides it, but not once it is dropped', async () => {
    using startTask = vi.spyOn(mysqlSource, 'startTask')
    const scene = await streaming()
    using attach = vi.spyOn(Object.getPrototypeOf(await startTask.mock.results[0].value), 'attach')
    await scene.start()
    const [stream] = attach.mock.lastCall

    for (const access of ['all', 'hidden']) {
      scene.server.tables.t.access = access
      expect(await stream.listTables()).toMatchObject([{ name: 't' }])
    }
    scene.server.run('DROP TABLE t')
    await scene.pass()
    expect(await stream.listTables()).toEqual([])
  })

  it.each([
    [{}, ['r 7'], []],
    [{ 'snapshot.mode': 'no_data' }, [], []],
    [{ 'snapshot.include.collection.list': 'shop.t' }, [], []],
    [
      {
        'snapshot.select.statement.overrides': 'shop.u',
        'snapshot.select.statement.overrides.shop.u': 'SELECT 1',
      },
      [],
      ['shop.u rows'],
    ],
  ])(
    'that joins the include list is read once, unless the config objects: %j',
    async (more, changes, gaps) => {
      const scene = await streaming('mysql', only('shop.t'))
      await scene.stop()
      scene.server.tables.u = table([7])
      scene.server.run('CREATE TABLE IF NOT EXISTS u (id INT)')
      expect(await scene.start(more)).toEqual(changes)
      expect(await scene.start(more)).toEqual([])
      expect(scene.gaps).toEqual(gaps)
    },
  )

  it('that leaves the include list has a gap only when it returns', async () => {
    const scene = await streaming()
    scene.server.run('ALTER TABLE t ADD m INT NOT NULL')
    await scene.pass()
    await scene.start({ 'table.exclude.list': 'shop.t' })
    expect(scene.status).toBe('')
    await scene.start()
    expect(scene.gaps).toEqual(['shop.t deletes'])
  })

  it.each([
    [['DROP TABLE IF EXISTS u', 'CREATE TABLE u (id INT)'], {}, [], []],
    [['RENAME TABLE mysql.u TO u'], {}, ['r 7'], []],
    [['RENAME TABLE mysql.u TO u'], { 'snapshot.mode': 'no_data' }, [], ['shop.u rows']],
  ])('from %j is read only if it came with rows (%j)', async (statements, more, changes, gaps) => {
    const scene = await streaming()
    await scene.stop()
    scene.server.tables.u = table([7])
    scene.server.run(...statements)
    expect([await scene.start(more), scene.gaps]).toEqual([changes, gaps])
  })

  it('is trusted after an offset without a ledger', async () => {
    const scene = await streaming()
    await scene.stop()
    delete scene.offset.ledger
    expect([await scene.start(), scene.status]).toEqual([[], ''])
  })

  it.each(['hidden', 'none', 'some'])(
    'with the access %s is named, and read after the grant',
    async (access) => {
      const scene = new Scene()
      const { server } = scene
      server.tables.t.access = access
      expect(await scene.start()).toEqual([])
      if (access === 'hidden') server.commit(insert('t', 2))
      await scene.pass(70)
      expect(scene.status).toMatch(/SELECT ON `shop`.`t`/)

      const { logins } = server
      server.tables.t.access = 'all'
      server.run(GRANT)
      expect([await scene.pass(1), scene.status, server.logins]).toEqual([['r 1'], '', logins + 1])
    },
  )

  it.each([
    ['shop.t.n', /^$/, []],
    ['shop.t.other', /all captured columns of shop.t/, ['r 1']],
  ])('may hide a column only if that is excluded: %s', async (excluded, message, changes) => {
    const scene = new Scene()
    const more = { 'column.exclude.list': excluded }
    scene.server.tables.t = table([1], { access: 'some', columns: ['id'] })
    expect(await scene.start(more)).toEqual(['r 1'])
    scene.server.commit(insert('t', 2))
    await scene.pass()
    expect(await scene.start(more)).toEqual([])
    expect(scene.status).toMatch(message)
    scene.server.tables.t = table()
    expect(await scene.start(more)).toEqual(changes)
  })

  it('is surveyed every minute, and needs no snapshot after a revoked grant', async () => {
    const scene = await streaming()
    scene.server.tables.t.access = 'none'
    await scene.pass(57)
    expect(scene.status).toBe('')
    await scene.pass(1)
    expect(scene.status).toMatch(/shop.t/)
    scene.server.tables.t.access = 'all'
    expect([await scene.pass(60), scene.status]).toEqual([[], ''])
  })

  it('that vanishes without a statement has a gap when it returns', async () => {
    const scene = await streaming()
    Object.assign(scene.server, { tables: {}, grants: ['GRANT ALL PRIVILEGES ON *.* TO app'] })
    await scene.start()
    expect(scene.status).toBe('')
    scene.server.tables.t = table()
    await scene.start()
    expect(scene.gaps).toEqual(['shop.t deletes'])
  })

  it('has a gap once its cascade is removed', async () => {
    const scene = new Scene('mariadb')
    scene.server.tables.t.ddl = CASCADE
    await scene.start()
    expect(scene.gaps).toEqual([])
    scene.server.tables.t = table()
    scene.server.run('ALTER TABLE t DROP FOREIGN KEY f')
    await scene.pass()
    expect(scene.status).toMatch(/^The events of shop.t .* omitted some of its changes.*$/)
    const { ledger } = scene.offset
    await scene.pass(10)
    expect(scene.offset.ledger).toBe(ledger)
  })

  it.each([
    [['', 'shop'], {}, ['shop.t deletes']],
    [['', ''], { log_bin: 'OFF' }, ['shop.t deletes']],
    [['', ''], { binlog_format: 'MIXED' }, []],
  ])('keeps a gap from a server that did not log it: %j %j', async (filters, variables, gaps) => {
    const scene = await streaming()
    Object.assign(scene.server, { filters, variables: { ...scene.server.variables, ...variables } })
    await expect(scene.start()).rejects.toThrow(/binlog/)
    expect(scene.gaps).toEqual(gaps)
  })

  it('is named if it appears in a database that is not logged', async () => {
    const scene = await streaming()
    scene.server.filters = ['other', '']
    await scene.pass(60)
    expect(scene.status).toMatch(/omits the changes of shop.t. Change the server's binlog-do-db/)
  })

  it('has a gap if another key takes over', async () => {
    const scene = await streaming()
    scene.server.commit(insert('t', 2), change('c', 't', [[3, 0]], { key: ['n'] }))
    await scene.pass()
    expect(scene.status).toMatch(/shop.t may be incomplete: its key has changed/)
  })
})
