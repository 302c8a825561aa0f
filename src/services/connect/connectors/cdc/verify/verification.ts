/** Verifies a capture topic by topic. A table that cannot be compared is reported, and costs only its own topic. */

import {
  type Counts,
  noCounts,
  type TopicResult,
  unrepairedCount,
} from '../../../../../admin-tools/connector-verification.ts'
import { messageOf } from '../../../../../common/errors.ts'
import { qualifiedName } from '../common/filters.ts'
import type { ListedTable } from '../common/live-stream.ts'
import { TopicTail } from '../common/topic-tail.ts'
import { Comparison, type Finding } from './comparison.ts'
import { Repair } from './repair.ts'
import { profileTable, type TableProfile } from './table-profile.ts'
import { readChunk } from './table-scan.ts'
import { addNote, type VerifyContext } from './verify-context.ts'

/** These keep the report within the size of a record. */
const LISTED_MAX = { topics: 500, tables: 5, differences: 500, perTopic: 100, keyLength: 200, columns: 5 }

function skip(verify: VerifyContext, tables: readonly string[], error: unknown): void {
  verify.signal.throwIfAborted()
  verify.result.totals.skipped += tables.length
  for (const table of tables) addNote(verify, `${table} was not verified: ${messageOf(error)}`)
}

/** Adds what the first comparison of a topic finds to the result. */
class Tally {
  readonly own: TopicResult
  readonly #result: VerifyContext['result']

  constructor({ result }: VerifyContext, topic: string, tables: readonly string[]) {
    this.own = { topic, tables: tables.slice(0, LISTED_MAX.tables), ...noCounts() }
    this.#result = result
    // A topic without differences gives way.
    const clean = result.topics.findLastIndex((one) => one.missing + one.stale + one.surplus === 0)
    if (result.topics.length >= LISTED_MAX.topics) result.topics.splice(clean, 1)
    result.topics.push(this.own)
  }

  count(name: keyof Counts, count: number): void {
    this.own[name] += count
    this.#result.totals[name] += count
  }

  onFinding({ kind, key, columns }: Finding): void {
    const { differences } = this.#result
    this.count(kind, 1)
    if (differences.length < LISTED_MAX.differences && this.own[kind] <= LISTED_MAX.perTopic)
      differences.push({
        topic: this.own.topic,
        kind,
        key: key.slice(0, LISTED_MAX.keyLength),
        columns: columns.slice(0, LISTED_MAX.columns),
      })
  }
}

/** If a table was swapped during its scan, rows of the new one look surplus. */
async function requireNoNewGap(
  verify: VerifyContext,
  profiles: readonly TableProfile[],
  gapIds: readonly (number | undefined)[],
): Promise<void> {
  // After this, the reader checks the catalog before its next chunk.
  await verify.stream.listTables()
  for (const [index, { table }] of profiles.entries()) {
    await readChunk(verify, table.description)
    if (![undefined, gapIds[index]].includes(verify.ledger.gapIdOf(table.name)))
      throw new Error(`${table.name} got a new gap meanwhile`)
  }
}

/** A consumer may still have a row whose records are gone from the topic. No comparison finds it, so none can send its delete. */
async function closeGaps(
  verify: VerifyContext,
  topic: string,
  names: readonly string[],
  gapIds: readonly (number | undefined)[],
): Promise<void> {
  const { ledger, context, signal } = verify
  if (gapIds.every((id) => id === undefined)) return
  const isComplete = !(await new TopicTail(context.client, topic, signal).hasLostBeginning())
  for (const [index, name] of names.entries()) {
    ledger.closeGap(name, gapIds[index], isComplete ? 'deletes' : 'rows')
    if (gapIds[index] === undefined || ledger.gapIdOf(name) !== gapIds[index]) continue
    if (!verify.request.accept) verify.result.totals.unproven++
    addNote(verify, `The deletes of ${name} cannot be proven, because ${topic} has lost its beginning`)
  }
}

/** A consumer that has passed a truncate relies on the repair, which deletes only the keys that are still in the topic. */
async function reportUndeletedRows(verify: VerifyContext, topic: string): Promise<void> {
  if (!(await new TopicTail(verify.context.client, topic, verify.signal).hasLostBeginning())) return
  if (!verify.request.accept) verify.result.totals.unproven++
  addNote(
    verify,
    `${topic} has a truncate, and has lost its beginning, so the repair cannot delete the oldest rows. Empty each copy that has passed the truncate without applying it, and load it again`,
  )
}

/** A repair counts only once a further comparison has confirmed it, because the error policy may skip its events. */
async function verifyTopic(
  verify: VerifyContext,
  topic: string,
  profiles: readonly TableProfile[],
): Promise<void> {
  const { ledger, request } = verify
  const names = profiles.map(({ table }) => table.name)
  const gapIds = names.map((name) => ledger.gapIdOf(name))
  // A gap from the catalog can be ahead of the stream. A chunk makes the stream catch up, so that no older event marks a key as changing.
  const withGap = profiles.find((_, index) => gapIds[index] !== undefined)
  if (withGap !== undefined) await readChunk(verify, withGap.table.description)
  const tally = new Tally(verify, topic, names)

  for (let isFirst = true; ; isFirst = false) {
    const repair = request.repair ? new Repair(verify, topic, profiles) : null
    let remaining = 0
    const comparison = new Comparison(verify, topic, profiles, {
      count: (name, count) => tally.count(name, isFirst ? count : 0),
      onFinding(finding) {
        remaining++
        repair?.add(finding)
        if (isFirst) tally.onFinding(finding)
      },
    })
    // The last repair may have opened a gap itself, by writing a key of a new type.
    await verify.gate.hold(verify.signal)
    const knownGapIds = names.map((name) => ledger.gapIdOf(name))
    await comparison.run()
    if (isFirst && request.repair && comparison.hasTruncate) await reportUndeletedRows(verify, topic)

    const repaired = Math.max(0, unrepairedCount(tally.own) - remaining)
    tally.count('repaired', repaired)
    if (remaining === 0) break
    if (!isFirst && repaired === 0)
      return addNote(
        verify,
        `${topic} still differs after its repair. Look at the connector's status and log`,
      )
    if (repair?.hasDeletes) await requireNoNewGap(verify, profiles, knownGapIds)
    for (const name of repair?.rewrittenTables ?? []) {
      if (ledger.gapIdOf(name) !== undefined) continue
      ledger.openGap(
        [name],
        'rows',
        'a repair has deleted its rows under their old key bytes, and has not yet sent them again',
      )
      gapIds[names.indexOf(name)] = ledger.gapIdOf(name)
      // This stores the gap before the first tombstone.
      await verify.gate.hold(verify.signal)
    }
    if (!(await repair?.run(comparison.tail))) return
  }
  await closeGaps(verify, topic, names, gapIds)
}

async function listTables({ stream, request }: VerifyContext): Promise<readonly ListedTable[]> {
  const tables = await stream.listTables()
  const unknown = request.tables.find((name) => !tables.some((table) => qualifiedName(table) === name))
  if (unknown !== undefined)
    throw new Error(`The connector captures no table ${unknown}. Name it with its schema or database`)
  if (tables.length === 0) throw new Error('The connector captures no table')
  return tables
}

export async function verifyTables(verify: VerifyContext): Promise<void> {
  const { request, result, ledger, gate, signal } = verify
  const isWanted = (name: string): boolean => request.tables.length === 0 || request.tables.includes(name)
  const tables = await listTables(verify)

  const gapIds = new Map(ledger.tables.filter(isWanted).map((name) => [name, ledger.gapIdOf(name)]))
  const captured = new Set(tables.map(qualifiedName))
  for (const name of ledger.tables.filter((one) => isWanted(one) && !captured.has(one))) {
    addNote(verify, `${name} had a gap, but is no longer captured. Its topic stays as it is`)
    if (request.repair) ledger.closeGap(name, ledger.gapIdOf(name), 'deletes')
  }

  // Any table may share a topic with a wanted one.
  const profiles: TableProfile[] = []
  for (const table of tables)
    await profileTable(verify, table).then(
      (profile) => profiles.push(profile),
      (error: unknown) => skip(verify, [qualifiedName(table)].filter(isWanted), error),
    )

  for (const [topic, own] of Map.groupBy(profiles, (profile) => profile.topic)) {
    const names = own.map(({ table }) => table.name)
    if (!names.some(isWanted)) continue
    try {
      await verifyTopic(verify, topic, own)
      result.totals.tables += own.length
    } catch (error) {
      skip(verify, names, error)
    }
  }

  for (const [name, id] of gapIds) {
    if (ledger.gapIdOf(name) !== id) continue
    if (request.accept) ledger.closeGap(name, id, 'deletes')
    else if (request.repair)
      addNote(
        verify,
        `${name} keeps its gap. When you have corrected its consumers' copies, verify it with --accept`,
      )
  }
  // This passes the closed gaps to the worker, with an offset.
  await gate.hold(signal)
}
