/** The statements of a file with their lines, and RUN SCRIPT. */

import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, isAbsolute, join } from 'node:path'
import { toError } from '../../../common/errors.ts'
import { SqlError } from '../errors.ts'
import { splitStatements, substituteVariables, tokenize } from './lexer.ts'
import { decodeSqlFile } from './sql-file.ts'

/** Also ends a script that runs itself. */
const SCRIPT_NESTING_MAX = 10
const FILE_PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT: 'no such file',
  EISDIR: 'it is a directory',
  EACCES: 'permission denied',
}

export interface Place {
  /** Null for text that was typed. */
  readonly file: string | null
  readonly line: number
  readonly column: number
}

export interface ScriptStatement extends Place {
  readonly text: string
}

/** Its message starts with the place of its cause. */
export class ScriptError extends SqlError {}

/** Its message has the line and the column. */
export class ScriptSyntaxError extends ScriptError {}

/**
 * A syntax error counts lines from the start of its statement. The result counts them from the start of the script.
 * ksqlDB's API has no field for the position, so the start of the server's message is part of the protocol.
 */
export function errorAt({ file, line, column }: Place, error: Error): ScriptError {
  if (error instanceof ScriptError) return error
  const [found, lines = '1', columns] = /^Syntax error at line (\d+):(\d+)/.exec(error.message) ?? []
  if (found === undefined)
    return new ScriptError(file === null ? error.message : `${file}:${line}: ${error.message}`, {
      cause: error,
    })
  const position = `${line + Number(lines) - 1}:${Number(columns) + (lines === '1' ? column - 1 : 0)}`
  const place = file === null ? `Syntax error at line ${position}` : `${file}:${position}: Syntax error`
  return new ScriptSyntaxError(place + error.message.slice(found.length), { cause: error })
}

/** `sql` has line feeds only. */
export function statementsOf(sql: string, file: string | null): ScriptStatement[] {
  let line = 1
  let countedTo = 0
  try {
    return splitStatements(sql).map(({ text, start }) => {
      line += sql.slice(countedTo, start).split('\n').length - 1
      countedTo = start
      return { text, file, line, column: start - sql.lastIndexOf('\n', start) }
    })
  } catch (error) {
    throw errorAt({ file, line: 1, column: 1 }, toError(error))
  }
}

/** In text that was typed, the last statement needs no semicolon. */
export function typedStatements(sql: string): ScriptStatement[] {
  return statementsOf(sql.replace(/\r\n?/g, '\n'), null).map((statement) =>
    statement.text.endsWith(';') ? statement : { ...statement, text: `${statement.text};` },
  )
}

export async function readSql(name: string, read = (): Promise<Buffer> => readFile(name)): Promise<string> {
  try {
    return decodeSqlFile(await read())
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException
    throw new SqlError(`Cannot read ${name}: ${FILE_PROBLEMS[code] ?? message}`)
  }
}

/** Empty if the statement starts with anything else, such as a variable. */
export function keywordOf(text: string): string {
  return /^[A-Za-z]+(?![\w@$])/.exec(text)?.[0].toUpperCase() ?? ''
}

function scriptPathOf({ text, file }: ScriptStatement, variables: ReadonlyMap<string, string>): string {
  const [, script, path, end] = tokenize(substituteVariables(text, variables))
  if (script?.text !== 'SCRIPT' || path?.kind !== 'string' || end?.text !== ';')
    throw new SqlError("Expected RUN SCRIPT 'path';")
  const beside = file === null || isAbsolute(path.text) ? path.text : join(dirname(file), path.text)
  // Scripts for ksqlDB name files from the working directory.
  return existsSync(beside) || !existsSync(path.text) ? beside : path.text
}

/** Executes the statements in order, and those of the scripts that they run. It stops at the first error. */
export async function runStatements(
  statements: readonly ScriptStatement[],
  variables: ReadonlyMap<string, string>,
  execute: (statement: ScriptStatement) => Promise<void>,
  depth = 0,
): Promise<void> {
  for (const statement of statements)
    try {
      if (keywordOf(statement.text) !== 'RUN') await execute(statement)
      else if (depth === SCRIPT_NESTING_MAX)
        throw new SqlError(`RUN SCRIPT is nested more than ${SCRIPT_NESTING_MAX} levels deep`)
      else {
        const path = scriptPathOf(statement, variables)
        await runStatements(statementsOf(await readSql(path), path), variables, execute, depth + 1)
      }
    } catch (error) {
      throw errorAt(statement, toError(error))
    }
}
