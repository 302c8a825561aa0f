/** The parts of the server's responses that the shell and the console show. The console's pages import this too. */

export interface ResultColumn {
  readonly name: string
  readonly isNumeric: boolean
}

export interface ResultHeader {
  readonly columns: readonly ResultColumn[]
  /** Set if the rows are the changes of a table, and these columns identify a row. */
  readonly keyColumns: readonly number[] | null
  readonly isPush: boolean
}

/** Why a result may be incomplete. It replaces an earlier one of its kind. */
export interface QueryWarning {
  readonly kind: string
  readonly message: string
}

/** Values are text, so that no number is rounded. */
export interface TextRow {
  readonly cells: readonly (string | null)[]
  readonly isTombstone: boolean
}

/** A piece of a statement's response. Text is a list of lines. */
export type Section =
  | { readonly title?: string | undefined; readonly lines: readonly string[] }
  | {
      readonly title?: string | undefined
      readonly columns: readonly string[]
      readonly rows: readonly (readonly string[])[]
    }

export interface Entity {
  readonly '@type': string
}

export interface SchemaInfo {
  readonly type: string
  readonly fields?: readonly FieldInfo[] | null
  readonly memberSchema?: SchemaInfo | null
  readonly keySchema?: SchemaInfo
  readonly parameters?: { readonly precision?: number; readonly scale?: number }
}

export interface FieldInfo {
  readonly name: string
  readonly schema: SchemaInfo
  readonly type?: 'KEY' | 'HEADER'
}

export interface SourceInfo {
  readonly name: string
  readonly type: 'STREAM' | 'TABLE'
  readonly topic: string
  readonly keyFormat: string
  readonly valueFormat: string
  readonly isWindowed?: boolean
}

export interface RunningQuery {
  readonly id: string
  readonly queryType: string
  readonly state: string
  readonly problem?: string | undefined
  readonly consumerGroupId?: string
  readonly droppedCount?: number
  readonly lastWarning?: { readonly timestamp: number; readonly kind: string; readonly message: string }
  readonly queryString: string
  readonly sources?: readonly string[]
  readonly sinks: readonly string[]
}

export interface SourceDescription extends SourceInfo {
  readonly fields: readonly FieldInfo[]
  readonly windowType: string | null
  readonly timestamp: string
  readonly statement: string
  readonly extended: boolean
  readonly partitions: number
  readonly replication: number
  readonly statistics: string
  readonly errorStats: string
  readonly readQueries: readonly RunningQuery[]
  readonly writeQueries: readonly RunningQuery[]
  readonly queryOffsetSummaries: readonly {
    readonly topicSummaries: readonly {
      readonly kafkaTopic: string
      readonly offsets: readonly { partition: number; logEndOffset: number; consumerOffset: number | null }[]
    }[]
  }[]
}

export interface QueryDescription {
  readonly id: string
  readonly state?: string
  readonly statementText: string
  readonly fields: readonly FieldInfo[]
  readonly sources: readonly string[]
  readonly sinks: readonly string[]
  readonly executionPlan: string
  readonly topology: string
  readonly ksqlHostQueryStatus: Readonly<Record<string, string>>
  readonly overriddenProperties: Readonly<Record<string, string>>
  readonly queryErrors: readonly { readonly timestamp: number; readonly errorMessage: string }[]
  readonly problems?: readonly {
    readonly kind: string
    readonly message: string
    readonly server?: string
    readonly skip?: { readonly id: string; readonly of: 'record' | 'value' }
  }[]
  readonly warnings?: readonly { readonly timestamp: number; readonly message: string }[]
  readonly processingLog?: readonly { readonly timestamp: number; readonly message: string }[]
  readonly tasks?: readonly {
    id: string
    role: string
    lag: number | null
    streamTimeMs: number | null
    watermarkMs?: number | null
  }[]
}

export interface Overview {
  readonly sources: readonly (SourceInfo & { readonly columns: readonly { name: string; type: string }[] })[]
  readonly queries: readonly RunningQuery[]
  readonly functions: readonly string[]
}
