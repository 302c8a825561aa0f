/** Lists the transactions that are open in a database, which may still commit rows below a source's position. */
import type { Clock } from '../../../../../runtime/clock.ts'
import { pause } from '../../../../../runtime/scheduling/waiting.ts'
import { UTC } from '../../../../common/java/time-zone.ts'
import type { PluginContext, Timestamp } from '../../../api/index.ts'
import type { Database } from '../database/database.ts'
import { quoteTable, type Session, type SqlValue, type TableId } from '../database/dialect.ts'
import { DatetimeParser } from '../database/temporal.ts'
import type { SourceConfig } from './config.ts'

export interface OpenTransaction {
  readonly id: string
  /** For a message. */
  readonly label: string
  /** Null if the database does not show it. */
  readonly start: Timestamp | null
  /** A transaction may get another `id` when it is prepared. */
  readonly isPrepared: boolean
  /** It may have taken an id of the table. Otherwise it could only write the time of its start later. */
  readonly isWriter: boolean
}

export interface Survey {
  /** The database's time before the listing. */
  readonly now: Timestamp
  /** The same by the monotonic clock. */
  readonly atMs: number
  /** Null if the database has not provided a current list this time. */
  readonly open: readonly OpenTransaction[] | null
}

/** The transactions, null as in `Survey`, or why the database never shows them. */
type Listing = readonly OpenTransaction[] | null | { readonly hiddenBecause: string }

const REPLICA: Listing = { hiddenBecause: 'it is a replica. Connect to the primary' }
const MYSQL_ACCESS_DENIED = 1227
/** MySQL cannot list its transactions while the running statement of any of them has an emoji or binary data. */
const MYSQL_CANNOT_CONVERT = 3854
/** InnoDB renews its list only after 100 ms in which no client has read it. */
const INNODB_IDLE_MS = 110
const INNODB_ATTEMPTS = 4

const parseTime = (text: SqlValue | undefined): Timestamp => new DatetimeParser(UTC).parse(String(text))

/**
 * Every user may read `pg_locks`. `now()` is the start of a transaction, so one that has written nothing yet counts too, unless
 * it is known to only read. A sequence without an owner may supply any table's ids. For a view or a query, every write counts.
 */
const POSTGRES_TRANSACTIONS = `
  WITH RECURSIVE own(oid) AS (
    SELECT oid FROM pg_class WHERE oid = to_regclass($1) AND relkind IN ('r', 'p')
    UNION SELECT inhrelid FROM pg_inherits JOIN own ON inhparent = own.oid
  ), sequences AS (
    SELECT seqrelid FROM pg_sequence WHERE NOT EXISTS (
      SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = seqrelid AND deptype IN ('a', 'i')
        AND refobjid NOT IN (SELECT oid FROM own))
  ), here AS (
    SELECT oid FROM pg_database WHERE datname = current_database()
  ), transactions AS (
    SELECT virtualtransaction, pid,
      array_agg(relation) FILTER (WHERE mode = 'RowExclusiveLock' AND database = (TABLE here)) AS written
    FROM pg_locks WHERE mode <> 'SIReadLock' AND pid IS DISTINCT FROM pg_backend_pid() GROUP BY 1, 2
  )
  SELECT virtualtransaction, pid, usename, xact_start,
    (written IS NOT NULL AND (NOT EXISTS (TABLE own) OR written && ARRAY(TABLE own UNION TABLE sequences)))::int
  FROM transactions LEFT JOIN pg_stat_activity USING (pid)
  WHERE virtualtransaction NOT LIKE '%/0' AND (pid IS NULL OR usesysid IS NOT NULL)
    AND (written IS NOT NULL OR datid = (TABLE here) AND application_name NOT IN ('pg_dump', 'sluice-connect'))`

async function listInPostgres(session: Session, table: string | null): Promise<Listing> {
  if ((await session.query('SELECT pg_is_in_recovery()')).rows[0]?.[0] === true) return REPLICA
  const { rows } = await session.query(POSTGRES_TRANSACTIONS, [table])
  return rows.map(([id, pid, user, start, isWriter]) => ({
    id: `${id}/${pid}`,
    label: pid === null ? 'a prepared transaction' : `a transaction of process ${pid} (user ${user})`,
    start: start === null ? null : parseTime(start),
    isPrepared: pid === null,
    isWriter: Number(isWriter) === 1,
  }))
}

/**
 * InnoDB does not name the tables, so every writer of the server counts. `NOW()` is the start of a statement, so an idle reader does
 * not. The list is current only if it has this very statement, which `tag` identifies.
 */
async function listInMysql(session: Session, tag: string): Promise<Listing> {
  if (!/^(0|OFF)$/.test(String((await session.query('SELECT @@read_only')).rows[0]?.[0]))) return REPLICA
  await session.query('START TRANSACTION WITH CONSISTENT SNAPSHOT')
  const result = await session
    .query(
      `SELECT /* ${tag} */ trx_mysql_thread_id, CAST(trx_started AS CHAR), trx_id,
         trx_mysql_thread_id = CONNECTION_ID() AND LOCATE('${tag}', trx_query) > 0
       FROM information_schema.innodb_trx
       WHERE trx_mysql_thread_id = CONNECTION_ID() OR trx_lock_structs > 0 OR trx_rows_modified > 0
         OR UPPER(trx_query) REGEXP '(^|[[:space:]/])(INSERT|UPDATE|REPLACE|LOAD)[[:space:]]'`,
    )
    .catch((error: { errno?: number }) => {
      if (error.errno === MYSQL_ACCESS_DENIED) return null
      if (error.errno === MYSQL_CANNOT_CONVERT) return { rows: [] }
      throw error
    })
  await session.query('COMMIT')
  if (result === null) return { hiddenBecause: 'the user lacks the privilege PROCESS. Grant that' }

  const others = result.rows.filter(([, , , isOwn]) => Number(isOwn) !== 1)
  if (others.length === result.rows.length) return null
  // `trx_id` changes at the first write, so it identifies only a transaction that has lost its connection.
  return others.map(([connection, start, id]) => {
    const isPrepared = Number(connection) === 0
    return {
      id: isPrepared ? String(id) : `${connection}/${start}`,
      label: isPrepared ? `the transaction ${id}` : `a transaction of connection ${connection}`,
      start: null,
      isPrepared,
      isWriter: true,
    }
  })
}

/** The tables of a task share one. */
export class OpenTransactions {
  readonly #database: Database
  readonly #config: SourceConfig
  readonly #clock: Clock
  readonly #signal: AbortSignal
  /** MySQL's list serves all tables, and reading it for each would keep InnoDB from renewing it. */
  #shared: { readonly survey: Survey; readonly untilMs: number } | null = null

  constructor(database: Database, config: SourceConfig, { clock, signal }: PluginContext) {
    this.#database = database
    this.#config = config
    this.#clock = clock
    this.#signal = signal
  }

  /** `table` is null for a query. Throws if the database hides its transactions, unless the config limits how long they take. */
  async survey(
    session: Session,
    table: TableId | null,
    notBeforeMs = Number.NEGATIVE_INFINITY,
  ): Promise<Survey> {
    const { dialect } = this.#database
    const atMs = this.#clock.monotonicMs()
    const shared = this.#shared
    if (shared !== null && atMs < shared.untilMs && shared.survey.atMs >= notBeforeMs) return shared.survey

    const now = parseTime((await session.query(dialect.nowQuery)).rows[0]?.[0])
    if (dialect.name === 'PostgreSQL')
      return {
        now,
        atMs,
        open: this.#openIn(await listInPostgres(session, table && quoteTable(dialect, table))),
      }

    let listing = await listInMysql(session, String(now.epochNanos))
    for (let attempt = 1; listing === null && attempt < INNODB_ATTEMPTS; attempt++) {
      await pause(this.#clock, INNODB_IDLE_MS * attempt, this.#signal)
      listing = await listInMysql(session, `${now.epochNanos}.${attempt}`)
    }
    const survey = { now, atMs, open: this.#openIn(listing) }
    this.#shared = { survey, untilMs: this.#clock.monotonicMs() + INNODB_IDLE_MS }
    return survey
  }

  #openIn(listing: Listing): Survey['open'] {
    if (listing === null || !('hiddenBecause' in listing)) return listing
    const name =
      this.#config.mode === 'incrementing' ? 'incrementing.gap.timeout.ms' : 'timestamp.delay.interval.ms'
    if (this.#config[name] !== null) return []
    throw new Error(
      `The source would miss rows that commit late. ${this.#database.label} does not show its open transactions, because ` +
        `${listing.hiddenBecause}, or set ${name} above the longest transaction that writes to the tables`,
    )
  }
}
