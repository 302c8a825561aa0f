/** Calls a SQL server. */
import { httpClient } from '../support.ts'

export const EARLIEST = { 'auto.offset.reset': 'earliest' }
/** Asks for ksqlDB's skipping and nulls. */
export const SKIPPING = { 'ksql.fail.on.error': 'false' }

/** `call` is a function from `httpClient`. */
export function statementsOver(call) {
  return {
    call,
    /** Resolves to the response's entities, and rejects with the server's message. */
    async execute(ksql: string, streamsProperties = {}) {
      const { status, body } = await call('POST /ksql', { ksql, streamsProperties })
      if (status !== 200) throw new Error(`${status}: ${body.message}`)
      return body
    },
    /** The rows of a query that ends. A tombstone has `deleted` as its last item. */
    async rows(ksql: string, streamsProperties = {}) {
      const { status, body } = await call('POST /query', { ksql, streamsProperties })
      const failure = status === 200 ? body.at(-1).errorMessage : body
      if (failure) throw new Error(`${status}: ${failure.message}`)
      return body.flatMap(({ row }) => (row ? [[...row.columns, ...(row.tombstone ? ['deleted'] : [])]] : []))
    },
  }
}

export const sqlClient = (url: string, headers = {}) => statementsOver(httpClient(url, headers))
