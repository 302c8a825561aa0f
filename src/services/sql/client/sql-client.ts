/** Calls a SQL server's REST API, for the shell and the console. */
import { StringDecoder } from 'node:string_decoder'
import { messageOf } from '../../../common/errors.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { ServerAddress, StreamingHttpClient } from '../../../runtime/http-client.ts'
import type { Json } from '../../../serde/json.ts'
import { tokenize } from '../syntax/lexer.ts'
import { readJson } from '../types/json-readers.ts'
import type { Entity, QueryWarning, ResultColumn, ResultHeader } from './responses.ts'

/** Of a response to a statement, and of one row. */
const TEXT_LENGTH_MAX = 64 * 1024 * 1024
const NUMERIC_TYPES = ['INTEGER', 'BIGINT', 'DOUBLE', 'DECIMAL']

/** Under it, a server has its API only if it enforces each caller's rights in Kafka. */
export const CALLER_PATH = '/as-caller'

export interface SqlRequest {
  readonly ksql: string
  readonly streamsProperties?: Readonly<Record<string, string>>
  readonly sessionVariables?: Readonly<Record<string, string>>
}

export interface JsonRow {
  readonly columns: readonly Json[]
  readonly tombstone?: boolean
}

export type QueryEvent =
  | { readonly kind: 'header'; readonly header: ResultHeader }
  | { readonly kind: 'rows'; readonly rows: readonly JsonRow[] }
  | { readonly kind: 'warning'; readonly warning: QueryWarning }

interface QueryItem {
  readonly header?: { readonly schema: string; readonly keyColumns?: readonly unknown[] }
  readonly row?: JsonRow
  readonly warning?: QueryWarning
  readonly errorMessage?: { readonly message: string }
}

export class ServerError extends Error {
  /** 0 if the server did not respond, or not as a SQL server. */
  readonly status: number

  constructor(status: number, message: string, options?: ErrorOptions) {
    super(message, options)
    this.status = status
  }
}

export class UnreachableServerError extends ServerError {}

/** The header lists the columns as SQL, where a nested type has commas of its own. */
function columnsOf(schema: string): ResultColumn[] {
  const tokens = tokenize(schema)
  const columns: ResultColumn[] = []
  let depth = 0
  let isName = true
  for (const [index, { kind, text }] of tokens.slice(0, -1).entries()) {
    if (isName) columns.push({ name: text, isNumeric: NUMERIC_TYPES.includes(tokens[index + 1]?.text ?? '') })
    if (kind === 'symbol')
      depth += Number(text === '<' || text === '(') - Number(text === '>' || text === ')')
    isName = kind === 'symbol' && text === ',' && depth === 0
  }
  return columns
}

/** An item of the response's array has a line of its own, with the array's punctuation around it. */
function itemOf(line: string): QueryItem {
  return readJson(line.slice(line.indexOf('{'), line.lastIndexOf('}') + 1)) as QueryItem
}

/** The line of an item ends only when the next item is sent, which a quiet push query never does. */
function isWholeItem(line: string): boolean {
  try {
    return /\}\]?$/.test(line.slice(-2)) && itemOf(line) !== null
  } catch {
    return false
  }
}

export class SqlClient {
  readonly origin: string
  readonly clock: Clock
  readonly #http: StreamingHttpClient
  readonly #address: ServerAddress

  constructor(address: ServerAddress, { clock, http }: { clock: Clock; http: StreamingHttpClient }) {
    this.clock = clock
    this.#http = http
    this.#address = address
    this.origin = new URL(address.url).origin
  }

  async statement(body: SqlRequest, signal: AbortSignal): Promise<Entity[]> {
    const entities = await this.#json(await this.#send('/ksql', body, signal))
    if (!Array.isArray(entities)) throw new ServerError(0, `${this.origin} is not a SQL server`)
    return entities
  }

  async fetchClusterId(signal: AbortSignal): Promise<string | undefined> {
    const info = await this.#json(await this.#send('/info', null, signal))
    return (info as { KsqlServerInfo?: { kafkaClusterId?: string } } | null)?.KsqlServerInfo?.kafkaClusterId
  }

  /** It uses `/query`, because `/query-stream` sends no tombstones. Aborting `signal` ends the query on the server. */
  async *select(body: SqlRequest, isPush: boolean, signal: AbortSignal): AsyncGenerator<QueryEvent> {
    for await (const lines of this.#lines(
      await this.#send('/query?warnings=true', body, signal),
      isWholeItem,
    )) {
      const items = lines.filter((line) => line.includes('{')).map(itemOf)
      const header = items[0]?.header
      if (header !== undefined) {
        const keyColumns = header.keyColumns?.map((index) => Number((index as { text: string }).text)) ?? null
        yield { kind: 'header', header: { columns: columnsOf(header.schema), keyColumns, isPush } }
      }
      const rows = items.flatMap(({ row }) => row ?? [])
      if (rows.length > 0) yield { kind: 'rows', rows }
      for (const { kind, message } of items.flatMap(({ warning }) => warning ?? []))
        yield { kind: 'warning', warning: { kind, message } }
      const failure = items.at(-1)?.errorMessage
      if (failure !== undefined) throw new ServerError(500, failure.message)
    }
  }

  async *print(body: SqlRequest, signal: AbortSignal): AsyncGenerator<QueryEvent> {
    const response = await this.#send('/query', body, signal)
    const columns = [{ name: 'RECORD', isNumeric: false }]
    yield { kind: 'header', header: { columns, keyColumns: null, isPush: true } }
    for await (const lines of this.#lines(response, () => false)) {
      const failure = lines.find((line) => line.startsWith('{'))
      const rows = lines
        .filter((line) => line !== '' && line !== failure)
        .map((line) => ({ columns: [line] }))
      if (rows.length > 0) yield { kind: 'rows', rows }
      if (failure !== undefined) throw new ServerError(500, JSON.parse(failure).message)
    }
  }

  async *#lines(
    response: AsyncIterable<Buffer>,
    isWhole: (line: string) => boolean,
  ): AsyncGenerator<string[]> {
    const decoder = new StringDecoder()
    let rest = ''
    try {
      for await (const chunk of response) {
        const lines = decoder.write(chunk).split('\n')
        lines[0] = rest + lines[0]
        rest = isWhole(lines.at(-1) as string) ? '' : (lines.pop() as string)
        if (rest.length > TEXT_LENGTH_MAX)
          throw new Error(`a line has more than ${TEXT_LENGTH_MAX} characters`)
        yield lines
      }
    } catch (error) {
      throw new ServerError(0, `The response of ${this.origin} is incomplete: ${messageOf(error)}`)
    }
    yield [rest]
  }

  /** Null if the body is not JSON. */
  async #json(response: AsyncIterable<Buffer>): Promise<unknown> {
    let text = ''
    for await (const lines of this.#lines(response, () => false)) {
      text += lines.join('')
      if (text.length > TEXT_LENGTH_MAX)
        throw new ServerError(0, `The response of ${this.origin} is too large`)
    }
    try {
      return JSON.parse(text)
    } catch {
      return null
    }
  }

  async #send(path: string, json: SqlRequest | null, signal: AbortSignal): Promise<AsyncIterable<Buffer>> {
    const { url: base, authorization, tls } = this.#address
    const headers = {
      'content-type': 'application/json',
      accept: 'application/json',
      ...(authorization && { authorization }),
    }
    const url = base.replace(/\/$/, '') + path

    const { status, body } = await this.#http
      .open({
        url,
        method: json ? 'POST' : 'GET',
        headers,
        ...(json && { body: JSON.stringify(json) }),
        tls,
        signal,
      })
      .catch((error: unknown) => {
        const reason =
          (signal.reason as Error | undefined)?.name === 'TimeoutError'
            ? 'it did not respond in time'
            : messageOf(error)
        throw new UnreachableServerError(0, `Cannot reach the SQL server at ${this.origin}: ${reason}`, {
          cause: error,
        })
      })
    if (status === 200) return body

    const { message } = ((await this.#json(body)) ?? {}) as { message?: unknown }
    throw new ServerError(status, String(message ?? `${this.origin} responded with status ${status}`))
  }
}
