/** Creates the replication slot, checks that it still has the changes after an offset, and reports the WAL that it retains. */

import { isLoopback } from '../../../../../common/address.ts'
import { pause } from '../../../../../runtime/scheduling/waiting.ts'
import type { Claim } from '../../../api/claims.ts'
import { type Properties, RetriableError } from '../../../api/index.ts'
import { type PostgresConfig, postgresConfig } from './config.ts'
import { type Connection, literal, quote, select } from './connection.ts'
import type { Position } from './offsets.ts'
import { formatLsn, parseLsn } from './pgoutput.ts'
import type { Session } from './session.ts'

export interface Slot {
  readonly plugin: string | null
  readonly database: string | null
  readonly activePid: number | null
  readonly isLost: boolean
  /** Null while the slot is being created. */
  readonly confirmedLsn: string | null
  readonly endLsn: string
  readonly retainedBytes: number | null
  /** What may still be written before the server gives the slot up. Null without `max_slot_wal_keep_size`. */
  readonly safeBytes: number | null
}

const END_OF_WAL =
  'CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END'

export async function fetchEndOfWal(sql: Connection): Promise<bigint> {
  return parseLsn(String((await sql.query(`SELECT ${END_OF_WAL}`)).rows[0]?.[0]))
}

export const dropStatement = (config: PostgresConfig): string =>
  `SELECT pg_drop_replication_slot('${config['slot.name']}')`

export async function fetchSlot(sql: Connection, config: PostgresConfig): Promise<Slot | null> {
  const [slot] = await select<Slot>(
    sql,
    `SELECT plugin, database, active_pid AS "activePid", coalesce(wal_status = 'lost', false) AS "isLost",
       confirmed_flush_lsn AS "confirmedLsn", ${END_OF_WAL} AS "endLsn",
       ${END_OF_WAL} - restart_lsn AS "retainedBytes", safe_wal_size AS "safeBytes"
     FROM pg_replication_slots WHERE slot_name = ${literal(config['slot.name'])}`,
  )
  return slot ?? null
}

export function foreignSlotProblem(config: PostgresConfig, slot: Slot | null): string | undefined {
  if (slot === null || (slot.plugin === 'pgoutput' && slot.database === config['database.dbname']))
    return undefined
  return `The slot ${config['slot.name']} is not a pgoutput slot of the database ${config['database.dbname']}. Set slot.name to a new name`
}

/** A slot's name is unique in its server, across all databases. */
export function claimOfSlot(properties: Properties): Claim | null {
  const read = (name: 'database.hostname' | 'database.port' | 'slot.name' | 'snapshot.mode'): string =>
    (properties[name] ?? String(postgresConfig.keys[name].default)).trim().toLowerCase()
  if (read('snapshot.mode') === 'initial_only') return null
  const host = isLoopback(read('database.hostname')) ? 'localhost' : read('database.hostname')
  return {
    key: 'slot.name',
    resource: `the slot ${read('slot.name')} of ${host}:${read('database.port')}`,
    advice: 'Each would advance it past changes that the other has not read. Set slot.name to a new name',
  }
}

/** Throws unless the slot is absent, or free for this connector. */
export function checkAvailable(config: PostgresConfig, slot: Slot | null): void {
  const problem = foreignSlotProblem(config, slot)
  if (problem !== undefined) throw new Error(problem)
  if (slot === null || slot.activePid === null) return
  throw new RetriableError(
    `The slot ${config['slot.name']} is in use by the server process ${slot.activePid}. If another connector uses it, set slot.name`,
  )
}

/** Says why the slot cannot deliver every change after the position. */
export function gapOf(config: PostgresConfig, slot: Slot | null, position: Position): string | null {
  const name = `The slot ${config['slot.name']}`
  const stored = `the stored offset ${formatLsn(position.lsn)}`
  if (slot === null) return `${name} does not exist, so the changes after ${stored} are gone`
  if (slot.isLost) return `${name} has been invalidated, so the changes after ${stored} are gone`
  if (parseLsn(slot.endLsn) < position.lsn)
    return `The server's WAL ends at ${slot.endLsn}, before ${stored}, as after a restore or a failover`
  if (parseLsn(slot.confirmedLsn ?? '0/0') > position.lsn)
    return `${name} is at ${slot.confirmedLsn}, past ${stored}. It was recreated or advanced, and the changes between are gone`
  return null
}

/** The snapshot shows the database at `lsn`. It can be imported until the next command on `replication`. */
export async function createSlot(
  { config, context }: Session,
  replication: Connection,
): Promise<{ readonly lsn: bigint; readonly snapshotName: string }> {
  const options = config['slot.failover'] ? "(SNAPSHOT 'export', FAILOVER)" : 'EXPORT_SNAPSHOT'
  const creating = replication.query(
    `CREATE_REPLICATION_SLOT ${quote(config['slot.name'])} LOGICAL pgoutput ${options}`,
  )
  const { rows } = await context.watch(
    "the database's open transactions to end, to create the slot",
    creating,
  )
  const [, lsn, snapshotName] = rows[0] ?? []
  return { lsn: parseLsn(String(lsn)), snapshotName: String(snapshotName) }
}

/** Runs until the session ends. */
export async function watchRetention({ sql, config, context, signal }: Session): Promise<void> {
  const { 'slot.name': name, 'slot.retained.wal.warning.bytes': warningBytes } = config
  for (; !signal.aborted; await pause(context.clock, config['status.update.interval.ms'], signal)) {
    const slot = await fetchSlot(sql, config)
    const retainedBytes = slot?.retainedBytes ?? 0
    const safeBytes = slot?.safeBytes ?? null
    context.setGauge('cdc_retained_wal_bytes', 'The WAL that the replication slot retains.', retainedBytes, {
      slot: name,
    })
    if (safeBytes !== null)
      context.setGauge(
        'cdc_safe_wal_bytes',
        'The WAL that can be written before the slot is lost.',
        safeBytes,
        { slot: name },
      )

    // A power of two, so that the status and the log do not change with every check.
    const mebibytes = Math.floor(2 ** Math.floor(Math.log2(retainedBytes)) / 2 ** 20)
    const risk =
      safeBytes === null
        ? "Without max_slot_wal_keep_size, it can fill the database's disk"
        : 'At max_slot_wal_keep_size, the slot is lost'
    const warning = `The slot ${name} retains ${mebibytes} MiB of WAL or more. ${risk}. Look for a stalled task or a long transaction`
    const isAtRisk = retainedBytes > Math.min(warningBytes, safeBytes ?? warningBytes)
    context.setWarning('retained WAL', isAtRisk ? warning : null)
  }
}
