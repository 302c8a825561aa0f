/** Promotes real standbys of PostgreSQL, and restores a copy of a server's files. */

import { expect, it } from 'vitest'
import { testSource } from '../../../src/services/connect/api/index.ts'
import { postgresSource } from '../../../src/services/connect/connectors/cdc/postgres/connector.ts'
import { executeSync } from '../../support/processes.ts'
import { eventually } from '../../support/wait.ts'
import { pollUntil, summaryOf } from './cdc-support.ts'
import { startPostgresStandby } from './servers.ts'

/** After it, the server's WAL is past every stored offset. */
const WRITE_MUCH =
  'SELECT pg_switch_wal(); CREATE TABLE cdc.busy (); SELECT pg_switch_wal(); DROP TABLE cdc.busy'

const insert = (server, id) => server.sql(`INSERT INTO cdc.orders VALUES (${id}, 0)`)
const holds = async (server, condition) => (await server.sql(`SELECT ${condition}`))[0]?.[0] === 't'

async function catchUp(standby, primary): Promise<void> {
  const [[end]] = await primary.sql('SELECT pg_current_wal_flush_lsn()')
  await eventually(() => holds(standby, `pg_last_wal_replay_lsn() >= '${end}'`))
}

export function failoverCases({ configOf }, server): void {
  async function startAt(database, offsets = [], more = {}) {
    await eventually(() =>
      holds(database, "count(*) = 0 FROM pg_replication_slots WHERE active AND slot_name = 'cdc'"),
    )
    const config = configOf({ 'database.port': String(database.port), 'slot.failover': 'true', ...more })
    return await testSource(postgresSource, config, { offsets: new Map(offsets) })
  }

  /** The standby keeps a copy of the slot only if the original is as recent as the standby itself. */
  async function syncSlot(source, standby): Promise<void> {
    await pollUntil(source, async () => {
      await server().sql('SELECT pg_log_standby_snapshot()')
      await catchUp(standby, server())
      await standby.sql('SELECT pg_sync_replication_slots()')
      return await holds(standby, 'synced AND NOT temporary FROM pg_replication_slots')
    })
  }

  async function startStandby() {
    const standby = await startPostgresStandby(server(), 'standby')
    return { ...standby, [Symbol.asyncDispose]: standby.close }
  }

  it('continues on a standby that had caught up, also after its crash, but not on an older copy of its files', async () => {
    await using standby = await startStandby()
    await using first = await startAt(server())
    await first.take(6)
    await syncSlot(first, standby)
    await insert(server(), 7)
    await first.take(1)
    await first.stop()
    await insert(server(), 8)
    await catchUp(standby, server())
    await standby.sql('SELECT pg_promote()')
    await insert(standby, 9)

    await using second = await startAt(standby, first.offsets)
    expect((await second.take(2)).map(summaryOf)).toEqual(['c 8', 'c 9'])
    await second.stop()
    const crash = async (command) => {
      await standby.kill()
      executeSync(['sh', '-c', command], { cwd: standby.directory })
      await standby.start()
    }

    await crash('cp -a data copy')
    await insert(standby, 10)
    await using third = await startAt(standby, second.offsets)
    expect((await third.take(1)).map(summaryOf)).toEqual(['c 10'])
    expect([...second.warnings, ...third.warnings]).toEqual([])
    await third.stop()

    await crash('rm -r data && mv copy data')
    await insert(standby, 11)
    await standby.sql(WRITE_MUCH)
    await using fourth = await startAt(standby, third.offsets)
    await expect(fourth.take(1)).rejects.toThrow(/are not those that were captured, as after a restore/)
  })

  it('stops on a standby that was behind, however much it has written since', async () => {
    await using standby = await startStandby()
    await using first = await startAt(server())
    await first.take(6)
    await syncSlot(first, standby)
    await standby.sql('SELECT pg_promote()')
    await insert(server(), 7)
    await first.take(1)
    await first.stop()
    await insert(standby, 10)
    await standby.sql(WRITE_MUCH)

    await using second = await startAt(standby, first.offsets)
    await expect(second.take(1)).rejects.toThrow(/left timeline 1 at .*before the stored offset.*when_needed/)
    await using third = await startAt(standby, first.offsets, { 'snapshot.mode': 'when_needed' })
    expect((await third.take(7)).map(summaryOf)).toContain('r 10')
    expect(third.warnings.get('a gap in cdc.orders')).toMatch(/left timeline 1.*--repair/)
  })

  it('reads from a standby, and continues inside a transaction after its promotion and its crash', async () => {
    await server().sql('CREATE PUBLICATION dbz_publication FOR TABLE cdc.orders')
    await using standby = await startStandby()
    const config = { 'slot.failover': 'false', 'max.batch.size': '1' }
    await using first = await startAt(standby, [], config)
    const snapshot = first.take(6)
    await eventually(async () => {
      await server().sql('SELECT pg_log_standby_snapshot()')
      return first.offsets.size > 0
    })
    await snapshot
    await standby.sql('SELECT pg_promote()')
    await expect(first.take(1)).rejects.toMatchObject({ name: 'RetriableError' })
    await first.stop()

    await standby.sql('INSERT INTO cdc.orders VALUES (7, 0), (8, 0)')
    await using second = await startAt(standby, first.offsets, config)
    expect((await second.take(1)).map(summaryOf)).toEqual(['c 7'])
    await second.stop()
    await standby.kill()
    await standby.start()
    await using third = await startAt(standby, second.offsets, config)
    expect((await third.take(1)).map(summaryOf)).toEqual(['c 8'])
    expect([...third.warnings]).toEqual([])
  })
}
