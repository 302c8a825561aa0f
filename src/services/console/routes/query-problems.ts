/** The problems, warnings and errors of a query can quote records, so not every user of the console may see them. */
import { type QueryDescription, readOverview, type SqlClient } from '../../sql/console-entry.ts'
import type { SqlOverview } from '../api/sql.ts'

export const WITHHELD =
  'The details can quote records. To see them, you need ALTER on the cluster, and the console must have no masks.'

export async function fetchOverview(client: SqlClient, maySeeRecords: boolean): Promise<SqlOverview> {
  const overview = await readOverview(client)
  if (maySeeRecords) return overview
  const queries = overview.queries.map(({ problem, lastWarning, ...query }) => ({
    ...query,
    ...(problem && { problem: `It has a problem. ${WITHHELD}` }),
    ...(lastWarning && { lastWarning: { ...lastWarning, message: `It has a warning. ${WITHHELD}` } }),
  }))
  return { ...overview, queries }
}

export function withoutRecords(query: QueryDescription): QueryDescription {
  return { ...query, queryErrors: [], processingLog: [], problems: [], warnings: [] }
}
