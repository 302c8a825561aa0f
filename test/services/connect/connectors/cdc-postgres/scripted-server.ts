/** Stands in for PostgreSQL behind pg's client. A test edits its catalog, and has it send pgoutput messages. */
import pg from 'pg'
import { onTestFinished, vi } from 'vitest'
import { createNodeClock } from '../../../../../src/runtime/node/timers/clock.ts'
import { testSource } from '../../../../../src/services/connect/api/index.ts'
import { postgresSource } from '../../../../../src/services/connect/connectors/cdc/postgres/connector.ts'
import { PROPERTIES, publication, scopeOf, table } from './catalog.ts'

const PARTITION = '{"server":"p"}'

const int = (size, value) =>
  Buffer.from(
    BigInt.asUintN(8 * size, BigInt(value))
      .toString(16)
      .padStart(2 * size, '0'),
    'hex',
  )
const bytes = (...parts) => Buffer.concat(parts.flat(3).map((part) => Buffer.from(part)))
const tuple = (cells) => [
  int(2, cells.length),
  cells.map((cell) => (cell === null ? 'n' : ['t', int(4, cell.length), cell])),
]
const json = (...rows) => rows.filter(Boolean).map((row) => [JSON.stringify(row)])
const hex = (lsn) => `0/${lsn.toString(16)}`

export const wire = {
  relation: ({ id, name, identity, columns }) =>
    bytes(
      'R',
      int(4, id),
      `s\0${name}\0${identity}`,
      int(2, columns.length),
      columns.map((one) => [
        int(1, identity === 'f' || one.keyPosition !== null),
        `${one.name}\0`,
        int(4, one.typeId),
        int(4, -1),
      ]),
    ),
  insert: (id, ...cells) => bytes('I', int(4, id), 'N', tuple(cells)),
  delete: (id, kind, ...cells) => bytes('D', int(4, id), kind, tuple(cells)),
  truncate: (...ids) =>
    bytes(
      'T',
      int(4, ids.length),
      '\0',
      ids.map((id) => int(4, id)),
    ),
  origin: (name, lsn) => bytes('O', int(8, lsn), `${name}\0`),
  commit: (lsn, time) => bytes('C\0', int(8, lsn), int(8, lsn + 8), int(8, time)),
}

export const slot = (more = {}) => ({
  ...{ plugin: 'pgoutput', database: 'shop', activePid: null, isLost: false },
  ...{ confirmedLsn: '0/10', retainedBytes: 0, safeBytes: null, ...more },
})

export const serverError = (message, code = '42501') =>
  Object.assign(new pg.DatabaseError(message, 0, 'error'), { code, severity: 'ERROR' })

export const summaryOf = ({ key, value }) => value && `${value.op} ${key.id}`

export class ScriptedServer {
  tables = [table()]
  publication = publication()
  slot = null
  settings = {
    ...{ version: 170_000, walLevel: 'logical', slotsMax: 10, slotCount: 9, sendersMax: 1 },
    ...{ isSuperuser: true, canReplicate: true, canCreate: true },
  }
  identity = { systemId: '7', timeline: '1', file: '', startTime: '1', isStandby: false }
  lsn = 0x100
  readonly statements = []
  readonly statuses = []
  readonly #overrides = new Map()
  #cursor = []
  #stream = null

  constructor(state = {}) {
    Object.assign(this, state)
    const respond = (client, request) => this.#respond(client, request.text ?? request)
    for (const name of ['connect', 'end']) vi.spyOn(pg.Client.prototype, name).mockResolvedValue()
    vi.spyOn(pg.Client.prototype, 'query').mockImplementation(function (request) {
      return respond(this, request)
    })
    onTestFinished(() => void vi.restoreAllMocks())
  }

  /** `respond` returns rows, an error, or undefined for the usual response. The result ends the override. */
  on(pattern, respond) {
    this.#overrides.set(pattern, respond)
    return () => this.#overrides.delete(pattern)
  }

  ran(pattern) {
    return this.statements.filter((text) => pattern.test(text))
  }

  /** Sends the transaction 9, whose time is the LSN of its commit. */
  commit(...messages) {
    const commitLsn = this.lsn + 8 * (messages.length + 1)
    for (const message of [
      bytes('B', int(8, commitLsn), int(8, commitLsn), int(4, 9)),
      ...messages,
      wire.commit(commitLsn, commitLsn),
    ]) {
      this.lsn += 8
      this.#stream.emit('copyData', { chunk: bytes('w', int(8, this.lsn), Buffer.alloc(16), message) })
    }
  }

  keepalive(needsReply = false, stream = this.#stream) {
    stream.emit('copyData', { chunk: bytes('k', int(8, this.lsn), int(8, 0), int(1, needsReply)) })
  }

  async start(more = {}, offset = undefined) {
    const offsets = new Map(offset && [[PARTITION, offset]])
    const source = await testSource(
      postgresSource,
      { ...PROPERTIES, 'status.update.interval.ms': '2', ...more },
      { offsets },
    )
    onTestFinished(() => source.stop())
    const until = async (check) => {
      const records = []
      while (!check()) records.push(...(await source.poll()))
      return records
    }
    /** Returns the records until the stream has sent a few more status updates, and checked the tables as often. */
    const settle = async () => {
      const { length } = this.statuses
      const records = await until(() => this.statuses.length > length)
      const checks = this.ran(/"coveredBy"/).length
      return [...records, ...(await until(() => this.ran(/"coveredBy"/).length > checks + 8))]
    }
    return { ...source, until, settle, offset: () => offsets.get(PARTITION) }
  }

  async validate(more = {}) {
    const { config, context } = scopeOf(more)
    const warnings = {}
    const problems = await postgresSource.validate(config, {
      ...context,
      clock: createNodeClock({ keepsAlive: true }),
      signal: new AbortController().signal,
      warn: (key, message) => Object.assign(warnings, { [key]: message }),
    })
    return { problems, warnings }
  }

  async #respond({ connection }, text) {
    this.statements.push(text)
    const start = [/^START_REPLICATION/, () => this.#startStream(connection)]
    for (const [pattern, respond] of [...this.#overrides, start, ...this.#catalog, ...this.#commands]) {
      const match = pattern.exec(text)
      const rows = match && (await respond(...match.slice(1)))
      if (rows instanceof Error) throw rows
      if (rows) return { fields: [{ name: 'id' }, { name: 'n' }], rows }
    }
    throw new Error(`The scripted server does not know: ${text}`)
  }

  #startStream(connection) {
    this.#stream = connection
    connection.sendCopyFromChunk = (status) => {
      this.statuses.push(status)
      if (status[33] === 1) setImmediate(() => this.keepalive(false, connection))
    }
    this.keepalive()
    return new Promise(() => {})
  }

  #named(name) {
    return this.tables.find((one) => one.name === name)
  }

  #select(name, clauses) {
    const after = /> \(E'(\d+)'\)/.exec(clauses)?.[1] ?? ''
    return this.#named(name)
      .rows.filter(([id]) => id > after)
      .slice(0, /LIMIT (\d+)/.exec(clauses)?.[1])
  }

  #set(target, fields, rows = []) {
    Object.assign(target, fields)
    return rows
  }

  readonly #catalog = [
    [
      /"coveredBy".*'\{([\d,]*)\}'/s,
      (ids) =>
        json(
          ...this.tables
            .filter(({ id }) => ids.split(',').includes(String(id)))
            .map((one) => ({ ...one, coveredBy: [`pg_class ${one.id}`] })),
        ),
    ],
    [
      /AS entries/,
      () =>
        json(
          this.publication && {
            ...this.publication,
            entries: this.tables.flatMap((one) => (one.isPublished ? one.memberships : [])),
          },
        ),
    ],
    [/"ancestorIds"/, () => json(...this.tables)],
    [
      /WHERE attrelid = (\d+)/,
      (id) => json(...(this.tables.find((one) => one.id === Number(id))?.columns ?? [])),
    ],
    [/RECURSIVE used/, () => json({ id: 23, name: 'int4' }, { id: 99, name: 'vector' })],
    [/"walLevel"/, () => json(this.settings)],
    [/"confirmedLsn"/, () => json(this.slot && { endLsn: hex(this.lsn), ...this.slot })],
    [/"startTime"/, () => json(this.identity)],
    [/^IDENTIFY_SYSTEM/, () => [[this.identity.systemId, this.identity.timeline]]],
    [/^TIMELINE_HISTORY/, () => [['name', this.identity.file]]],
    [/^SELECT CASE/, () => [[hex(this.lsn)]]],
    [/pg_snapshot_xmax/, () => [['6']]],
  ]

  readonly #commands = [
    [
      /^CREATE_REPLICATION_SLOT/,
      () => this.#set(this, { slot: slot() }, [['debezium', hex(this.lsn), 'view']]),
    ],
    [
      /^CREATE PUBLICATION.*= (\w+)/,
      (root) => this.#set(this, { publication: publication({ isViaRoot: root === 'true' }) }),
    ],
    [/ADD TABLE ONLY "s"."(\w+)"/, (name) => this.#set(this.#named(name), { isPublished: true })],
    [
      /^DECLARE.*"s"."(\w+)"(.*)/,
      (name, clauses) => {
        this.#cursor = this.#select(name, clauses)
        return []
      },
    ],
    [/^FETCH (\d+)/, (count) => this.#cursor.splice(0, count)],
    [/^SELECT.*"s"."(\w+)"(.*)/, (name, clauses) => this.#select(name, clauses)],
    [
      /^(SET|BEGIN|COMMIT|ROLLBACK|CLOSE)|pg_(locks|relation_filenode|drop_replication_slot|logical_slot_peek|control_checkpoint)/,
      () => [],
    ],
  ]
}
