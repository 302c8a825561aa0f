/** The syntax tree. It is plain data, because stored plans hold its expressions. */
import type { SqlType } from '../types/sql-types.ts'

export type LiteralKind = 'NULL' | 'BOOLEAN' | 'INTEGER' | 'BIGINT' | 'DOUBLE' | 'DECIMAL' | 'STRING' | 'UNIT'
export type ArithmeticOperator = '+' | '-' | '*' | '/' | '%'
export type ComparisonOperator = '=' | '<>' | '<' | '<=' | '>' | '>=' | 'IS DISTINCT FROM'
export type Operator =
  | ArithmeticOperator
  | ComparisonOperator
  | 'AND'
  | 'OR'
  | 'NOT'
  | 'NEGATE'
  | 'IS NULL'
  | 'BETWEEN'
  | 'IN'
  | 'LIKE'
  | '[]'

export interface Literal {
  readonly kind: 'literal'
  readonly type: LiteralKind
  readonly text: string
}

/** The planner sets `source` on every column that belongs to one. */
export interface ColumnReference {
  readonly kind: 'column'
  readonly source: string | null
  readonly name: string
}

type Composite<Kind extends string, Rest = unknown> = {
  readonly kind: Kind
  readonly operands: readonly Expression[]
} & Rest

export type Call = Composite<'call', { readonly name: string }>
export type Lambda = Composite<'lambda', { readonly parameters: readonly string[] }>

export type Expression =
  | Literal
  | ColumnReference
  /** A parameter of a lambda. */
  | { readonly kind: 'variable'; readonly name: string }
  | Composite<'operator', { readonly operator: Operator }>
  | Call
  | Lambda
  | Composite<'cast', { readonly type: SqlType }>
  | Composite<'field', { readonly name: string }>
  /** Pairs of a condition and a result, and then the default. */
  | Composite<'case'>
  | Composite<'array'>
  /** Keys and values alternate. */
  | Composite<'map'>
  | Composite<'struct', { readonly names: readonly string[] }>

export type SelectItem =
  | { readonly kind: 'expression'; readonly expression: Expression; readonly alias: string | null }
  | { readonly kind: 'all'; readonly source: string | null }
  /** `expression->*` */
  | { readonly kind: 'fields'; readonly expression: Expression }

export interface Relation {
  /** The name of a stream or table, or a subquery. */
  readonly from: string | Query
  readonly alias: string
}

export interface JoinWindow {
  readonly beforeMs: number
  readonly afterMs: number
  readonly graceMs: number | null
}

export type JoinKind = 'INNER' | 'LEFT' | 'RIGHT' | 'OUTER'

export interface Join {
  readonly kind: JoinKind
  readonly right: Relation
  readonly within: JoinWindow | null
  readonly on: Expression
}

export type WindowKind = 'TUMBLING' | 'HOPPING' | 'SESSION'

export interface WindowClause {
  readonly kind: WindowKind
  /** For a session, the gap. */
  readonly sizeMs: number
  readonly advanceMs: number
  readonly retentionMs: number | null
  readonly graceMs: number | null
}

export interface Ordering {
  readonly expression: Expression
  readonly isDescending: boolean
}

export interface Query {
  readonly select: readonly SelectItem[]
  readonly from: Relation
  readonly joins: readonly Join[]
  readonly window: WindowClause | null
  readonly where: Expression | null
  readonly groupBy: readonly Expression[]
  readonly partitionBy: readonly Expression[]
  readonly having: Expression | null
  readonly emit: 'CHANGES' | 'FINAL' | null
  readonly orderBy: readonly Ordering[]
  readonly limit: number | null
}

export type SourceKind = 'STREAM' | 'TABLE'
export type Properties = ReadonlyMap<string, Literal>

export interface ColumnDefinition {
  readonly name: string
  readonly type: SqlType
  readonly constraint: 'KEY' | 'PRIMARY KEY' | 'HEADERS' | 'HEADER' | null
  readonly headerKey?: string
}

interface Create {
  readonly sourceKind: SourceKind
  readonly name: string
  readonly orReplace: boolean
  readonly ifNotExists: boolean
  readonly properties: Properties
}

export interface CreateSource extends Create {
  readonly kind: 'create-source'
  readonly isReadOnly: boolean
  readonly columns: readonly ColumnDefinition[]
}

export interface CreateAsSelect extends Create {
  readonly kind: 'create-as-select'
  readonly query: Query
}

export interface InsertValues {
  readonly kind: 'insert-values'
  readonly name: string
  readonly columns: readonly string[] | null
  readonly values: readonly Expression[]
}

export type Listing =
  | 'STREAMS'
  | 'TABLES'
  | 'QUERIES'
  | 'TOPICS'
  | 'ALL TOPICS'
  | 'FUNCTIONS'
  | 'TYPES'
  | 'PROPERTIES'
  | 'VARIABLES'
  | 'CONNECTORS'
  | 'SOURCE CONNECTORS'
  | 'SINK CONNECTORS'
  | 'CONNECTOR PLUGINS'

export type Statement =
  | { readonly kind: 'query'; readonly query: Query }
  | CreateSource
  | CreateAsSelect
  | InsertValues
  | {
      readonly kind: 'insert-into'
      readonly name: string
      readonly properties: Properties
      readonly query: Query
    }
  | {
      readonly kind: 'alter-source'
      readonly sourceKind: SourceKind
      readonly name: string
      readonly columns: readonly ColumnDefinition[]
    }
  | {
      readonly kind: 'drop-source'
      readonly sourceKind: SourceKind
      readonly name: string
      readonly ifExists: boolean
      readonly deletesTopic: boolean
    }
  | {
      readonly kind: 'create-type'
      readonly name: string
      readonly type: SqlType
      readonly ifNotExists: boolean
    }
  | { readonly kind: 'drop-type'; readonly name: string; readonly ifExists: boolean }
  /** A null id means ALL. */
  | {
      readonly kind: 'control-query'
      readonly action: 'TERMINATE' | 'PAUSE' | 'RESUME'
      readonly id: string | null
    }
  /** A null failure means the only one at which the query has halted. */
  | { readonly kind: 'skip'; readonly id: string; readonly failure: string | null }
  | { readonly kind: 'show'; readonly listing: Listing; readonly isExtended: boolean }
  | { readonly kind: 'describe-source'; readonly name: string; readonly isExtended: boolean }
  | { readonly kind: 'describe-sources'; readonly sourceKind: SourceKind; readonly isExtended: boolean }
  | { readonly kind: 'describe-function'; readonly name: string }
  | { readonly kind: 'describe-connector'; readonly name: string }
  /** A string is the id of a query. */
  | { readonly kind: 'explain'; readonly target: string | Statement }
  | {
      readonly kind: 'print'
      readonly topic: string
      readonly fromBeginning: boolean
      readonly interval: number
      readonly limit: number | null
    }
  /** A null value is UNSET or UNDEFINE. */
  | {
      readonly kind: 'set'
      readonly scope: 'property' | 'variable'
      readonly name: string
      readonly value: string | null
    }
  | { readonly kind: 'alter-system'; readonly name: string; readonly value: string }
  | {
      readonly kind: 'create-connector'
      readonly name: string
      readonly type: 'SOURCE' | 'SINK'
      readonly ifNotExists: boolean
      readonly properties: Properties
    }
  | { readonly kind: 'drop-connector'; readonly name: string; readonly ifExists: boolean }
  | {
      readonly kind: 'assert-topic'
      readonly topic: string
      readonly exists: boolean
      readonly properties: Properties
      readonly timeoutMs: number | null
    }
  | {
      readonly kind: 'assert-schema'
      readonly subject: string | null
      readonly id: number | null
      readonly exists: boolean
      readonly timeoutMs: number | null
    }
  /** The last two are for `sluice sql test`. */
  | { readonly kind: 'assert-values'; readonly row: InsertValues; readonly isTombstone: boolean }
  | { readonly kind: 'assert-source'; readonly expected: CreateSource }

export type StatementOf<Kind extends Statement['kind']> = Extract<Statement, { kind: Kind }>
