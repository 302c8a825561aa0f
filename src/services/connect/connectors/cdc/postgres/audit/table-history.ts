/** Follows each captured name from check to check in the ledger, and opens a gap when its events no longer add up to its table. */

import { snapshotQueryOf } from '../../common/config.ts'
import { qualifiedName, type TableId } from '../../common/filters.ts'
import type { Ledger } from '../../common/ledger.ts'
import type { Scope } from '../catalog.ts'
import {
  digestOf,
  fingerprintOf,
  formatFingerprint,
  type Gap,
  gapsSince,
  hasAllDeletesSince,
  isPublishedSinceCreation,
  parseFingerprint,
  REPLACED,
  REPUBLISHED,
} from './fingerprints.ts'
import { streamProblemsOf, takesSnapshot } from './omissions.ts'
import type { Survey, SurveyedTable } from './survey.ts'

/** The names of facts. Those that end in a space are followed by a table's name. */
const FINGERPRINT = 'table '
const FIRST_EVENT = 'event '
const UNREAD = 'unread '
const FORMER_TABLES = 'former tables'
const SELECTION = 'selection'
const PUBLICATION = 'publication'

const FORMER_TABLES_MAX = 500
const LISTS = [
  'schema.include.list',
  'schema.exclude.list',
  'table.include.list',
  'table.exclude.list',
] as const

export class TableHistory {
  readonly #scope: Omit<Scope, 'sql'>
  readonly #ledger: Ledger
  /** The captured tables of the last check, by id. */
  #names = new Map<number, string>()

  constructor(scope: Omit<Scope, 'sql'>, ledger: Ledger) {
    this.#scope = scope
    this.#ledger = ledger
  }

  /** Whether the table waits for a snapshot that the connector takes by itself. */
  isUnread(name: string): boolean {
    return this.#ledger.recall(UNREAD + name) !== undefined
  }

  markRead(name: string): void {
    this.#ledger.remember(UNREAD + name, null)
  }

  /** The stream or a snapshot has rows of the table under this name, which shows what happened between two checks. */
  onRows(table: TableId & { readonly id: number }, xid: number): void {
    const name = qualifiedName(table)
    const checkedName = this.#names.get(table.id) ?? name
    if (checkedName !== name)
      this.#ledger.openGap([checkedName], 'deletes', `it was changed under the name ${name}`)
    if (!this.#scope.filters.hasTable(table)) return

    const known = this.#ledger.recall(FINGERPRINT + name) ?? this.#ledger.recall(FIRST_EVENT + name)
    if (known === undefined) this.#ledger.remember(FIRST_EVENT + name, `${table.id} ${xid}`)
    else if (!known.startsWith(`${table.id} `)) this.#ledger.openGap([name], REPLACED.kind, REPLACED.reason)
  }

  get hasBaseline(): boolean {
    return this.#ledger.recall(SELECTION) !== undefined
  }

  /** The first call only takes the baseline. */
  compare(survey: Survey): void {
    const selection = digestOf(LISTS.map((list) => this.#scope.config[list]))
    const hasSameLists = this.#ledger.recall(SELECTION) === selection
    this.#names = new Map(survey.captured.map((table) => [table.id, qualifiedName(table)]))

    const version = `${survey.publication?.id} ${survey.publication?.version}`
    if ((this.#ledger.recall(PUBLICATION) ?? version) !== version)
      this.#ledger.openGap(
        [...this.#names.values()],
        'deletes',
        'the publication was altered or replaced, and may have omitted changes',
      )
    this.#ledger.remember(PUBLICATION, version)

    this.#forgetAbsent(survey, hasSameLists)
    for (const table of survey.captured) this.#compareTable(survey, table, hasSameLists)
    // A newly included table must still count as such once it is published.
    const isSettled = survey.captured.every(
      (table) => this.#ledger.recall(FINGERPRINT + qualifiedName(table)) !== undefined,
    )
    this.#ledger.remember(SELECTION, isSettled || hasSameLists ? selection : '')
  }

  get #formerTables(): string[] {
    return this.#ledger.recall(FORMER_TABLES)?.split(' ') ?? []
  }

  #forgetAbsent(survey: Survey, hasSameLists: boolean): void {
    const captured = new Set(this.#names.values())
    const known = [FINGERPRINT, FIRST_EVENT].flatMap((prefix) => [...this.#ledger.recallAll(prefix).keys()])
    for (const name of known.filter((one) => !captured.has(one))) {
      for (const prefix of [FINGERPRINT, FIRST_EVENT, UNREAD]) this.#ledger.remember(prefix + name, null)
      const former = new Set(this.#formerTables).add(digestOf(name))
      this.#ledger.remember(FORMER_TABLES, [...former].slice(-FORMER_TABLES_MAX).join(' '))

      const isExcluded = !hasSameLists && survey.tables.some((table) => qualifiedName(table) === name)
      if (!isExcluded)
        this.#ledger.openGap([name], 'deletes', 'it was dropped or renamed, or can no longer be published')
    }
  }

  #compareTable(survey: Survey, table: SurveyedTable, hasSameLists: boolean): void {
    const { config, filters, context } = this.#scope
    const name = qualifiedName(table)
    const stored = this.#ledger.recall(FINGERPRINT + name)
    const isNew = stored === undefined && this.hasBaseline
    const isPublished = table.isPublished && table.memberships.length > 0
    if (isNew && !isPublished) return

    const isComplete = isPublished && streamProblemsOf(this.#scope, survey, table).length === 0
    const observation = {
      table,
      filters,
      isComplete,
      publishesTruncates: survey.publication?.truncates === true,
    }
    const current = fingerprintOf(observation)
    const known = stored === undefined ? current : parseFingerprint(stored)
    const gaps = isNew ? this.#gapsOfNew(table, hasSameLists) : gapsSince(known, current, observation)
    for (const { kind, reason } of gaps) this.#ledger.openGap([name], kind, reason)
    this.#ledger.remember(FINGERPRINT + name, formatFingerprint(current))
    this.#ledger.remember(FIRST_EVENT + name, null)

    // Every row of a table that was created since the last check is a change, which snapshot.mode=no_data asks for too.
    const isCreated = (isNew || known.id !== current.id) && hasSameLists && table.hasOriginalName
    const isAllowed = isCreated ? filters.isInSnapshot(table) : takesSnapshot(this.#scope, table)
    if (
      isAllowed &&
      gaps.some(({ hasNewRows }) => hasNewRows) &&
      snapshotQueryOf(config, context.properties, name) === null
    )
      this.#ledger.remember(UNREAD + name, '')
  }

  #gapsOfNew(table: SurveyedTable, hasSameLists: boolean): Gap[] {
    const name = qualifiedName(table)
    const [id, xid] =
      this.#ledger
        .recall(FIRST_EVENT + name)
        ?.split(' ')
        .map(Number) ?? []
    if (this.#formerTables.includes(digestOf(name)))
      return [{ kind: 'deletes', reason: 'it was replaced, or not captured for a time', hasNewRows: true }]
    if (id !== undefined && id !== table.id) return [REPLACED]
    if (xid !== undefined && !hasAllDeletesSince(table, xid)) return [REPUBLISHED]

    if (table.leaves.every(({ isEmpty }) => isEmpty) || (hasSameLists && isPublishedSinceCreation(table)))
      return []
    return [{ kind: 'rows', reason: 'it had rows before its changes were captured', hasNewRows: true }]
  }
}
