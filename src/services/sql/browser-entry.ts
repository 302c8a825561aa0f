/** What the console's pages use of SQL. None of it may need Node.js. */
export { complete, KEYWORDS, NO_VOCABULARY, type Vocabulary } from './client/completion.ts'
export { cellText, LiveRows } from './client/live-rows.ts'
export type { ResultColumn, ResultHeader, Section } from './client/responses.ts'
