/** What the console's server uses of SQL. Its pages use `browser-entry.ts`. */
export { ClientSession, SESSION_KEYWORDS, type StatementEvent, textRow } from './client/client-session.ts'
export { readOverview } from './client/overview.ts'
export type { QueryDescription } from './client/responses.ts'
export { querySections, sectionsOf } from './client/sections.ts'
export { CALLER_PATH, ServerError, SqlClient, UnreachableServerError } from './client/sql-client.ts'
export {
  errorAt,
  keywordOf,
  type ScriptStatement,
  ScriptSyntaxError,
  typedStatements,
} from './syntax/script.ts'
