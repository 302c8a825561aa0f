/** The SQL that reads a topic's Iceberg table, and the view that makes a captured table of its change events. */
type Properties = Readonly<Record<string, string>>

export interface Views {
  readonly duckdb: string
  /** It runs on Spark 3.5 and later, and names the columns that the sampled events have. */
  readonly spark: string
  /** It differs only in its last line, and has all the table's columns. */
  readonly spark4: string
}

export interface EventColumns {
  readonly all: readonly string[]
  /** Those whose values the database may omit from an update. */
  readonly large: readonly string[]
}

const literal = (text: string): string => `'${text.replaceAll("'", "''")}'`
const duckDbName = (name: string): string => `"${name.replaceAll('"', '""')}"`
const sparkName = (name: string): string =>
  /^[a-z]\w*$/i.test(name) ? name : `\`${name.replaceAll('`', '``')}\``
/** Spark would replace `${...}` with a variable. */
const sparkLiteral = (text: string): string => `'${text.replace(/[\\'{]/g, '\\$&')}'`

/** DuckDB's default is OAuth 2 with a secret of the user's, and keys that the catalog vends. */
function duckDbLogin(config: Properties): string {
  const own = (name: string): string | undefined => config[`iceberg.catalog.${name}`]
  const service = own('rest.signing-name') ?? 'execute-api'
  const region = own('rest.signing-region') ?? own('client.region') ?? 'us-east-1'
  if (own('rest.sigv4-enabled') === 'true' || own('rest.auth.type') === 'sigv4')
    return `, AUTHORIZATION_TYPE 'sigv4', SIGV4_SERVICE ${literal(service)}, SIGV4_REGION ${literal(region)}, ACCESS_DELEGATION_MODE 'none'`
  return own('credential') || own('token') ? '' : ", AUTHORIZATION_TYPE 'none', ACCESS_DELEGATION_MODE 'none'"
}

/** `attach` is empty without a catalog. */
function duckDbTable(config: Properties): { attach: string; table: string } {
  const {
    'iceberg.tables': table = '',
    'iceberg.catalog.uri': uri,
    'iceberg.catalog.warehouse': warehouse = '',
  } = config
  if (uri === undefined)
    return {
      attach: '',
      table: `iceberg_scan(${literal(`${warehouse.replace(/\/$/, '')}/${table.replaceAll('.', '/')}`)})`,
    }
  return {
    attach: `ATTACH ${literal(warehouse)} AS lake (TYPE iceberg, ENDPOINT ${literal(uri)}${duckDbLogin(config)}); `,
    table: `lake.${table.replace(/^(.*)\.(.*)$/, '"$1"."$2"')}`,
  }
}

export function duckDbQuery(config: Properties): string {
  const { attach, table } = duckDbTable(config)
  return `${attach}SELECT * FROM ${table};`
}

/** Both views keep the keys whose last event after the last truncate is no delete, and that have the columns of the latest key. */
function liveKeys(change: string, lastOf: string): string[] {
  return [
    `WHERE ${change}.key IS NOT NULL AND ${change}.order > (SELECT coalesce(max(${change}.order), 0) FROM events WHERE ${change}.op = 't')`,
    `AND ${change}.key_columns = (SELECT ${lastOf}(${change}.key_columns, ${change}.order) FROM events WHERE ${change}.op IN ('c', 'r', 'u'))`,
    `GROUP BY ${change}.key HAVING ${lastOf}(${change}.op, ${change}.order) <> 'd'`,
  ]
}

/** Each column comes from the last event that has its value. */
function duckDbView(name: string, table: string, change: string): string[] {
  const columns = `COLUMNS(* EXCLUDE ${change})`
  return [
    `CREATE OR REPLACE VIEW ${duckDbName(name)} AS`,
    `WITH events AS (SELECT COLUMNS(lambda c: c NOT SIMILAR TO '_former\\d+_.*') FROM (SELECT ${change}, after.* FROM ${table}))`,
    `SELECT arg_max_null(${columns}, if(alias(${columns}) IN ${change}.unchanged, 0, ${change}.order)) FROM events`,
    ...liveKeys(change, 'arg_max_null'),
  ]
}

/** Spark cannot apply an expression to every column. So the view names those that may be large, and fails if another is omitted. */
function sparkViewStart(
  name: string,
  table: string,
  change: string,
  largeColumns: readonly string[],
): string[] {
  const omitted = `array_except(max_by(${change}.unchanged, ${change}.order), array(${largeColumns.map(sparkLiteral).join(', ')}))`
  return [
    `CREATE OR REPLACE TEMPORARY VIEW ${sparkName(name)} AS`,
    `WITH events AS (SELECT * FROM ${table})`,
    `, live AS (SELECT max_by(after, ${change}.order) AS _last`,
    ...largeColumns.map(
      (column) =>
        `, max_by(after.${sparkName(column)}, if(array_contains(${change}.unchanged, ${sparkLiteral(column)}), 0, ${change}.order)) AS ${sparkName(column)}`,
    ),
    'FROM events',
    ...liveKeys(change, 'max_by'),
    `AND if(size(${omitted}) > 0, raise_error('An event omits a large value. Add its column to this view'), true))`,
  ]
}

/** Spark has `* EXCEPT` only from 4.0 on. Without large columns, no version needs it. */
function sparkSelections({ all, large }: EventColumns): { named: string; starred: string } {
  if (large.length === 0) return { named: '_last.*', starred: '_last.*' }
  const names = large.map(sparkName).join(', ')
  return {
    named: all.map((column) => `${large.includes(column) ? '' : '_last.'}${sparkName(column)}`).join(', '),
    starred: `_last.* EXCEPT (${names}), ${names}`,
  }
}

/** Null unless the table has a change column. In Spark, its catalog must have the name `lake`. */
export function viewsOf(config: Properties, topic: string, columns: EventColumns): Views | null {
  const { 'iceberg.tables.change-column': change, 'iceberg.tables': sparkTable = '' } = config
  if (!change) return null
  const name = topic.split('.').at(-1) || 'current'
  const { attach, table } = duckDbTable(config)
  const start = sparkViewStart(
    name,
    `lake.${sparkTable.split('.').map(sparkName).join('.')}`,
    change,
    columns.large,
  )
  const sparkView = (selection: string): string => [...start, `SELECT ${selection} FROM live;`].join('\n  ')
  const { named, starred } = sparkSelections(columns)
  return {
    duckdb: `${attach}${duckDbView(name, table, change).join('\n  ')};`,
    spark: sparkView(named),
    spark4: sparkView(starred),
  }
}

export function describeViews({ duckdb, spark, spark4 }: Views): string[] {
  const lines = [
    ...['', 'This view has the current rows. In DuckDB:', ...duckdb.split('\n')],
    ...['', 'In Spark, with the catalog named lake:', ...spark.split('\n')],
  ]
  if (spark4 === spark) return lines
  const advice =
    "The last line names only the columns of the topic's first events. From Spark 4 on, this one has all:"
  return [...lines, '', advice, ...spark4.split('\n').slice(-1)]
}
