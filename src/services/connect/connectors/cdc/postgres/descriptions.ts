/** Describes a table for its events: from the catalog for a snapshot, and from the stream's relation for a change. */

import { qualifiedName, type TableId } from '../common/filters.ts'
import type { CapturedTable } from '../common/table.ts'
import { type CatalogColumn, fetchColumns, fetchTypes } from './catalog.ts'
import { columnTypeOf, defaultOf } from './column-types.ts'
import { keyAtChange, keyOf, keyProblem, recallKey, withNamesOf } from './keys.ts'
import type { Relation } from './pgoutput.ts'
import type { Session } from './session.ts'

type DescribedColumn = Pick<CatalogColumn, 'name' | 'typeId' | 'modifier' | 'isRequired' | 'expression'>

function requireKey({ filters }: Session, table: TableId, columns: readonly CatalogColumn[]): void {
  const problem = keyProblem(filters, table, columns)
  if (problem !== undefined) throw new Error(problem)
}

async function describe(
  session: Session,
  id: TableId,
  known: readonly DescribedColumn[],
  key: readonly string[],
): Promise<CapturedTable<string>> {
  const { config, context, events, filters, sql } = session
  const typeOf = await fetchTypes(
    sql,
    known.map(({ typeId }) => typeId),
  )
  const columns = known.map(({ name, typeId, modifier, isRequired, expression }) => {
    const type = columnTypeOf(config, typeOf(typeId), modifier)
    return {
      name,
      type,
      isOptional: !isRequired,
      defaultValue: type && defaultOf(type, typeOf(typeId), expression),
    }
  })

  const omitted = columns.filter(({ name, type }) => type === null && filters.hasColumn(id, name))
  const warning =
    `The events of ${qualifiedName(id)} omit ${omitted.map(({ name }) => name).join(', ')}, whose type is not supported. ` +
    'Set include.unknown.datatypes=true, or add to column.exclude.list'
  context.setWarning(`the columns of ${qualifiedName(id)}`, omitted.length > 0 ? warning : null)

  // A part of the key identifies no row. It gets here only if message.key.columns replaces it.
  const primaryKey = key.every((name) => columns.some((column) => column.name === name)) ? key : []
  return events.table({ namespace: id.namespace, name: id.name, columns, primaryKey })
}

/** It has the columns that the stream has. */
export async function describeTable(
  session: Session,
  table: TableId,
  columns: readonly CatalogColumn[],
): Promise<CapturedTable<string>> {
  requireKey(session, table, columns)
  const sent = columns.filter(({ isGenerated, isPublished }) => !isGenerated && isPublished)
  return await describe(session, table, sent, keyOf(columns))
}

/**
 * The relation has the columns as they were at the change. The catalog, which may be newer, adds what the relation lacks.
 * `successor` has the columns of the table that now has the relation's name.
 */
export async function describeRelation(
  session: Session,
  relation: Relation,
  successor: readonly CatalogColumn[] | undefined,
): Promise<CapturedTable<string>> {
  const names = relation.columns.map(({ name }) => name)
  const own = withNamesOf(relation, await fetchColumns(session, relation.id))
  const current = own.length > 0 ? own : (successor ?? [])
  requireKey(
    session,
    relation,
    current.map((column) => ({ ...column, isPublished: column.isPublished || names.includes(column.name) })),
  )

  const remembered = recallKey(session.host.ledger, relation.id)
  const latest = current.length > 0 ? keyOf(current) : undefined
  const candidates = own.length > 0 ? [latest, remembered] : [remembered ?? latest]
  const key = keyAtChange(
    relation,
    candidates.filter((one) => one !== undefined),
  )
  if (key === null && session.filters.keyColumnsOf(relation, names).length === 0)
    throw new Error(
      `The key that ${qualifiedName(relation)} had at a change is unknown, because the table was dropped or altered since. ` +
        'Name its columns in message.key.columns, or leave the table out',
    )

  const columns = relation.columns.map(({ name, typeId, modifier, isIdentity }) => {
    const found = current.find((one) => one.name === name)
    const isKey = (isIdentity && relation.identity !== 'f') || key?.includes(name)
    return {
      ...{ name, typeId, modifier },
      isRequired: isKey || (found?.isRequired ?? false),
      expression: found?.typeId === typeId ? found.expression : null,
    }
  })
  return await describe(session, relation, columns, key ?? [])
}
