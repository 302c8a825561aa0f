/** Reads tables, columns and types from PostgreSQL's catalog. */

import { isRetriable, type PluginContext } from '../../../api/index.ts'
import type { Filters, TableId } from '../common/filters.ts'
import type { PostgresConfig } from './config.ts'
import { type Connection, literal, quote, select } from './connection.ts'

/** What a validation and a task both have. */
export interface Scope {
  readonly sql: Connection
  readonly config: PostgresConfig
  readonly filters: Filters
  readonly context: Pick<PluginContext, 'properties'>
  /** The server's catalog functions wait for a table that has an exclusive lock. */
  readonly lockTimeoutMs?: number
}

/** Adding a table again, or changing its row filter or column list, makes a new entry. */
export interface PublicationEntry {
  readonly id: number
  /** The transaction that made it. */
  readonly xid: number
  /** `all`, `pg_class ID` or `pg_namespace ID`. */
  readonly target: string
}

export interface Publication {
  readonly id: number
  /** Changes with its options and its owner, but not with its entries. */
  readonly version: string
  readonly isViaRoot: boolean
  readonly isOwned: boolean
  readonly inserts: boolean
  readonly updates: boolean
  readonly deletes: boolean
  readonly truncates: boolean
  readonly entries: readonly PublicationEntry[]
}

export interface Catalog {
  readonly publication: Publication | null
  /** Changes of partitions are reported as those of their root. */
  readonly isViaRoot: boolean
  /** Everything that a query can read rows from. */
  readonly relations: readonly CatalogTable[]
  /** The relations that can have events: either partitions or their roots, and other logged tables. */
  readonly tables: readonly CatalogTable[]
}

export interface CatalogTable extends TableId {
  readonly id: number
  /** As `relkind`: a table, a partitioned table, a view, a materialized view or a foreign table. */
  readonly kind: 'r' | 'p' | 'v' | 'm' | 'f'
  readonly isLogged: boolean
  /** The tables that it is a partition of. */
  readonly ancestorIds: readonly number[]
  /** Without a replica identity, the server refuses to update or delete the rows of a published table. */
  readonly hasIdentity: boolean
  readonly isPublished: boolean
  readonly rowFilter: string | null
  readonly isSchemaUsable: boolean
  readonly isOwned: boolean
}

export interface CatalogColumn {
  readonly name: string
  readonly number: number
  /** Changes whenever the column is altered. */
  readonly version: string
  readonly isGenerated: boolean
  readonly isReadable: boolean
  /** False if the publication has a column list without it. */
  readonly isPublished: boolean
  readonly typeId: number
  /** Of an enum, also in an array or a domain, by their ids. */
  readonly labels: Readonly<Record<string, string>> | null
  readonly modifier: number
  readonly isRequired: boolean
  readonly expression: string | null
  /** In the primary key, and in the index of `REPLICA IDENTITY USING INDEX`. */
  readonly keyPosition: number | null
  readonly identityPosition: number | null
}

export interface CatalogType {
  readonly name: string
  /** Of an enum. */
  readonly labels: readonly string[] | null
  /** Of a domain. */
  readonly base: CatalogType | null
  readonly baseModifier: number
  /** Of an array. */
  readonly item: CatalogType | null
}

/** Objects with lower ids belong to the system. */
const FIRST_USER_ID = 16_384
const CATALOG_ATTEMPTS = 3

export const quoteTable = ({ namespace, name }: TableId): string => `${quote(namespace)}.${quote(name)}`

/** The server's catalog functions fail if a table is dropped while they run. */
export async function selectCatalog<Row>({ sql, lockTimeoutMs }: Scope, query: string): Promise<Row[]> {
  for (let attempt = 1; ; attempt++)
    try {
      return await select<Row>(sql, query, lockTimeoutMs)
    } catch (error) {
      if (isRetriable(error) || attempt === CATALOG_ATTEMPTS) throw error
    }
}

/** pg_depend has the entries for both tables and schemas. PostgreSQL 14 lacks the catalog of the latter. */
export async function fetchPublication({ sql, config }: Scope): Promise<Publication | null> {
  const [publication] = await select<Publication>(
    sql,
    `SELECT oid::int8 AS id, xmin AS version, pubviaroot AS "isViaRoot", pg_has_role(pubowner, 'USAGE') AS "isOwned",
       pubinsert AS inserts, pubupdate AS updates, pubdelete AS deletes, pubtruncate AS truncates,
       (SELECT coalesce(json_agg(entry), '[]') FROM (
         SELECT p.oid::int8, p.xmin::text::int8, 'all' WHERE puballtables
         UNION SELECT objid::int8, own.xmin::text::int8, target.refclassid::regclass || ' ' || target.refobjid
         FROM pg_depend own JOIN pg_depend target USING (classid, objid)
         WHERE own.refclassid = p.tableoid AND own.refobjid = p.oid AND target.refclassid <> p.tableoid) entry (id, xid, target)
       ) AS entries
     FROM pg_publication p WHERE pubname = ${literal(config['publication.name'])}`,
  )
  return publication ?? null
}

/** Row filters and column lists are read through JSON, because PostgreSQL 14 lacks their columns. */
function fetchRelations(scope: Scope): Promise<CatalogTable[]> {
  const { config } = scope
  return selectCatalog(
    scope,
    `WITH published AS MATERIALIZED (SELECT * FROM pg_publication_tables WHERE pubname = ${literal(config['publication.name'])})
     SELECT c.oid::int8 AS id, nspname AS namespace, relname AS name, relkind AS kind, relpersistence = 'p' AS "isLogged",
       ARRAY(SELECT relid::int8 FROM pg_partition_ancestors(c.oid) WHERE relid <> c.oid) AS "ancestorIds",
       NOT EXISTS (
         SELECT FROM pg_class leaf
         WHERE leaf.oid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(c.oid) WHERE c.relkind = 'p'))
           AND leaf.relkind = 'r' AND leaf.relreplident <> 'f' AND NOT EXISTS (
             SELECT FROM pg_index WHERE indrelid = leaf.oid AND indimmediate
               AND (indisprimary AND leaf.relreplident = 'd' OR indisreplident) OFFSET 0)) AS "hasIdentity",
       pubname IS NOT NULL AS "isPublished", to_json(published) ->> 'rowfilter' AS "rowFilter",
       has_schema_privilege(relnamespace, 'USAGE') AS "isSchemaUsable", pg_has_role(relowner, 'USAGE') AS "isOwned"
     FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace LEFT JOIN published ON (schemaname, tablename) = (nspname, relname)
     WHERE c.oid >= ${FIRST_USER_ID} AND relpersistence <> 't' AND relkind IN ('r', 'p', 'v', 'm', 'f') ORDER BY c.oid`,
  )
}

/** Unless the config decides, a new publication reports roots if the lists select a partitioned table, and no partition at all. */
function choosesRoots({ config, filters, context }: Scope, relations: readonly CatalogTable[]): boolean {
  if ('publish.via.partition.root' in context.properties) return config['publish.via.partition.root']
  const selected = relations.filter((relation) => filters.hasTable(relation))
  const parents = new Set(relations.flatMap(({ ancestorIds }) => ancestorIds))
  return (
    selected.some(({ id }) => parents.has(id)) &&
    selected.every(({ ancestorIds }) => ancestorIds.length === 0)
  )
}

export async function fetchCatalog(scope: Scope): Promise<Catalog> {
  const publication = await fetchPublication(scope)
  const relations = await fetchRelations(scope)
  const isViaRoot = publication?.isViaRoot ?? choosesRoots(scope, relations)
  const tables = relations.filter(
    ({ kind, isLogged, ancestorIds }) =>
      isLogged && (isViaRoot ? ['r', 'p'].includes(kind) && ancestorIds.length === 0 : kind === 'r'),
  )
  return { publication, isViaRoot, relations, tables }
}

/** `tableId` is an SQL expression. */
export function columnsQuery(config: PostgresConfig, tableId: string): string {
  const positionIn = (index: string): string =>
    `(SELECT array_position(indkey[0:indnkeyatts - 1], attnum) FROM pg_index WHERE indrelid = attrelid AND ${index})`
  const columnList = `SELECT translate(to_json(entry) ->> 'prattrs', '[]', '{}')::int2[]
    FROM pg_publication_rel entry JOIN pg_publication p ON p.oid = prpubid
    WHERE prrelid = ${tableId} AND pubname = ${literal(config['publication.name'])}`
  return `SELECT attname AS name, attnum AS number, a.xmin AS version, atttypid::int8 AS "typeId", atttypmod AS modifier,
      attnotnull AS "isRequired", pg_get_expr(adbin, adrelid) AS expression, attgenerated <> '' AS "isGenerated",
      (SELECT json_object_agg(e.oid, enumlabel) FROM pg_type t JOIN pg_enum e ON enumtypid IN (t.oid, typelem, typbasetype)
       WHERE t.oid = atttypid AND atttypid >= ${FIRST_USER_ID}) AS labels,
      has_column_privilege(attrelid, attnum, 'SELECT') IS NOT FALSE AS "isReadable",
      (ARRAY[attnum] <@ (${columnList})) IS NOT FALSE AS "isPublished",
      ${positionIn('indisprimary')} AS "keyPosition", ${positionIn('indisreplident')} AS "identityPosition"
    FROM pg_attribute a LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
    WHERE attrelid = ${tableId} AND attnum > 0 AND NOT attisdropped ORDER BY attnum`
}

/** Empty if the table has been dropped. */
export function fetchColumns({ sql, config }: Scope, tableId: number): Promise<CatalogColumn[]> {
  return select(sql, columnsQuery(config, String(tableId)))
}

/** Returns a lookup for these types. One that has been dropped since, usually a replaced enum, counts as text. */
export async function fetchTypes(
  connection: Connection,
  ids: readonly number[],
): Promise<(id: number) => CatalogType> {
  type Found = Omit<CatalogType, 'base' | 'item'> & { id: number; baseId: number; itemId: number }
  const found = await select<Found>(
    connection,
    `WITH RECURSIVE used (id) AS (
       SELECT unnest('{${ids.join()}}'::oid[])
       UNION SELECT unnest(ARRAY[typbasetype, typelem]) FROM pg_type JOIN used ON id = oid)
     SELECT id::int8, typname AS name, typbasetype::int8 AS "baseId", typtypmod AS "baseModifier",
       CASE WHEN typcategory = 'A' THEN typelem::int8 ELSE 0 END AS "itemId",
       (SELECT array_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = id) AS labels
     FROM pg_type JOIN used ON id = oid`,
  )
  const typeOf = (id: number): CatalogType => {
    const {
      name = 'text',
      labels = null,
      baseModifier = -1,
      baseId,
      itemId,
    } = found.find((one) => one.id === id) ?? {}
    return {
      name,
      labels,
      baseModifier,
      base: baseId ? typeOf(baseId) : null,
      item: itemId ? typeOf(itemId) : null,
    }
  }
  return typeOf
}
