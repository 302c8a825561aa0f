/** One database's tables and their connector, with a comparison that shares no code with `verify`. */
import { expect, vi } from 'vitest'
import { binlogConfig } from '../connectors/cdc-mysql-support.ts'
import { captureConfig, readTopics } from '../connectors/cdc-support.ts'
import { PASSWORD } from '../connectors/servers.ts'
import { COLUMNS } from './disturbances.ts'

export const TABLES = ['t1', 't2', 't3', 't4']
export const WAIT = { timeout: 60_000, interval: 100 }
const IDS = 24
/** Of the column `n`, which is the only one that changes its type. */
const IS_DOUBLE = Symbol('isDouble')

export class Capture {
  #marks = 0

  /** `name` is that of the connector, its user, and its schema or database. `stage` has the current worker. */
  constructor(stage, server, name: string, random) {
    Object.assign(this, { stage, server, name, random })
  }

  sql = (text: string) =>
    this.server.flavor
      ? this.server.asRoot(`USE ${this.name}; ${text}`).then((results) => results.at(-1))
      : this.server.sql(`SET ROLE ${this.name}; SET search_path = ${this.name}; ${text}`)

  rename = (from: string, to: string) => `ALTER TABLE ${from} RENAME TO ${to}`

  /** Inserts, updates and deletes in one transaction, as the administrator. */
  write = (table: string, firstId = 0) => {
    const id = () => firstId + this.random.below(IDS)
    const statements = Array.from({ length: 12 }, () => {
      const [own, n] = [id(), this.random.below(1_000)]
      const remove = `DELETE FROM ${table} WHERE id = ${own}`
      const insert = `${remove}; INSERT INTO ${table} (id, n, note) VALUES (${own}, ${n}, ${n % 4 ? `'é${n}'` : 'NULL'})`
      return [
        insert,
        insert,
        insert,
        remove,
        `UPDATE ${table} SET n = ${n} WHERE id % 7 = ${own % 7}`,
        `${remove}; UPDATE ${table} SET id = ${own} WHERE id = ${id()}`,
      ][this.random.below(6)]
    })
    return this.#asAdministrator(`BEGIN; ${statements.join(';')}; COMMIT`)
  }

  async create(more = {}) {
    const { server, name } = this
    await (server.flavor
      ? server.asRoot(
          `CREATE DATABASE ${name} CHARACTER SET utf8mb4; CREATE USER ${name} IDENTIFIED BY '${PASSWORD}'; GRANT RELOAD, LOCK TABLES, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO ${name}`,
        )
      : server.sql(
          `CREATE ROLE ${name} LOGIN REPLICATION PASSWORD '${PASSWORD}'; GRANT CREATE ON DATABASE postgres TO ${name}; CREATE SCHEMA ${name} AUTHORIZATION ${name}`,
        ))
    for (const table of [...TABLES, 'marks'])
      await this.sql(`CREATE TABLE ${table} ${COLUMNS}; GRANT SELECT ON ${table} TO ${name}`)
    for (const table of [...TABLES, ...TABLES]) await this.write(table)

    const config = {
      'database.user': name,
      'table.include.list': [...TABLES, 'marks'].map((table) => `${name}.${table}`).join(),
      'incremental.snapshot.chunk.size': 10,
      // A truncate is one of the changes without events that the tests repair.
      'skipped.operations': 't',
      'key.converter': 'JsonConverter',
      'value.converter': 'JsonConverter',
      ...more,
    }
    await this.stage.worker.create(
      name,
      server.flavor
        ? binlogConfig(server, name, config)
        : captureConfig(server, name, {
            ...config,
            'publication.name': name,
            'status.update.interval.ms': 200,
          }),
    )
    // The first mark may be part of the snapshot.
    await this.catchUp()
    await this.catchUp()
  }

  async catchUp() {
    // The update is for a connector that skips inserts.
    await this.sql(
      `INSERT INTO marks (id) VALUES (${++this.#marks}); UPDATE marks SET n = 1 WHERE id = ${this.#marks}`,
    )
    await vi.waitFor(
      async () => expect((await this.#fold('marks')).has(this.#marks), await this.status()).toBe(true),
      WAIT,
    )
  }

  /** Empty if all is well. */
  async status(): Promise<string> {
    const [{ state, trace, problems = [] } = {}] = (await this.stage.worker.status(this.name)).tasks
    return [state === 'RUNNING' ? '' : `${state} ${trace}`, ...problems.map(({ message }) => message)].join(
      '\n',
    )
  }

  async records(table: string) {
    return Object.values(
      await readTopics(this.stage.client, new RegExp(`^${this.name}\\.${this.name}\\.${table}$`)),
    ).flat()
  }

  async rows(table: string) {
    const columns = (
      await this.#asAdministrator(
        `SELECT column_name FROM information_schema.columns WHERE table_schema = '${this.name}' AND table_name = '${table}'`,
      )
    ).flat()
    const rows = await this.#asAdministrator(`SELECT ${columns} FROM ${table}`)
    return rows.map((values) => Object.fromEntries(columns.map((column, index) => [column, values[index]])))
  }

  /** Such as `t1 stale 7`. */
  async differences(): Promise<string[]> {
    const differences = []
    for (const table of TABLES) {
      const rows = await this.rows(table)
      const folded = await this.#fold(table)
      const [[type]] = await this.#asAdministrator(
        `SELECT data_type FROM information_schema.columns WHERE table_schema = '${this.name}' AND table_name = '${table}' AND column_name = 'n'`,
      )
      const hasOldType = (row) => row.n !== null && row[IS_DOUBLE] !== String(type).startsWith('double')
      for (const source of rows) {
        const { id } = source
        const row = folded.get(Number(id))
        folded.delete(Number(id))
        if (row === undefined) differences.push(`${table} missing ${id}`)
        else if (
          hasOldType(row) ||
          Object.entries(source).some(([column, value]) => String(row[column] ?? null) !== String(value))
        )
          differences.push(`${table} stale ${id}`)
      }
      differences.push(...[...folded.keys()].map((id) => `${table} surplus ${id}`))
    }
    return differences.sort()
  }

  async report(repair: boolean, tables = []) {
    const { call } = this.stage.worker
    const path = `/connectors/${this.name}/verification`
    expect(await call(`POST ${path}`, { repair, tables })).toMatchObject({ status: 202 })
    return await vi.waitUntil(async () => {
      const { body } = await call(`GET ${path}`)
      return !/PENDING|RUNNING/.test(body.state) && body
    }, WAIT)
  }

  /** Returns the same form as `differences`. */
  async verify(repair = false, tables = []): Promise<string[]> {
    const report = await this.report(repair, tables)
    expect(report).toMatchObject({ state: 'DONE', error: null, notes: [] })
    return report.differences
      .map(({ topic, kind, key }) => `${topic.split('.')[2]} ${kind} ${JSON.parse(key).id}`)
      .sort()
  }

  async #fold(table: string) {
    const folded = new Map()
    for (const { key, value } of await this.records(table)) {
      const { id } = JSON.parse(key).payload
      const { schema, payload: event } = JSON.parse(value) ?? {}
      const after = event && 'op' in event ? event.after : event
      const type = schema?.fields[1].fields?.find(({ field }) => field === 'n')?.type
      if (after) folded.set(id, { ...after, [IS_DOUBLE]: type === 'double' })
      else folded.delete(id)
    }
    return folded
  }

  #asAdministrator(text: string) {
    return this.sql(this.server.flavor ? text : `RESET ROLE; ${text}`)
  }
}
