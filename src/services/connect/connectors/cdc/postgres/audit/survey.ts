/** Reads what decides whether the server sends all of a captured table, and the traces that DDL leaves in the catalog. */

import {
  type Catalog,
  type CatalogColumn,
  type CatalogTable,
  columnsQuery,
  fetchCatalog,
  type PublicationEntry,
  type Scope,
  selectCatalog,
} from '../catalog.ts'

/** What stores a table's rows: its partitions, or else the table itself. */
export interface Leaf {
  readonly id: number
  readonly name: string
  /** TRUNCATE and every rewrite change it. It starts out equal to `id`. */
  readonly fileId: number
  /** A rewrite by ALTER TABLE changes it, unlike TRUNCATE and VACUUM FULL. */
  readonly toastId: number
  readonly isLogged: boolean
  readonly isEmpty: boolean
  /** It became a partition through ATTACH PARTITION, and so may have brought rows. */
  readonly wasAttached: boolean
  /** The transactions that linked it to its ancestors, and the age of the latest. */
  readonly links: string | null
  readonly linkAge: number | null
  /** The columns that were added with a value for the existing rows. */
  readonly filledColumns: readonly string[]
}

export interface SurveyedTable extends CatalogTable {
  readonly columns: readonly CatalogColumn[]
  readonly leaves: readonly Leaf[]
  /** The entries of the publication that cover it. */
  readonly memberships: readonly PublicationEntry[]
  /** Changes when the table gets another schema or parent. */
  readonly placement: string
  /** As `relreplident`: default, full, index or nothing. */
  readonly identity: string
  readonly isKeyDeferrable: boolean
  readonly hasRowSecurity: boolean
  readonly hasOriginalName: boolean
  readonly hasOriginalColumns: boolean
}

export interface Survey extends Catalog {
  readonly captured: readonly SurveyedTable[]
}

/** No DDL updates the catalog's row for a system column, so that row shows which command created the table. */
const CREATION = 'pg_attribute creation ON creation.attnum = -1 AND creation.attrelid'
const isFromCreation = (row: string): string => `${row}.xmin = creation.xmin AND ${row}.cmin = creation.cmin`
const listOf = (query: string): string => `(SELECT coalesce(json_agg(item), '[]') FROM (${query}) item)`

/** ATTACH PARTITION updates every column of the partition, or of the partitioned table that brings it along. */
const LEAVES = `
  SELECT leaf.oid::int8 AS id, leaf.oid::regclass AS name, leaf.relfilenode::int8 AS "fileId", leaf.reltoastrelid::int8 AS "toastId",
    leaf.relkind = 'r' AND leaf.relpersistence = 'p' AS "isLogged", pg_relation_size(leaf.oid) = 0 AS "isEmpty", ancestry.*,
    ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = leaf.oid AND atthasmissing) AS "filledColumns"
  FROM pg_class leaf, LATERAL (
    SELECT string_agg(link.xmin::text, ',' ORDER BY inhrelid) AS links, min(age(link.xmin)) AS "linkAge",
      coalesce(bool_or(NOT EXISTS (
        SELECT FROM pg_attribute a WHERE a.attrelid = inhrelid AND a.attnum > 0 AND NOT a.attisdropped AND ${isFromCreation('a')})),
        false) AS "wasAttached"
    FROM pg_inherits link JOIN ${CREATION} = inhrelid
    WHERE inhrelid = ANY (ARRAY(SELECT relid::oid FROM pg_partition_ancestors(leaf.oid)))) ancestry
  WHERE leaf.oid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(c.oid) WHERE c.relkind = 'p')) AND leaf.relkind <> 'p'
  ORDER BY leaf.oid`

export async function fetchSurvey(scope: Scope): Promise<Survey> {
  const catalog = await fetchCatalog(scope)
  const listed = new Map(
    catalog.tables.filter((table) => scope.filters.hasTable(table)).map((table) => [table.id, table]),
  )
  const details = await selectCatalog<
    Omit<SurveyedTable, 'memberships'> & { readonly coveredBy: readonly string[] }
  >(
    scope,
    `SELECT c.oid::int8 AS id, ${listOf(columnsQuery(scope.config, 'c.oid'))} AS columns, ${listOf(LEAVES)} AS leaves,
       ARRAY(SELECT unnest(ARRAY['pg_class ' || oid, 'pg_namespace ' || relnamespace]) FROM pg_class
         WHERE oid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_partition_ancestors(c.oid)))) AS "coveredBy",
       ARRAY(SELECT xmin FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND objsubid = 0
         ORDER BY refobjid)::text AS placement,
       relreplident AS identity, row_security_active(c.oid) AS "hasRowSecurity",
       EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND NOT indimmediate) AS "isKeyDeferrable",
       ${isFromCreation('rowtype')} AS "hasOriginalName",
       (SELECT bool_and(xmin = creation.xmin) FROM pg_attribute WHERE attrelid = c.oid) AS "hasOriginalColumns"
     FROM pg_class c JOIN pg_type rowtype ON rowtype.oid = reltype JOIN ${CREATION} = c.oid
     WHERE c.oid = ANY ('{${[...listed.keys()].join()}}') ORDER BY c.oid`,
  )

  const entries = new Map(catalog.publication?.entries.map((entry) => [entry.target, entry]))
  const captured = details.map(({ coveredBy, ...table }) => ({
    ...listed.get(table.id),
    ...table,
    memberships: [...new Set(['all', ...coveredBy])].flatMap((target) => entries.get(target) ?? []),
  }))
  return { ...catalog, captured }
}
