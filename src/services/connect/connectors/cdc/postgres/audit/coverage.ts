/** The periodic check of a running capture: it publishes new tables, warns of what the server omits, and opens gaps. */

import { messageOf } from '../../../../../../common/errors.ts'
import { qualifiedName } from '../../common/filters.ts'
import type { IncrementalSnapshots } from '../../common/incremental-snapshots.ts'
import { Ledger } from '../../common/ledger.ts'
import { partitionOf } from '../../common/task.ts'
import type { CatalogTable, Scope } from '../catalog.ts'
import { LockTimeoutError } from '../connection.ts'
import { KeyMemory, keyOf, keyProblem } from '../keys.ts'
import type { Relation } from '../pgoutput.ts'
import { findUnpublished, publish } from '../publication.ts'
import type { Session } from '../session.ts'
import { SignalTable } from '../signal-table.ts'
import { fetchEndOfWal } from '../slot.ts'
import { findOmissions, readProblemsOf, streamProblemsOf } from './omissions.ts'
import { fetchSurvey, type Survey, type SurveyedTable } from './survey.ts'
import { TableHistory } from './table-history.ts'

/** The stream waits during a check. */
const LOCK_TIMEOUT_MS = 500

/** The subjects of each task's warnings, which outlast a session. */
const shownSubjects = new WeakMap<Session['context'], readonly string[]>()

export function warnOfOmissions(session: Session, survey: Survey): void {
  const { context } = session
  const messages = new Map(findOmissions(session, survey).map(({ subject, message }) => [subject, message]))
  for (const subject of new Set([...(shownSubjects.get(context) ?? []), ...messages.keys()]))
    context.setWarning(subject, messages.get(subject) ?? null)
  shownSubjects.set(context, [...messages.keys()])
}

export class Coverage {
  readonly history: TableHistory
  readonly signals: SignalTable
  /** As of the last check. */
  captured: readonly SurveyedTable[] = []
  /** Those that wait for a snapshot, and that nothing on the server keeps from having one. */
  #unread: readonly SurveyedTable[] = []
  readonly #session: Session
  readonly #keys: KeyMemory

  constructor(session: Session, snapshots: IncrementalSnapshots<string>) {
    this.#session = session
    this.#keys = new KeyMemory(session.host.ledger)
    this.history = new TableHistory(session, session.host.ledger)
    this.signals = new SignalTable(session, snapshots)
  }

  /** Before the first event of a new capture or snapshot. It fails if a table cannot be published. */
  async prepare(hasSlot: boolean, isResumed: boolean): Promise<void> {
    const survey = await this.#fetchSurvey()
    // A snapshot that has passed an unpublished table does not read it, so the baseline must show it as unpublished.
    if (isResumed) this.history.compare(survey)
    const addable = this.#findAddable(survey)
    for (const table of addable) await publish(this.#session, table, hasSlot)
    await this.#review(addable.length > 0 ? await this.#fetchSurvey() : survey, 0n)
  }

  /** Every change before `queuedLsn` has been queued. */
  async check(queuedLsn: bigint): Promise<void> {
    const { context } = this.#session
    // The first check must not be skipped, because the start opens its gaps in the tables that it finds.
    const limit = this.captured.length > 0 && { lockTimeoutMs: LOCK_TIMEOUT_MS }
    const survey = await this.#fetchSurvey({ ...this.#session, ...limit }).catch((error: unknown) =>
      error instanceof LockTimeoutError ? null : Promise.reject(error),
    )
    context.setWarning(
      'the check',
      survey
        ? null
        : 'A table has an exclusive lock. Changes continue, but the check for gaps waits until it is released',
    )
    if (survey === null) return
    await this.#review(survey, queuedLsn)
    const addable = this.#findAddable(survey)
    if (addable.length === 0) return context.setWarning('new tables', null)
    // After a crash, a table that was published before the baseline was stored would look as if it always had been.
    if ((await this.#fetchStoredHistory())?.hasBaseline === false) return

    // The other tables continue, and the next check tries again.
    const failures: string[] = []
    for (const table of addable)
      await publish(this.#session, table, true).catch((error: unknown) =>
        failures.push(`${qualifiedName(table)} cannot be added to the publication yet: ${messageOf(error)}`),
      )
    await this.#review(await this.#fetchSurvey(), queuedLsn)
    context.setWarning('new tables', failures.join('. ') || null)
  }

  /** The tables to take a snapshot of now. The stored offset must know them, or a crash would forget that they have events. */
  async fetchUnread(): Promise<SurveyedTable[]> {
    const stored = this.#unread.length > 0 ? await this.#fetchStoredHistory() : null
    return this.#unread.filter((table) => stored?.isUnread(qualifiedName(table)))
  }

  /** The transaction `xid` has changed the table, as the stream describes it. */
  async onChange(relation: Relation, xid: number): Promise<void> {
    const { filters, host } = this.#session
    this.history.onRows(relation, xid)
    for (const { name } of relation.columns.filter((column) => filters.hasColumn(relation, column.name)))
      if (await this.#hasLost(relation, ({ columns }) => columns.some((column) => column.name === name)))
        return host.ledger.openGap(
          [qualifiedName(relation)],
          'rows',
          `its column ${name} was dropped or renamed`,
        )
  }

  async onPartitionChange(root: Relation, partition: Relation): Promise<void> {
    if (await this.#hasLost(root, ({ leaves }) => leaves.some(({ id }) => id === partition.id)))
      this.#session.host.ledger.openGap(
        [qualifiedName(root)],
        'deletes',
        `its partition ${qualifiedName(partition)} was detached or dropped`,
      )
  }

  /** A part of a table that comes and goes between two checks shows only in the stream. If it is still there, the fingerprint gets it. */
  async #hasLost(relation: Relation, hasPart: (table: SurveyedTable) => boolean): Promise<boolean> {
    const isMissing = (): boolean =>
      this.captured.some((table) => table.id === relation.id && !hasPart(table))
    if (!this.#session.filters.hasTable(relation) || !isMissing()) return false
    await this.#review(await this.#fetchSurvey(), 0n)
    return isMissing()
  }

  async #fetchSurvey(scope: Scope = this.#session): Promise<Survey> {
    const survey = await fetchSurvey(scope)
    this.signals.onCatalog(survey.tables)
    return survey
  }

  #hasUsableKey(table: SurveyedTable): boolean {
    return keyProblem(this.#session.filters, table, table.columns) === undefined
  }

  /** The first change of a table without a usable key would stop the task. */
  #findAddable(survey: Survey): CatalogTable[] {
    return findUnpublished(this.#session, survey).filter(({ id }) =>
      survey.captured.every((table) => table.id !== id || this.#hasUsableKey(table)),
    )
  }

  /** What a restart would know. Null if no offset is stored. */
  async #fetchStoredHistory(): Promise<TableHistory | null> {
    const { config, context } = this.#session
    const stored = await context.readOffset(partitionOf(config))
    const muted = { connectorName: context.connectorName, setWarning() {} }
    return stored && new TableHistory(this.#session, new Ledger(muted, stored))
  }

  async #review(survey: Survey, queuedLsn: bigint): Promise<void> {
    const session = this.#session
    this.history.compare(survey)
    warnOfOmissions(session, survey)
    this.captured = survey.captured
    this.#unread = survey.captured
      .filter((table) => this.history.isUnread(qualifiedName(table)))
      .filter((table) => table.isPublished && this.#hasUsableKey(table))
      .filter(
        (table) =>
          [...readProblemsOf(session, table), ...streamProblemsOf(session, survey, table)].length === 0,
      )

    // The stream itself names a primary key of one column, if that is the replica identity.
    const keys = survey.captured
      .filter(
        ({ identity, columns, isKeyDeferrable }) =>
          identity !== 'd' || isKeyDeferrable || keyOf(columns).length > 1,
      )
      .map(({ id, columns }) => [id, keyOf(columns)] as const)
    this.#keys.update(new Map(keys), await fetchEndOfWal(session.sql), queuedLsn)
  }
}
