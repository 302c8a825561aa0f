/** Sends statements one by one. The server keeps no sessions, so each request carries the properties and variables. */
import { printJson } from '../../../serde/json.ts'
import { propertyName } from '../session.ts'
import { substituteVariables, tokenize } from '../syntax/lexer.ts'
import { keywordOf } from '../syntax/script.ts'
import { parseStatement } from '../syntax/statement-parser.ts'
import type { Entity, TextRow } from './responses.ts'
import type { JsonRow, QueryEvent, SqlClient } from './sql-client.ts'

export type StatementEvent = QueryEvent | { readonly kind: 'entity'; readonly entity: Entity }

export const SESSION_KEYWORDS: readonly string[] = ['SET', 'UNSET', 'DEFINE', 'UNDEFINE']

export function textRow({ columns, tombstone = false }: JsonRow): TextRow {
  const cells = columns.map((value) =>
    value === null || typeof value === 'string' ? value : printJson(value),
  )
  return { cells, isTombstone: tombstone }
}

export class ClientSession {
  readonly properties = new Map<string, string>()
  /** By their names in upper case. */
  readonly variables = new Map<string, string>()
  readonly #client: SqlClient

  constructor(client: SqlClient) {
    this.#client = client
  }

  async *execute(ksql: string, signal: AbortSignal): AsyncGenerator<StatementEvent> {
    const request = {
      ksql,
      streamsProperties: Object.fromEntries(this.properties),
      sessionVariables: Object.fromEntries(this.variables),
    }
    const keyword = keywordOf(ksql)
    if (keyword === 'PRINT') yield* this.#client.print(request, signal)
    else if (keyword === 'SELECT') {
      const isPush = tokenize(ksql).some(({ kind, text }) => kind === 'word' && text === 'EMIT')
      yield* this.#client.select(request, isPush, signal)
    } else {
      // The server sees a SET first, so that an invalid one does not fail every later statement.
      const entities = await this.#client.statement(request, signal)
      if (SESSION_KEYWORDS.includes(keyword)) this.#keep(ksql)
      for (const entity of entities) yield { kind: 'entity', entity }
    }
  }

  #keep(written: string): void {
    const substitutes = this.properties.get('ksql.variable.substitution.enable')?.toLowerCase() !== 'false'
    const statement = parseStatement(substitutes ? substituteVariables(written, this.variables) : written)
    if (statement.kind !== 'set') return
    const { scope, name, value } = statement
    const entries = scope === 'variable' ? this.variables : this.properties
    const key = scope === 'variable' ? name.toUpperCase() : propertyName(name)
    if (value === null) entries.delete(key)
    else entries.set(key, value)
  }
}
