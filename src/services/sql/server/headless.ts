/** Runs the statements of `ksql.queries.file`. Each takes effect once, whichever server starts first and however often. */
import { readFile } from 'node:fs/promises'
import { isUserError, SqlError } from '../errors.ts'
import { isCommand } from '../planner/commands.ts'
import { Session } from '../session.ts'
import { positionOf, splitStatements } from '../syntax/lexer.ts'
import { decodeSqlFile } from '../syntax/sql-file.ts'
import type { Engine } from './engine.ts'

export async function runQueriesFile(path: string, engine: Engine): Promise<void> {
  const session = new Session(engine.config.defaults)
  let place = path
  try {
    const sql = decodeSqlFile(await readFile(path))
    const statements = splitStatements(sql)
    if (statements.length === 0) throw new SqlError('it has no statements')
    for (const { text: written, start } of statements) {
      place = `${path}, in the statement at ${positionOf(sql, start)}`
      const { statement, text } = session.parse(written, engine.catalog)
      if (statement.kind === 'set') session.set(statement)
      else if (!isCommand(statement))
        throw new SqlError(
          'a headless server runs only statements that create, alter or drop, INSERT INTO with a query, SET and DEFINE',
        )
      else if (!engine.commands.statements.has(text))
        await engine.execute(statement, text, session.config, { isOnce: true })
    }
  } catch (error) {
    throw isUserError(error) ? new Error(`${place}: ${error.message}`) : error
  }
}
