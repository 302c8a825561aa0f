/**
 * Finds the changes of a table that have no events, by comparing the catalog with a fingerprint from the previous check.
 *
 * A fingerprint has the ids and versions of catalog rows, so it also differs after a change that was undone.
 */

import { createHash } from 'node:crypto'
import { PRECISION_MAX } from '../../../common/stored-type.ts'
import type { Filters } from '../../common/filters.ts'
import type { GapKind } from '../../common/ledger.ts'
import type { CatalogColumn } from '../catalog.ts'
import { recordKeyOf } from '../keys.ts'
import type { Leaf, SurveyedTable } from './survey.ts'

/** In the order in which offsets store them. */
const FIELDS = [
  ...['id', 'memberships', 'key', 'keyVersions', 'lastColumn', 'lastLabel', 'columns', 'columnVersions'],
  ...['leafCount', 'leaves', 'files', 'toasts', 'scales', 'precisions'],
] as const

export type Fingerprint = Readonly<Record<(typeof FIELDS)[number], string>>

export interface Gap {
  readonly kind: GapKind
  readonly reason: string
  /** The table has rows that were never sent, so a snapshot does not merely repeat the topic. */
  readonly hasNewRows?: boolean
}

/** A table at one check. */
export interface Observation {
  readonly table: SurveyedTable
  readonly filters: Filters
  /** The publication sends every change that the config asks for. */
  readonly isComplete: boolean
  readonly publishesTruncates: boolean
}

const TEXT = 25
const VARCHAR = 1043
const NUMERICS = [1700, 1231]
const NO_MODIFIER = -1

export const REPLACED: Gap = { kind: 'deletes', reason: 'another table has taken its name', hasNewRows: true }
export const REPUBLISHED: Gap = {
  kind: 'deletes',
  reason: 'for a time, the publication did not send all its changes',
  hasNewRows: true,
}

export const digestOf = (value: unknown): string =>
  createHash('sha256').update(JSON.stringify(value)).digest('base64url').slice(0, 5)

export const formatFingerprint = (fingerprint: Fingerprint): string =>
  FIELDS.map((field) => fingerprint[field]).join(' ')

export function parseFingerprint(text: string): Fingerprint {
  return Object.fromEntries(text.split(' ').map((value, index) => [FIELDS[index], value]))
}

/** It ignores an enum's labels after `lastLabel`, because adding one changes no row. */
function layoutOf(columns: readonly CatalogColumn[], lastLabel: string): unknown {
  return columns.map(({ number, name, typeId, labels }) => [
    ...[number, name, typeId === VARCHAR ? TEXT : typeId],
    Object.entries(labels ?? {}).filter(([id]) => Number(id) <= Number(lastLabel)),
  ])
}

/** Removing the scale of a `numeric` or of its array rewrites nothing, but gives the events another type. */
const scalesOf = (columns: readonly CatalogColumn[]): string =>
  digestOf(columns.map(({ typeId, modifier }) => NUMERICS.includes(typeId) && modifier === NO_MODIFIER))

/** Nor does raising its precision, but beyond `PRECISION_MAX` digits a consumer needs a column of another type. */
const precisionsOf = (columns: readonly CatalogColumn[]): string =>
  digestOf(columns.map(({ typeId, modifier }) => NUMERICS.includes(typeId) && modifier >> 16 > PRECISION_MAX))

const keyColumnsOf = ({ table, filters }: Observation): CatalogColumn[] =>
  recordKeyOf(filters, table, table.columns).flatMap((key) =>
    table.columns.filter(({ name }) => name === key),
  )

const keyDigestOf = (observation: Observation, lastLabel: string): string =>
  digestOf([layoutOf(keyColumnsOf(observation), lastLabel), observation.table.isKeyDeferrable])

const capturedColumnsOf = ({ table, filters }: Observation): CatalogColumn[] =>
  table.columns.filter(({ name, isGenerated }) => !isGenerated && filters.hasColumn(table, name))

const isListed = ({ id, memberships }: SurveyedTable): boolean =>
  memberships.some(({ target }) => target === `pg_class ${id}`)

function storageOf(
  table: SurveyedTable,
  leaves: readonly Leaf[],
): Pick<Fingerprint, 'leaves' | 'files' | 'toasts'> {
  const sorted = leaves.toSorted((a, b) => a.id - b.id)
  return {
    leaves: table.kind === 'p' ? digestOf(sorted.map(({ id, links }) => [id, links])) : '',
    files: digestOf(sorted.map(({ fileId }) => fileId)),
    // The server refuses SET UNLOGGED for a table that a publication lists by name.
    toasts: isListed(table) ? '' : digestOf(sorted.map(({ toastId }) => toastId)),
  }
}

export function fingerprintOf(observation: Observation): Fingerprint {
  const { table, isComplete } = observation
  const columns = capturedColumnsOf(observation)
  const lastLabel = String(
    Math.max(0, ...table.columns.flatMap(({ labels }) => Object.keys(labels ?? {}).map(Number))),
  )
  const memberships = table.memberships.map(({ id, target }) =>
    digestOf(['all', `pg_class ${table.id}`].includes(target) ? id : [id, table.placement]),
  )
  return {
    id: String(table.id),
    memberships: isComplete ? memberships.join() : '',
    key: keyDigestOf(observation, lastLabel),
    keyVersions: digestOf(keyColumnsOf(observation).map(({ version }) => version)),
    lastColumn: String(table.columns.at(-1)?.number ?? 0),
    lastLabel,
    columns: digestOf(layoutOf(columns, lastLabel)),
    columnVersions: digestOf(columns.map(({ version }) => version)),
    leafCount: String(table.leaves.length),
    ...storageOf(table, table.leaves),
    scales: scalesOf(columns),
    precisions: precisionsOf(columns),
  }
}

/** The leaves of the fingerprint, unless one is gone. Those that were added since are the latest to be created or attached. */
function findKnownLeaves(known: Fingerprint, table: SurveyedTable): Leaf[] | undefined {
  return [table.leaves, table.leaves.toSorted((a, b) => Number(b.linkAge) - Number(a.linkAge))]
    .map((leaves) => leaves.slice(0, Number(known.leafCount)))
    .find((leaves) => storageOf(table, leaves).leaves === known.leaves)
}

function* storageGaps(
  known: Fingerprint,
  current: Fingerprint,
  { table, publishesTruncates }: Observation,
): Generator<Gap> {
  const kept = findKnownLeaves(known, table)
  if (kept === undefined) return yield { kind: 'deletes', reason: 'a partition was detached or dropped' }

  const added = table.leaves.filter((leaf) => !kept.includes(leaf))
  const loaded = added.find(({ wasAttached, isEmpty }) => wasAttached && !isEmpty)
  if (loaded !== undefined)
    yield {
      kind: 'rows',
      reason: `the partition ${loaded.name} was attached with its rows`,
      hasNewRows: true,
    }

  const { files, toasts } = storageOf(table, kept)
  if (files === known.files && added.every(({ id, fileId }) => fileId === id)) return
  if (table.kind === 'p') yield { kind: 'deletes', reason: 'a partition was truncated or rewritten' }
  else if (!publishesTruncates)
    yield { kind: 'deletes', reason: 'it was truncated or rewritten, and the publication omits truncates' }
  else if (current.keyVersions !== known.keyVersions)
    yield { kind: 'deletes', reason: 'ALTER TABLE has rewritten its keys' }
  else if (current.columnVersions !== known.columnVersions)
    yield { kind: 'rows', reason: 'ALTER TABLE has rewritten its rows' }
  else if (toasts !== known.toasts)
    yield { kind: 'deletes', reason: 'it was rewritten, and may have been unlogged for a time' }
}

function* columnGaps(known: Fingerprint, observation: Observation): Generator<Gap> {
  const columns = capturedColumnsOf(observation)
  const older = columns.filter(({ number }) => number <= Number(known.lastColumn))
  // The fingerprints of 0.3.0 have no scales, and those of 0.4.0 no precisions.
  const hasOtherScales = known.scales !== undefined && known.scales !== scalesOf(older)
  const hasOtherPrecisions = known.precisions !== undefined && known.precisions !== precisionsOf(older)
  if (hasOtherScales || hasOtherPrecisions || digestOf(layoutOf(older, known.lastLabel)) !== known.columns)
    yield { kind: 'rows', reason: 'the names or types of its captured columns have changed' }

  const filled = columns
    .slice(older.length)
    .find(({ name }) => observation.table.leaves.some(({ filledColumns }) => filledColumns.includes(name)))
  if (filled !== undefined)
    yield { kind: 'rows', reason: `the column ${filled.name} was added with a value for the existing rows` }
}

export function gapsSince(known: Fingerprint, current: Fingerprint, observation: Observation): Gap[] {
  if (known.id !== current.id) return [REPLACED]
  const gaps = [...columnGaps(known, observation), ...storageGaps(known, current, observation)]
  if (keyDigestOf(observation, known.lastLabel) !== known.key)
    gaps.push({ kind: 'deletes', reason: 'its key has changed' })

  const hasStayed = current.memberships.split(',').some((one) => known.memberships.split(',').includes(one))
  return observation.isComplete && !hasStayed ? [...gaps, REPUBLISHED] : gaps
}

/** The stream has every row of a table that an older entry of the publication has covered since its creation. */
export function isPublishedSinceCreation(table: SurveyedTable): boolean {
  return (
    table.hasOriginalName &&
    table.hasOriginalColumns &&
    table.memberships.some(({ id }) => id < table.id) &&
    table.leaves.every(({ id, fileId, wasAttached }) => fileId === id && !wasAttached)
  )
}

/** For a table that had events from the transaction `xid` on, before any check saw it. Transaction ids wrap around at 32 bits. */
export function hasAllDeletesSince(table: SurveyedTable, xid: number): boolean {
  return (
    table.memberships.some((entry) => ((xid - entry.xid) | 0) >= 0) &&
    table.leaves.every(({ id, fileId }) => fileId === id)
  )
}
