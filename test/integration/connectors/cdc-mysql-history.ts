/** Points a capture at a promoted replica, and at a server that was restored from a copy of its directory. */
import { cpSync, renameSync, rmSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { startWithBinlog } from './cdc-mysql-support.ts'
import { captured, changesOf, purgeBinlog, range } from './cdc-mysql-tasks.ts'
import { PASSWORD } from './servers.ts'

const RESET = { mysql: 'RESET BINARY LOGS AND GTIDS', mariadb: 'RESET MASTER' }
const FOLLOW = {
  mysql: (port: number) => `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${port},
    SOURCE_USER = 'app', SOURCE_PASSWORD = '${PASSWORD}', SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1`,
  mariadb: (port: number) => `CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = ${port},
    MASTER_USER = 'app', MASTER_PASSWORD = '${PASSWORD}', MASTER_USE_GTID = slave_pos`,
}

const inserts = (table: string, ids: number[]) =>
  ids.map((id) => `INSERT INTO ${table} (id) VALUES (${id})`).join(';')

export function describeHistory(servers): void {
  describe.each(['mysql', 'mariadb'])('the history of %s', (flavor) => {
    let other = null
    beforeAll(async () => {
      other = await startWithBinlog(flavor, ['--server-id=2'])
    }, 240_000)
    afterAll(() => other?.close())

    it('continues on a promoted replica that has caught up with it, and stops on one that is behind', async () => {
      const primary = servers[flavor]
      await primary.sql(RESET[flavor])
      await other.sql(`${RESET[flavor]}; FLUSH BINARY LOGS; ${FOLLOW[flavor](primary.port)}; START REPLICA`)
      const replicated = await captured(primary, 'replicated')
      const ahead = await captured(primary, 'ahead')
      const inside = await captured(primary, 'inside', 'note TEXT', { 'max.batch.size': 1 })
      await primary.sql(inserts('replicated', [2]))
      expect(changesOf(await replicated.take(1))).toEqual(['c 2'])
      await primary.sql(inserts('replicated', [3]))
      await expect.poll(() => other.sql('SELECT id FROM replicated'), { timeout: 50_000 }).toHaveLength(3)

      await other.sql('STOP REPLICA; RESET REPLICA ALL')
      await primary.sql(`BEGIN; ${inserts('inside', [2, 3])}; COMMIT; ${inserts('ahead', [2])}`)
      await inside.take(1)
      await ahead.take(1)
      await other.sql(`${inserts('replicated', [4])}; ${inserts('ahead', range(10, 30))}`)

      const promoted = { 'database.port': other.port }
      expect(changesOf(await replicated.take(2, promoted))).toEqual(['c 3', 'c 4'])
      for (const { take } of [ahead, inside])
        await expect(take(1, promoted)).rejects.toThrow(/lacks transactions that were captured/)
    })

    it('stops on a restored copy that has assigned its GTIDs again', async () => {
      const [data, copy] = ['data', 'copy'].map((name) => `${other.directory}/${name}`)
      const earlier = await captured(other, 'before_copy')
      const { take } = await captured(other, 'restored')
      await other.kill()
      cpSync(data, copy, { recursive: true })
      await other.start()
      await other.sql(`FLUSH BINARY LOGS; ${inserts('restored', range(2, 5))}`)
      await take(5)
      const onlySnapshot = await captured(other, 'after_copy')

      await other.kill()
      rmSync(data, { recursive: true })
      renameSync(copy, data)
      await other.start()
      await other.sql(`${inserts('restored', range(10, 10))}; ${inserts('before_copy', [2])}`)
      await expect(take(1)).rejects.toThrow(/as after a restore/)
      await expect(onlySnapshot.take(1)).rejects.toThrow(/as after a restore/)
      expect(changesOf(await earlier.take(1))).toEqual(['c 2'])
    }, 240_000)

    it('continues if its file was purged with nothing unread in it', async () => {
      const { take } = await captured(other, 'idle')
      await purgeBinlog(other)
      await other.sql(inserts('idle', [2]))
      expect(changesOf(await take(1))).toEqual(['c 2'])
    })
  })
}
