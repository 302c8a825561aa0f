/**
 * Compares the tables that the config asks for with what the server sends.
 *
 * A cause that lasts is a warning, and a mark in the roster. When it has ended, the mark becomes a gap. The roster follows the
 * stream, but the catalog may be ahead of it. So a survey is compared with the roster only once the stream has caught up with it.
 */

import { createHash } from 'node:crypto'
import type { SourceTaskContext } from '../../../../api/index.ts'
import { snapshotQueryOf } from '../../common/config.ts'
import { type Filters, listOf, qualifiedName, type TableId } from '../../common/filters.ts'
import type { GapKind } from '../../common/ledger.ts'
import type { CaptureHost } from '../../common/live-stream.ts'
import type { QueryBody } from '../binlog/events.ts'
import type { MysqlConfig } from '../config.ts'
import { type Coordinates, isBefore } from '../position.ts'
import type { Server } from '../server.ts'
import type { Tables } from '../tables.ts'
import { type Effect, effectsOf } from './ddl-effects.ts'
import {
  findUnmatchedEntries,
  hasColumnList,
  missingGrantOf,
  type Omission,
  unloggedChangesOf,
} from './omissions.ts'
import { Roster } from './roster.ts'
import { type Survey, type SurveyedTable, Surveyor } from './survey.ts'

/** After DDL or a grant, the time between surveys starts again at the minimum, and doubles. */
const SURVEY_DELAY_MS = { min: 500, max: 60_000 }
const LISTS_FACT = 'lists'
const LISTS = ['database.include.list', 'database.exclude.list', 'table.include.list', 'table.exclude.list']

interface AuditScope {
  readonly config: MysqlConfig
  readonly context: SourceTaskContext
  readonly filters: Filters
  readonly host: CaptureHost
  readonly server: Server
  readonly tables: Tables
}

export class Audit {
  readonly #scope: AuditScope
  readonly #roster: Roster
  readonly #surveyor: Surveyor
  /** The subjects of the current warnings, which outlive a connection. */
  readonly #warned: Set<string>
  /** By qualified name, as of the last survey. */
  #surveyed = new Map<string, SurveyedTable>()
  /** `outdated` names the tables that DDL has touched since the survey. */
  #pending: (Survey & { readonly outdated: Set<string> }) | null = null
  #unmatched: readonly Omission[] = []
  #delayMs = SURVEY_DELAY_MS.max
  #dueMs = 0

  constructor(scope: AuditScope, warned: Set<string>) {
    this.#scope = scope
    this.#roster = new Roster(scope.host.ledger)
    this.#surveyor = new Surveyor(scope.server)
    this.#warned = warned
  }

  /** Returns whether the include or exclude lists have changed since the stored offset. */
  async start(): Promise<boolean> {
    const { context, host, tables } = this.#scope
    await this.#survey()

    const lists = JSON.stringify(LISTS.map((name) => listOf(context.properties, name)))
    const digest = createHash('sha256').update(lists).digest('base64url').slice(0, 8)
    const stored = host.ledger.recall(LISTS_FACT)
    const hasChanged = stored !== undefined && stored !== digest
    host.ledger.remember(LISTS_FACT, digest)

    // An offset without a roster is trusted for every table that can be read.
    for (const table of stored === digest ? [] : this.#surveyed.values())
      this.#admit(table, hasChanged || !this.isReadable(table))
    for (const entry of this.#roster.present) if (!tables.isCaptured(entry)) this.#retire(entry)
    for (const table of this.#surveyed.values())
      if (table.omission !== null && this.#roster.get(table)) this.#roster.mark(table, { isUnlogged: true })
    this.#roster.save()
    this.#warn([])
    return hasChanged
  }

  /** Whether a query returns every captured column, as of the last survey. */
  isReadable(id: TableId, access = this.#surveyed.get(qualifiedName(id))?.access): boolean {
    const { tables, context } = this.#scope
    if (access !== 'some') return access !== 'none'

    const logged = tables.lastLogged(id)
    if (logged) return !logged.hasHiddenColumns
    return hasColumnList(context.properties) && !this.#roster.get(id)?.hasHiddenColumns
  }

  /** The same, as of now. */
  async checkReadable(id: TableId): Promise<boolean> {
    return this.isReadable(id, await this.#surveyor.probeAccess(id))
  }

  /** Includes the captured tables that the catalog hides from the user. A repair would otherwise drop their gaps. */
  async listTables(): Promise<TableId[]> {
    const listed = await this.#scope.tables.list()
    const names = new Set(listed.map(qualifiedName))
    return [...listed, ...this.#roster.present.filter((id) => !names.has(qualifiedName(id)))]
  }

  /** An attempt at a blocking snapshot will read `ids`. `isDue` selects all tables that it should read. */
  onSnapshot(ids: readonly TableId[], isDue: (id: TableId) => boolean): void {
    for (const entry of this.#roster.present.filter(isDue)) this.#roster.mark(entry, { isUnread: true })
    for (const id of ids) this.#roster.mark(id, { isUnread: false })
    this.#roster.save()
  }

  /** Opens a gap in the tables of the selected databases. */
  onChangesLost(reason: string, isAffected = (_database: string): boolean => true): void {
    const affected = this.#roster.present.filter(({ namespace }) => isAffected(namespace))
    this.#scope.host.ledger.openGap(affected.map(qualifiedName), 'deletes', reason)
  }

  /** The binlog has a new table map. Without a grant, the catalog does not list its table. */
  onTableMap(id: TableId, hasNewKey: boolean): void {
    if (hasNewKey) this.#openGap(id, 'deletes', 'its key has changed')
    if (this.#surveyed.get(qualifiedName(id))?.access !== 'all') this.surveySoon()
    this.#admit(id, true)
    this.#roster.save()
  }

  /** Queue the position after the statement in the same turn. `subject` is the first table that it names. */
  onDdl(query: QueryBody, subject: TableId, place: string): void {
    const { server, tables } = this.#scope
    this.#surveyor.forget(subject)
    if (tables.hasDatabase(subject.namespace)) this.surveySoon()

    for (const effect of effectsOf(query, (id) => tables.lastLogged(server.storedIdOf(id)))) {
      if (effect.kind !== 'database dropped') this.#apply(effect.kind, server.storedIdOf(effect.table), place)
      else
        for (const entry of this.#roster.present)
          if (entry.namespace === subject.namespace) this.#apply('dropped', entry, place)
    }
    this.#roster.save()
  }

  surveySoon(): void {
    this.#delayMs = SURVEY_DELAY_MS.min
    this.#dueMs = Math.min(this.#dueMs, this.#scope.context.clock.monotonicMs() + this.#delayMs)
  }

  /** The stream calls it between transactions, and then `settle`. */
  async surveyIfDue(): Promise<void> {
    if (this.#pending === null && this.#scope.context.clock.monotonicMs() >= this.#dueMs) await this.#survey()
  }

  /** Returns the tables that need an incremental snapshot. Queue their requests in the same turn. */
  settle(position: Coordinates): TableId[] {
    if (this.#pending === null || isBefore(position, this.#pending.end)) return []
    const { tables, missing, outdated } = this.#pending
    this.#pending = null

    const isCurrent = (id: TableId): boolean => !outdated.has(qualifiedName(id))
    for (const id of missing.filter(isCurrent)) this.#retire(id)
    const due = tables.filter(isCurrent).filter((table) => this.#settleTable(table))
    this.#roster.save()
    this.#warn(this.#roster.present.filter((id) => isCurrent(id) && !this.#surveyed.has(qualifiedName(id))))
    return due
  }

  async #survey(): Promise<void> {
    const { tables, context, server } = this.#scope
    const ids = await tables.list()
    const survey = await this.#surveyor.survey(ids, this.#roster.present)
    this.#unmatched = await findUnmatchedEntries(server, context.properties, ids)
    this.#surveyed = new Map(survey.tables.map((table) => [qualifiedName(table), table]))
    this.#pending = { ...survey, outdated: new Set() }
    this.#delayMs = Math.min(2 * this.#delayMs, SURVEY_DELAY_MS.max)
    this.#dueMs = context.clock.monotonicMs() + this.#delayMs
  }

  /** Returns whether to read the table's rows now. */
  #settleTable(table: SurveyedTable): boolean {
    const { config, context, filters } = this.#scope
    this.#admit(table, true)
    const { isUnread, isUnlogged = false } = this.#roster.get(table) ?? {}
    if (isUnlogged !== (table.omission !== null)) {
      if (isUnlogged) this.#openGap(table, 'deletes', 'the binlog omitted some of its changes')
      this.#roster.mark(table, { isUnlogged: !isUnlogged })
    }

    const isReadable = this.isReadable(table)
    if (!isReadable && table.access === 'some')
      this.#roster.mark(table, { isUnread: true, hasHiddenColumns: true })
    if (!isReadable || !isUnread) return false
    this.#roster.mark(table, { isUnread: false, hasHiddenColumns: false })
    if (config['snapshot.mode'] === 'no_data' || !filters.isInSnapshot(table)) return false

    this.#openGap(table, 'rows', 'no snapshot has read its rows')
    // An incremental snapshot would send the rows that the user's query leaves out.
    return snapshotQueryOf(config, context.properties, qualifiedName(table)) === null
  }

  #apply(kind: Exclude<Effect['kind'], 'database dropped'>, table: TableId, place: string): void {
    const { server, tables } = this.#scope
    if (!tables.isCaptured(table)) return
    this.#pending?.outdated.add(qualifiedName(table))
    this.#surveyor.forget(table)
    tables.forgetLastLogged(table)
    this.surveySoon()

    const changed = `the DDL at ${place} may have changed its rows, which has no events`
    switch (kind) {
      case 'dropped':
        if (this.#roster.get(table)) this.#retire(table)
        break
      case 'cascades':
        if (!server.logsCascades) this.#roster.mark(table, { isUnlogged: true })
        break
      case 'created':
      case 'arrives':
        if (kind === 'arrives') this.#openGap(table, 'rows', changed)
        this.#admit(table, kind === 'arrives', `the DDL at ${place} replaced the table`)
        break
      default:
        this.#openGap(table, kind, changed)
    }
  }

  /** `isUnread` applies to a new table. `reason` is for one that was gone, whose topic a snapshot cannot correct. */
  #admit(id: TableId, isUnread: boolean, reason = 'it was not captured for a while'): void {
    const entry = this.#roster.get(id)
    if (entry === undefined) this.#roster.mark(id, { isUnread })
    else if (entry.isGone) {
      this.#roster.mark(id, { isGone: false })
      this.#openGap(id, 'deletes', reason)
    }
  }

  /** Its gap is opened again if the name returns. */
  #retire(id: TableId): void {
    const { ledger } = this.#scope.host
    this.#roster.mark(id, { isGone: true, isUnlogged: false })
    ledger.closeGap(qualifiedName(id), ledger.gapIdOf(qualifiedName(id)), 'deletes')
  }

  #openGap(id: TableId, kind: GapKind, reason: string): void {
    this.#scope.host.ledger.openGap([qualifiedName(id)], kind, reason)
  }

  /** `hidden` are the tables that should exist, but that the catalog does not list. */
  #warn(hidden: readonly TableId[]): void {
    const { context } = this.#scope
    const tables = [...this.#surveyed.values()]
    const unreadable = [...hidden, ...tables.filter((table) => !this.isReadable(table))]
    const omissions = [
      ...this.#unmatched,
      ...unreadable.map(missingGrantOf),
      ...tables.flatMap(unloggedChangesOf),
    ]
    const warnings = new Map(omissions.map(({ subject, message }) => [subject, message]))

    for (const subject of this.#warned) if (!warnings.has(subject)) context.setWarning(subject, null)
    this.#warned.clear()
    for (const [subject, message] of warnings) {
      context.setWarning(subject, message)
      this.#warned.add(subject)
    }
  }
}
