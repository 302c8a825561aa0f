/** What the JDBC connectors need from a database and its driver. */
import type { TlsClientOptions } from '../../../../../runtime/tls.ts'
import type { Schema } from '../../../api/index.ts'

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
  readonly isInstant: boolean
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
  close(): void
}

/** `data`: the statement fails for one of its rows. `transient`: it may succeed on a new connection. */
export interface Failure {
  readonly kind: 'data' | 'transient' | 'fatal'
  /** Without the values of rows. */
  readonly message: string
}

export interface Dialect {
  readonly name: 'MySQL' | 'PostgreSQL'
  /** `onLost` is called when the connection breaks. A pending call may then never settle. */
  connect(address: Address, tls: TlsPolicy, onLost: (error: Error) => void): Promise<Session>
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
  /** Selects the database's time in UTC, as text. */
  readonly nowQuery: string
  /** Null if the database has no type for it. */
  columnTypeFor(schema: Schema, isKey: boolean): string | null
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

/** For rows of name, nullable, auto-increment and instant. */
export function tableColumnsOf({ rows }: Result): TableColumn[] {
  return rows.map(([name, isNullable, isAutoIncrement, isInstant]) => ({
    name: String(name),
    isNullable: Number(isNullable) === 1,
    isAutoIncrement: Number(isAutoIncrement) === 1,
    isInstant: Number(isInstant) === 1,
  }))
}
