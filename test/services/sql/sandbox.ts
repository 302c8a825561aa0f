/** Runs SQL in the sandbox, and prints a source's records for comparison. */
import { boundsOfKey, rowOfKey } from '../../../src/services/sql/execution/keys.ts'
import { readableTopic } from '../../../src/services/sql/execution/topics.ts'
import { splitStatements } from '../../../src/services/sql/syntax/lexer.ts'
import { Sandbox } from '../../../src/services/sql/testing/sandbox.ts'
import { printValue } from '../../../src/services/sql/types/text.ts'

export const on = (topic: string, more = "VALUE_FORMAT='JSON'") => `WITH (KAFKA_TOPIC='${topic}', ${more})`

/** Asks for ksqlDB's skipping and nulls. */
export const LENIENT = "SET 'ksql.fail.on.error' = 'false';"

export async function run(sql: string, sandbox = new Sandbox()): Promise<Sandbox> {
  for (const { text } of splitStatements(sql)) await sandbox.execute(text)
  return sandbox
}

/** Each is the key, a window such as `@0-10`, a colon and the values, or `deleted`. */
export function rowsOf(sandbox: Sandbox, name: string): Promise<string[]> {
  const source = sandbox.catalog.sources.get(name)
  const format = readableTopic(source, sandbox.schemas)
  const typesOf = (role: string) =>
    source.columns.filter((column) => column.role === role).map(({ type }) => type)
  const print = (row, role: string) =>
    typesOf(role)
      .map((type, index) => printValue(row[index], type))
      .join(' ')
  const rows = sandbox.recordsOf(source.topic).map(async (record) => {
    const [key, value] = [
      record.key && (await format.key.deserialize(record.key, {})),
      record.value && (await format.value.deserialize(record.value, {})),
    ]
    const window = source.window === null ? '' : `@${boundsOfKey(key).join('-')}`
    return `${print(rowOfKey(key, { keyTypes: typesOf('key'), window: source.window }), 'key')}${window}: ${value === null ? 'deleted' : print(value, 'value')}`
  })
  return Promise.all(rows)
}
