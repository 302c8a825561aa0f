/** Divides a file into tests, by the directives of ksqlDB's SQL-based tests. */
import { toError } from '../../../common/errors.ts'
import { SqlError } from '../errors.ts'
import { tokenize } from '../syntax/lexer.ts'
import { errorAt, type ScriptStatement, statementsOf } from '../syntax/script.ts'

export interface SqlTest {
  readonly name: string
  readonly line: number
  readonly statements: ScriptStatement[]
  /** In ksqlDB's tests, the name of a Java class. */
  expectedError?: string
  expectedMessage?: string
}

export interface TestFile {
  /** The statements before the first test. They run before each. */
  readonly setup: readonly ScriptStatement[]
  readonly tests: readonly SqlTest[]
}

interface Directive {
  readonly directive: string
  readonly value: string
  readonly line: number
}

/** Only the text between tokens is searched, so that a string or a block comment holds no directive. */
function directivesOf(sql: string): Directive[] {
  const directives: Directive[] = []
  let gapStart = 0
  for (const { start, end } of tokenize(sql)) {
    for (const comment of sql.slice(gapStart, start).matchAll(/\/\*[\s\S]*?\*\/|--.*/g)) {
      const [, name, value = ''] = /^--\s*@([\w.]+)\s*:?(.*)/.exec(comment[0]) ?? []
      if (name === undefined) continue
      const line = sql.slice(0, gapStart + comment.index).split('\n').length
      directives.push({ directive: name.toLowerCase(), value: value.trim(), line })
    }
    gapStart = end
  }
  return directives
}

function applyDirective({ directive, value, line }: Directive, tests: SqlTest[]): void {
  const test = tests.at(-1)
  if (!['test', 'expected.error', 'expected.message'].includes(directive))
    throw new SqlError(
      `Unknown directive @${directive}. There are @test, @expected.error and @expected.message.`,
    )
  if (value === '' && directive !== 'expected.error')
    throw new SqlError(`Expected text after --@${directive}:`)
  if (directive === 'test') tests.push({ name: value, line, statements: [] })
  else if (test === undefined) throw new SqlError(`--@${directive} must follow a --@test`)
  else if (directive === 'expected.error') test.expectedError = value
  else test.expectedMessage = value
}

export function parseTestFile(sql: string, file: string): TestFile {
  const statements = statementsOf(sql, file)
  const tests: SqlTest[] = []
  for (const directive of directivesOf(sql))
    try {
      applyDirective(directive, tests)
    } catch (error) {
      throw errorAt({ file, line: directive.line, column: 1 }, toError(error))
    }
  if (tests.length === 0) throw new SqlError(`${file} has no test. Start each with a line "--@test: name".`)

  const setup: ScriptStatement[] = []
  for (const statement of statements)
    (tests.findLast(({ line }) => line < statement.line)?.statements ?? setup).push(statement)
  return { setup, tests }
}
