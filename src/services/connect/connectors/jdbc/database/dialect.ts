/** What the JDBC connectors need from a database and its driver. */
import type { Blame } from '../../../../../common/failures.ts'
import type { TlsClientOptions } from '../../../../../runtime/tls.ts'
import type { Schema } from '../../../api/index.ts'
import { type DeclaredType, parseDeclaredType } from './declared-type.ts'

/** 64-bit integers, decimals and times travel as text in both directions, because the drivers would round them. */
export type SqlValue = null | boolean | number | string | Buffer

export type ColumnType =
  | { readonly kind: 'int8' | 'int16' | 'int32' | 'int64' | 'float32' | 'float64' }
  | { readonly kind: 'boolean' | 'string' | 'bytes' | 'date' }
  | { readonly kind: 'decimal'; readonly precision: number; readonly scale: number }
  /** A `datetime` is a wall-clock time in `db.timezone`. An `instant` is converted to UTC by the database. */
  | { readonly kind: 'time' | 'datetime' | 'instant'; readonly fractionDigits: number }

export interface ResultColumn {
  readonly name: string
  readonly type: ColumnType
}

export interface Result {
  readonly columns: readonly ResultColumn[]
  readonly rows: readonly (readonly SqlValue[])[]
}

export interface TableId {
  /** PostgreSQL's schema or MySQL's database. Null for the connection's default. */
  readonly schema: string | null
  readonly name: string
}

export interface TableColumn {
  readonly name: string
  readonly isNullable: boolean
  readonly isAutoIncrement: boolean
  readonly isKey: boolean
  /** The type as the database prints it. */
  readonly declaration: string
  readonly type: DeclaredType
  /** The text of its default, if that is a constant. */
  readonly defaultText: string | null
  /** Only in MySQL. */
  readonly collation: string | null
}

/** What supplies the ids of a column. */
export interface IdCounter {
  /** Null if the column has no counter, or the user may not read it. */
  readonly next: bigint | null
  /** Only in PostgreSQL, and named as in an offset. `TRUNCATE … RESTART IDENTITY` changes both numbers. */
  readonly files: { readonly table_file: bigint; readonly sequence_file: bigint } | null
}

export interface Address {
  readonly host: string
  readonly port: number
  readonly database: string
  readonly user: string
  readonly password: string
  /** PostgreSQL's `search_path`. */
  readonly searchPath: string | undefined
  /** Without TLS, MySQL may encrypt the password with a key that the server sends unauthenticated. */
  readonly allowsPublicKeyRetrieval: boolean
  readonly connectTimeoutMs: number
}

export interface TlsPolicy {
  /** `preferred` falls back to plain text if the server has no TLS. Only the `verify` modes check its certificate. */
  readonly mode: 'disabled' | 'preferred' | 'required' | 'verify-ca' | 'verify-full'
  readonly options: TlsClientOptions
}

/** One connection. Calls must not overlap. */
export interface Session {
  query(sql: string, values?: readonly SqlValue[]): Promise<Result>
  /** Starts a query whose rows `fetch` returns. No other call is allowed until `fetch` has returned fewer rows than requested. */
  openCursor(sql: string, values: readonly SqlValue[]): Promise<void>
  fetch(count: number): Promise<Result>
  /** Only in MySQL. The first call sends the dump request. Each returns the next events, and no other call is allowed after it. */
  readBinlog?(request: Buffer): Promise<Buffer[]>
}

export interface Failure {
  readonly blame: Blame
  /** Without the values of rows. */
  readonly message: string
  /** The NOT NULL column that has no value, which the statement may not even name. */
  readonly nullColumn?: string
}

export interface ConnectionEvents {
  /** Called when the connection breaks. A pending call may then never settle. */
  onLost(error: Error): void
  /** Closes the connection, also during the login. */
  readonly signal: AbortSignal
}

export interface Dialect {
  readonly name: 'MySQL' | 'PostgreSQL'
  connect(address: Address, tls: TlsPolicy, events: ConnectionEvents): Promise<Session>
  /** Null if the error is not a response of the server. */
  classify(error: Error): Failure | null
  quote(identifier: string): string
  /** `position` starts at 1. `exactAs` is the schema of a value that a column is compared with. */
  placeholder(position: number, exactAs?: Schema): string
  /** Only for column defaults, because DDL takes no parameters. */
  literal(value: Exclude<SqlValue, null>): string
  /** Returns schema, name and whether it is a view. A null pattern selects the defaults. */
  listTables(session: Session, schemaPattern: string | null): Promise<Result>
  /** Empty if the table does not exist. */
  describeTable(session: Session, table: TableId): Promise<TableColumn[]>
  describeCounter(session: Session, table: TableId, column: string): Promise<IdCounter>
  /** False if a rollback would leave the table's rows in place. */
  isTransactional(session: Session, table: TableId): Promise<boolean>
  /** Selects the database's time in UTC, as text. */
  readonly nowQuery: string
  /** Null if the database has no type for it. */
  columnTypeFor(schema: Schema, isKey: boolean): string | null
  /** Follows the type of a text key, so that keys are compared byte by byte. */
  keyCollationClause(session: Session): Promise<string>
  readonly tableOptions: string
  /** Follows `INSERT … VALUES …`. The columns are quoted. */
  upsertClause(keys: readonly string[], others: readonly string[]): string
}

export function tableLabel({ schema, name }: TableId): string {
  return schema === null ? name : `${schema}.${name}`
}

export function quoteTable(dialect: Dialect, { schema, name }: TableId): string {
  return schema === null ? dialect.quote(name) : `${dialect.quote(schema)}.${dialect.quote(name)}`
}

/** Null for an expression. `decode` gets the text between the quotes of a string. */
function constantOf(expression: string, decode: (text: string) => string | null): string | null {
  if (/^(-?\d+(\.\d+)?(e[+-]?\d+)?|true|false)$/i.test(expression)) return expression
  const [, quoted] = /^'((?:[^'\\]|''|\\.)*)'(?:::[\w ."]+(?:\([\d,]+\)[a-z ]*)?)?$/s.exec(expression) ?? []
  return quoted === undefined ? null : decode(quoted)
}

/** For rows of name, nullable, auto-increment, key, type, default as an SQL expression, and collation. */
export function tableColumnsOf({ rows }: Result, decode: (text: string) => string | null): TableColumn[] {
  return rows.map(([name, isNullable, isAutoIncrement, isKey, declaration, fallback, collation]) => ({
    name: String(name),
    isNullable: Number(isNullable) === 1,
    isAutoIncrement: Number(isAutoIncrement) === 1,
    isKey: Number(isKey) === 1,
    declaration: String(declaration),
    type: parseDeclaredType(String(declaration)),
    defaultText: constantOf(String(fallback), decode),
    collation: collation === null ? null : String(collation),
  }))
}
