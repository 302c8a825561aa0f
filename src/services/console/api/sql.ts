/** What the console shows of a SQL server. */
import type { ResultHeader, Section, TextRow } from '../../sql/client/responses.ts'

export type { Overview as SqlOverview } from '../../sql/client/responses.ts'

/** The body of `POST /api/sql/run`. */
export interface SqlRunInput {
  readonly sql: string
  readonly from: 'earliest' | 'latest'
  readonly isConfirmed: boolean
}

/** A line of its response. Nothing has run if the only one is `confirm`. */
export type SqlRunEvent =
  | { readonly confirm: readonly string[] }
  | { readonly sections: readonly Section[] }
  | { readonly header: ResultHeader }
  | { readonly rows: readonly TextRow[] }
  | { readonly error: string }
  | { readonly executed: number }
