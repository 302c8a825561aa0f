/** Reads what a server has: its streams and tables with their columns, its queries and its functions. */
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import type { Overview, RunningQuery, SourceDescription } from './responses.ts'
import { typeText } from './sections.ts'
import { ServerError, type SqlClient } from './sql-client.ts'

const TIMEOUT_MS = 10_000

export async function readOverview(client: SqlClient): Promise<Overview> {
  const ksql = 'DESCRIBE STREAMS; DESCRIBE TABLES; SHOW QUERIES; SHOW FUNCTIONS;'
  const entities: unknown[] = await client.statement({ ksql }, timeoutSignal(client.clock, TIMEOUT_MS))
  if (entities.length !== 4) throw new ServerError(0, `${client.origin} is not a SQL server`)
  type Sources = { sourceDescriptions: SourceDescription[] }
  const [streams, tables, { queries }, { functions }] = entities as [
    Sources,
    Sources,
    { queries: RunningQuery[] },
    { functions: { name: string }[] },
  ]
  const sources = [...streams.sourceDescriptions, ...tables.sourceDescriptions].map(
    ({ name, type, topic, keyFormat, valueFormat, windowType, fields }) => ({
      name,
      type,
      topic,
      keyFormat,
      valueFormat,
      isWindowed: windowType !== null,
      columns: fields.map((field) => ({ name: field.name, type: typeText(field.schema) })),
    }),
  )
  return { sources, queries, functions: functions.map(({ name }) => name) }
}
