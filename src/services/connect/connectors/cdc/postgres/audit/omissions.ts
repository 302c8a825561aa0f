/** Compares what the config asks for with what the server will send. Validation and the running task report the same findings. */

import { matcherOf, qualifiedName, splitPatterns } from '../../common/filters.ts'
import { type CatalogTable, quoteTable, type Scope } from '../catalog.ts'
import { quote } from '../connection.ts'
import { keyOf, keyProblem, namesBy, recordKeyOf } from '../keys.ts'
import type { Survey, SurveyedTable } from './survey.ts'

export interface Omission {
  /** The config that it concerns. */
  readonly key: string
  readonly subject: string
  readonly message: string
}

type Request = Pick<Scope, 'config' | 'filters'>

const OPERATIONS = { c: 'inserts', u: 'updates', d: 'deletes' } as const
const KINDS: Readonly<Record<string, string>> = {
  v: 'a view',
  m: 'a materialized view',
  f: 'a foreign table',
}

const sentencesOf = (...found: (string | false | undefined)[]): string[] =>
  found.filter((one) => typeof one === 'string')

export function takesSnapshot({ config, filters }: Request, table: CatalogTable): boolean {
  return !['no_data', 'never'].includes(config['snapshot.mode']) && filters.isInSnapshot(table)
}

/** The columns that a snapshot selects, and that the user may not. */
export function unreadableColumnsOf({ filters }: Request, table: SurveyedTable): string[] {
  const keys = [...keyOf(table.columns), ...recordKeyOf(filters, table, table.columns)]
  return table.columns
    .filter(({ isReadable, isGenerated }) => !isGenerated && !(isReadable && table.isSchemaUsable))
    .map(({ name }) => name)
    .filter((name) => keys.includes(name) || filters.hasColumn(table, name))
}

/** Why a snapshot of the table would fail. The stream needs no privilege on it. */
export function readProblemsOf(request: Request, table: SurveyedTable): string[] {
  const user = quote(request.config['database.user'])
  const columns = unreadableColumnsOf(request, table).map(quote).join(', ')
  const start = `Snapshots and verifications of ${qualifiedName(table)} fail`
  return sentencesOf(
    columns !== '' &&
      `${start}, because the user cannot read it. Run: GRANT USAGE ON SCHEMA ${quote(table.namespace)} TO ${user}; ` +
        `GRANT SELECT (${columns}) ON ${quoteTable(table)} TO ${user}`,
    table.hasRowSecurity &&
      `${start}, because row security could hide rows. Run: ALTER ROLE ${user} BYPASSRLS`,
  )
}

/** Why the stream lacks some changes of a published table. */
export function streamProblemsOf(
  { config, filters }: Request,
  { publication }: Survey,
  table: SurveyedTable,
): string[] {
  const name = qualifiedName(table)
  const start = `The publication ${config['publication.name']}`
  const operations = Object.entries(OPERATIONS)
    .filter(([op, word]) => publication?.[word] === false && !config['skipped.operations'].includes(op))
    .map(([, word]) => word)
  const columns = table.columns
    .filter((column) => !column.isPublished && !column.isGenerated && filters.hasColumn(table, column.name))
    .map((column) => column.name)
  const unlogged = table.leaves.find(({ isLogged }) => !isLogged)
  return sentencesOf(
    operations.length > 0 &&
      `${start} omits the ${operations.join(' and ')} of ${name}. List them in skipped.operations, or run: ` +
        `ALTER PUBLICATION ${quote(config['publication.name'])} SET (publish = 'insert, update, delete, truncate')`,
    table.rowFilter !== null &&
      `${start} sends changes of ${name} only where ${table.rowFilter}. Publish the table without a row filter`,
    columns.length > 0 &&
      `${start} omits the columns ${columns.join(', ')} of ${name}. Publish them, or add them to column.exclude.list`,
    unlogged &&
      `The WAL lacks the changes of ${name} in its partition ${unlogged.name}. Make that a logged table, or detach it`,
  )
}

function generatedColumnProblemsOf({ filters }: Request, table: SurveyedTable): string[] {
  const names = table.columns
    .filter(({ name, isGenerated }) => isGenerated && filters.hasColumn(table, name))
    .map(({ name }) => name)
  return sentencesOf(
    names.length > 0 &&
      `The events of ${qualifiedName(table)} omit the generated columns ${names.join(', ')}, which the server does not send. ` +
        'Compute them in the consumer, and leave them out with column.exclude.list or column.include.list',
  )
}

function keyRisksOf({ filters }: Request, table: SurveyedTable): string[] {
  const name = qualifiedName(table)
  const key = recordKeyOf(filters, table, table.columns)
  const primary = namesBy(table.columns, 'keyPosition')
  const logged = table.identity === 'i' ? namesBy(table.columns, 'identityPosition') : primary
  const unlogged = table.identity === 'f' ? undefined : key.find((column) => !logged.includes(column))
  return sentencesOf(
    keyProblem(filters, table, table.columns),
    table.isKeyDeferrable &&
      primary.every((column) => key.includes(column)) &&
      `The primary key of ${name} is deferrable. If a row takes a key before another row gives it up, the delete arrives last, ` +
        'and consumers lose the row. Make the key NOT DEFERRABLE, or name other unique columns in message.key.columns',
    unlogged &&
      `The replica identity of ${name} lacks the key column ${unlogged}, so deletes and changes of the key cannot be captured. ` +
        `Run: ALTER TABLE ${quoteTable(table)} REPLICA IDENTITY FULL`,
  )
}

/** Why a relation that the lists select has no events. Undefined if its rows arrive under another name. */
function absenceOf({ config, filters }: Request, survey: Survey, relation: CatalogTable): string | undefined {
  const start = `${qualifiedName(relation)} is not captured, because it is`
  if (relation.kind in KINDS) return `${start} ${KINDS[relation.kind]}. Capture the tables that hold its rows`
  if (!relation.isLogged)
    return `${start} unlogged. Leave it out, or run: ALTER TABLE ${quoteTable(relation)} SET LOGGED`

  if (survey.isViaRoot) {
    const root = survey.tables.find(({ id }) => relation.ancestorIds.includes(id))
    if (root === undefined || filters.hasTable(root)) return undefined
    return `${start} a partition, whose changes are published as those of ${qualifiedName(root)}. Include that table`
  }
  const partitions = survey.tables.filter(({ ancestorIds }) => ancestorIds.includes(relation.id))
  const isLeftOut =
    config['table.include.list'] !== '' && partitions.some((table) => !filters.hasTable(table))
  if (!isLeftOut) return undefined
  const remedy =
    survey.publication === null
      ? 'set publish.via.partition.root=true'
      : `run: ALTER PUBLICATION ${quote(config['publication.name'])} SET (publish_via_partition_root = true)`
  return `${start} partitioned, and its changes are published as those of its partitions. Include them all, or ${remedy}`
}

function unmatchedIn(list: string, names: readonly string[]): string[] {
  const exact = new Set(names)
  return splitPatterns(list).filter((entry) => !exact.has(entry) && !names.some(matcherOf([entry])))
}

function listOmissions(request: Request, survey: Survey): Omission[] {
  const { config, filters } = request
  const selected = survey.relations.filter((relation) => filters.hasTable(relation))
  const captured = survey.captured.map(qualifiedName)
  const columns = survey.captured.flatMap((table) =>
    table.columns.map(({ name }) => `${qualifiedName(table)}.${name}`),
  )
  const lists = [
    ['table.include.list', selected.map(qualifiedName), 'table of the captured schemas', 'SCHEMA.TABLE'],
    [
      'schema.include.list',
      survey.relations.map(({ namespace }) => namespace),
      'schema with tables',
      'its name',
    ],
    ['snapshot.include.collection.list', captured, 'captured table', 'SCHEMA.TABLE'],
    ['column.include.list', columns, 'column of a captured table', 'SCHEMA.TABLE.COLUMN'],
  ] as const
  const unmatched = lists.flatMap(([key, names, noun, form]) => {
    const entries = unmatchedIn(config[key], names)
    const message = `No ${noun} matches ${entries.join(', ')} in ${key}. An expression must match the whole of ${form}`
    return entries.length > 0 ? [{ key, subject: key, message }] : []
  })

  // An expression that selects tables is not meant for the views that it also matches.
  const isSingledOut = matcherOf(unmatchedIn(config['table.include.list'], captured))
  const capturable = new Set(survey.tables)
  const absent = selected
    .filter((relation) => !capturable.has(relation))
    .filter((relation) => !(relation.kind in KINDS) || isSingledOut(qualifiedName(relation)))
    .flatMap((relation) =>
      sentencesOf(absenceOf(request, survey, relation)).map((message) => ({
        key: 'table.include.list',
        subject: qualifiedName(relation),
        message,
      })),
    )
  return [...unmatched, ...absent]
}

export function findOmissions(request: Request, survey: Survey): Omission[] {
  const { 'snapshot.mode': mode, 'signal.data.collection': signals } = request.config
  const found = listOmissions(request, survey)
  const add = (key: string, subject: string, problems: readonly string[]): void => {
    if (problems.length > 0) found.push({ key, subject, message: problems.join('. ') })
  }

  for (const table of survey.captured) {
    const name = qualifiedName(table)
    if (takesSnapshot(request, table)) add('database.user', `reading ${name}`, readProblemsOf(request, table))
    add('column.exclude.list', `the generated columns of ${name}`, generatedColumnProblemsOf(request, table))
    if (mode === 'initial_only') continue
    add('publication.name', `the changes of ${name}`, streamProblemsOf(request, survey, table))
    add('message.key.columns', `the key of ${name}`, keyRisksOf(request, table))
  }
  if (signals !== '' && !survey.tables.some((table) => qualifiedName(table) === signals))
    add('signal.data.collection', 'signal.data.collection', [
      `The signal table ${signals} does not exist. Create it, and name it as SCHEMA.TABLE`,
    ])
  return found
}
