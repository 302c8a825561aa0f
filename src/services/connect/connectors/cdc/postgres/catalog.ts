/** Reads tables, columns and types from PostgreSQL's catalog. */

import type { TableId } from '../common/filters.ts'
import type { PostgresConfig } from './config.ts'
import { type Connection, literal, quote, select } from './connection.ts'

export interface CatalogTable extends TableId {
  readonly id: number
  readonly isPartitioned: boolean
  /** Without a replica identity, the server refuses to update or delete the rows of a published table. */
  readonly hasIdentity: boolean
  readonly isPublished: boolean
  readonly isReadable: boolean
  readonly isOwned: boolean
}

export interface CatalogColumn {
  readonly name: string
  readonly typeId: number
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

export const quoteTable = ({ namespace, name }: TableId): string => `${quote(namespace)}.${quote(name)}`

/** The tables that a publication can hold. Either partitions or their roots are listed, as the publication reports changes. */
export function fetchTables(connection: Connection, config: PostgresConfig): Promise<CatalogTable[]> {
  const publication = `pubname = ${literal(config['publication.name'])}`
  const viaRoot = `coalesce((SELECT pubviaroot FROM pg_publication WHERE ${publication}), ${config['publish.via.partition.root']})`
  return select(
    connection,
    `SELECT c.oid::int8 AS id, nspname AS namespace, relname AS name, relkind = 'p' AS "isPartitioned",
       NOT EXISTS (
         SELECT FROM (SELECT c.oid UNION SELECT relid FROM pg_partition_tree(c.oid) WHERE c.relkind = 'p') tree (id)
         JOIN pg_class leaf ON leaf.oid = tree.id
         WHERE leaf.relkind = 'r' AND leaf.relreplident <> 'f' AND NOT EXISTS (
           SELECT FROM pg_index WHERE indrelid = leaf.oid AND indimmediate
             AND (indisprimary AND leaf.relreplident = 'd' OR indisreplident))) AS "hasIdentity",
       (nspname, relname) IN (SELECT schemaname, tablename FROM pg_publication_tables WHERE ${publication}) AS "isPublished",
       has_table_privilege(c.oid, 'SELECT') AND has_schema_privilege(relnamespace, 'USAGE') AS "isReadable",
       pg_has_role(relowner, 'USAGE') AS "isOwned"
     FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
     WHERE c.oid >= ${FIRST_USER_ID} AND relpersistence = 'p'
       AND CASE WHEN ${viaRoot} THEN relkind IN ('r', 'p') AND NOT relispartition ELSE relkind = 'r' END`,
  )
}

/** Without generated columns, which the stream lacks. Empty if the table has been dropped. */
export function fetchColumns(connection: Connection, tableId: number): Promise<CatalogColumn[]> {
  const positionIn = (index: string): string =>
    `(SELECT array_position(indkey[0:indnkeyatts - 1], attnum) FROM pg_index WHERE indrelid = attrelid AND ${index})`
  return select(
    connection,
    `SELECT attname AS name, atttypid::int8 AS "typeId", atttypmod AS modifier, attnotnull AS "isRequired",
       pg_get_expr(adbin, adrelid) AS expression,
       ${positionIn('indisprimary')} AS "keyPosition", ${positionIn('indisreplident')} AS "identityPosition"
     FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
     WHERE attrelid = ${tableId} AND attnum > 0 AND NOT attisdropped AND attgenerated = '' ORDER BY attnum`,
  )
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
