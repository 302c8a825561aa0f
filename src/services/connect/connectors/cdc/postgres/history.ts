/** Checks that the server's WAL is the one that the stored offset is from. After a failover or a restore, LSNs are used again. */

import { pause } from '../../../../../runtime/scheduling/waiting.ts'
import { RetriableError } from '../../../api/index.ts'
import { type Connection, literal, quote, select } from './connection.ts'
import type { Commit, Position } from './offsets.ts'
import { decodeCommit, formatLsn, parseLsn } from './pgoutput.ts'
import type { Session } from './session.ts'

interface Timeline {
  readonly id: number
  /** Two standbys that are promoted can choose the same id. */
  readonly startLsn: bigint
}

export interface History {
  readonly systemId: string
  readonly timeline: Timeline
  readonly ancestors: readonly (Timeline & { readonly endLsn: bigint })[]
  /** Of the server's process. */
  readonly startTime: string
  readonly isStandby: boolean
}

const FACT = 'history'

export async function fetchHistory(sql: Connection, replication: Connection): Promise<History> {
  const [server] = await select<Pick<History, 'startTime' | 'isStandby'>>(
    sql,
    'SELECT extract(epoch FROM pg_postmaster_start_time())::text AS "startTime", pg_is_in_recovery() AS "isStandby"',
  )
  const [systemId, id] = (await replication.query('IDENTIFY_SYSTEM')).rows[0] ?? []
  const file = id === '1' ? '' : await fetchHistoryFile(replication, Number(id))

  const ancestors: History['ancestors'][number][] = []
  let startLsn = 0n
  for (const [, ancestor, end] of file.matchAll(/^(\d+)\t(\S+)/gm)) {
    const endLsn = parseLsn(String(end))
    ancestors.push({ id: Number(ancestor), startLsn, endLsn })
    startLsn = endLsn
  }
  return {
    ...(server as History),
    systemId: String(systemId),
    timeline: { id: Number(id), startLsn },
    ancestors,
  }
}

/** A server also runs without the file, as after a backup that left it out. It then knows no earlier timeline. */
async function fetchHistoryFile(replication: Connection, timeline: number): Promise<string> {
  try {
    return String((await replication.query(`TIMELINE_HISTORY ${timeline}`)).rows[0]?.[1])
  } catch (error) {
    if (error instanceof RetriableError) throw error
    return ''
  }
}

/** Call it only once the queued offset belongs to this history. */
export function rememberHistory({ host }: Session, { systemId, timeline, startTime }: History): void {
  host.ledger.remember(FACT, [systemId, timeline.id, timeline.startLsn, startTime].join(' '))
}

/** The end of the WAL that the events so far depend on. A transaction of which a part was delivered commits after the position. */
function reachOf({ lsn, lastCommit }: Position): bigint {
  return lastCommit?.timeUs != null && lastCommit.lsn >= lsn ? lastCommit.lsn + 1n : lsn
}

function timelineProblem(
  { timeline, ancestors }: History,
  stored: Timeline,
  position: Position,
): string | null {
  const isStored = ({ id, startLsn }: Timeline): boolean => id === stored.id && startLsn === stored.startLsn
  if (isStored(timeline)) return null
  const ancestor = ancestors.find(isStored)
  if (ancestor === undefined)
    return `The server's timeline ${timeline.id} does not descend from timeline ${stored.id} of the stored offset`
  if (reachOf(position) <= ancestor.endLsn) return null
  return `The server left timeline ${stored.id} at ${formatLsn(ancestor.endLsn)}, before the stored offset ${formatLsn(reachOf(position))}`
}

/** The last transaction that the slot would send up to `lsn`. This does not advance the slot. */
async function fetchLastCommit({ sql, config, context }: Session, lsn: bigint): Promise<Commit | null> {
  const peeking = sql.query(
    `SELECT encode(data, 'hex') FROM pg_logical_slot_peek_binary_changes(${literal(config['slot.name'])}, '${formatLsn(lsn)}', NULL,
       'proto_version', '1', 'publication_names', ${literal(quote(config['publication.name']))}, 'messages', 'true')
     WHERE get_byte(data, 0) = ascii('C') ORDER BY lsn DESC LIMIT 1`,
  )
  const hex = (await context.watch('the server to decode the WAL before the stored offset', peeking))
    .rows[0]?.[0]
  return hex ? decodeCommit(Buffer.from(hex, 'hex')) : null
}

/** A server that starts from a copy of its files keeps its timeline. But its slot is as old as the copy, and shows what followed. */
async function hasOtherCommits(session: Session, position: Position, slotLsn: bigint): Promise<boolean> {
  const { lastCommit } = position
  const lsn = reachOf(position)
  if (lastCommit === null || slotLsn >= lsn) return false
  const found = await fetchLastCommit(session, lsn)
  if (lastCommit.timeUs === null || lastCommit.lsn < slotLsn)
    return found !== null && found.lsn >= lastCommit.lsn
  return found?.lsn !== lastCommit.lsn || found.timeUs !== lastCommit.timeUs
}

/** Says how the server has diverged from the position. An offset of Debezium's or of an earlier release has no history. */
export async function findDivergence(
  session: Session,
  history: History,
  position: Position,
  slotLsn: bigint,
): Promise<string | null> {
  const [systemId, id, startLsn = '', startTime] = session.host.ledger.recall(FACT)?.split(' ') ?? []
  if (systemId === undefined) return null
  if (systemId !== history.systemId)
    return `The server has the system id ${history.systemId}, but the stored offset is from ${systemId}`
  // A running server never takes back WAL, even if it is promoted.
  if (startTime === history.startTime) return null

  const problem = timelineProblem(history, { id: Number(id), startLsn: BigInt(startLsn) }, position)
  if (problem !== null) return problem
  if (await hasOtherCommits(session, position, slotLsn))
    return `The server's transactions before the stored offset ${formatLsn(position.lsn)} are not those that were captured`
  return null
}

/** A standby's stream continues on a new timeline without notice. This ends the session then, so that the next one stores it. */
export async function watchTimeline(
  { sql, config, context, signal }: Session,
  { timeline }: History,
): Promise<void> {
  for (; !signal.aborted; await pause(context.clock, config['status.update.interval.ms'], signal)) {
    const { rows } = await sql.query(
      `SELECT FROM pg_control_checkpoint() WHERE timeline_id > ${timeline.id} OR NOT pg_is_in_recovery()`,
    )
    if (rows.length > 0) throw new RetriableError(`The standby has left timeline ${timeline.id}`)
  }
}
