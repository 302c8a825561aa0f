/** Turns records into requests. */

import { createHash } from 'node:crypto'
import { readTraceContext, type TraceContext } from '../../../common/trace-context.ts'
import { DataError, type SinkRecord, toText } from '../../api/index.ts'
import { printExactJson } from '../../converters/exact-json.ts'
import { type HttpConfig, parseHeaders } from './config.ts'
import { fillHeader, fillUrl } from './templates.ts'

/** A batch takes no more records at this size. */
const BATCH_BYTES_MAX = 1024 * 1024

export interface Request {
  readonly method: HttpConfig['request.method']
  readonly url: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: Buffer | undefined
}

/** Consecutive records of one partition, and the request that delivers them. */
export interface Batch {
  readonly records: readonly SinkRecord[]
  readonly request: Request
}

function canShare(a: Request, b: Request): boolean {
  if (a.body === undefined || b.body === undefined) return false
  return a.url === b.url && JSON.stringify(a.headers) === JSON.stringify(b.headers)
}

/** A request has one parent, so a batch of records with different contexts carries none. */
function sharedTraceContextOf(records: readonly SinkRecord[]): TraceContext | null {
  const [first = null, ...others] = records.map(({ headers }) =>
    readTraceContext((name) => headers.findLast(({ key }) => key === name)?.value),
  )
  return others.every((other) => other?.traceparent === first?.traceparent) ? first : null
}

export class RequestBuilder {
  readonly #config: HttpConfig
  readonly #connectorName: string
  readonly #headers: readonly [string, string][]

  constructor(config: HttpConfig, connectorName: string) {
    const separator = config['header.separator']
    const contentType =
      config['request.body.format'] === 'json' ? 'application/json' : 'text/plain; charset=utf-8'
    this.#config = config
    this.#connectorName = connectorName
    this.#headers = [
      ['content-type', contentType],
      ...parseHeaders(config.headers, separator),
      ...parseHeaders(config['sensitive.headers'], separator),
    ]
  }

  /** Takes the first record, and those after it that fit the same request. Throws if the first is bad. */
  batchOf(first: SinkRecord, followers: readonly SinkRecord[]): Batch {
    const request = this.#requestOf(first)
    const records = [first]
    const bodies = request.body === undefined ? [] : [request.body]
    let bytes = request.body?.length ?? 0

    for (const record of followers) {
      const next = this.#tryRequestOf(record)
      if (next?.body === undefined || !canShare(request, next) || bytes >= BATCH_BYTES_MAX) break
      records.push(record)
      bodies.push(next.body)
      bytes += next.body.length
    }

    const name = this.#config['idempotency.header'].toLowerCase()
    const headers = {
      ...sharedTraceContextOf(records),
      ...(name !== '' && { [name]: this.#idempotencyKeyOf(records) }),
      ...request.headers,
    }
    return { records, request: { ...request, headers, body: request.body && this.#join(bodies) } }
  }

  #tryRequestOf(record: SinkRecord): Request | null {
    try {
      return this.#requestOf(record)
    } catch {
      // It is reported when it starts the next batch.
      return null
    }
  }

  #requestOf(record: SinkRecord): Request {
    const config = this.#config
    const isTombstone = record.value === null
    if (isTombstone && config['behavior.on.null.values'] !== 'delete')
      throw new DataError('The record is a tombstone; set behavior.on.null.values to delete or ignore')

    return {
      method: isTombstone ? 'DELETE' : config['request.method'],
      url: fillUrl(config['http.api.url'], record),
      headers: Object.fromEntries(
        this.#headers.map(([name, template]) => [name, fillHeader(template, record)]),
      ),
      body: isTombstone ? undefined : this.#bodyOf(record),
    }
  }

  #bodyOf({ value, valueSchema }: SinkRecord): Buffer {
    if (this.#config['request.body.format'] === 'json') return Buffer.from(printExactJson(value))
    if (Buffer.isBuffer(value)) return value
    const text = toText(valueSchema, value)
    if (!text.isWellFormed())
      throw new DataError('The value has half of a surrogate pair, which UTF-8 cannot hold')
    return Buffer.from(text)
  }

  #join(bodies: readonly Buffer[]): Buffer {
    const config = this.#config
    const isArray = config['request.body.format'] === 'json' && config['batch.json.as.array']
    const prefix = Buffer.from(isArray ? '[' : config['batch.prefix'])
    const separator = Buffer.from(isArray ? ',' : config['batch.separator'])
    const suffix = Buffer.from(isArray ? ']' : config['batch.suffix'])
    return Buffer.concat([
      ...bodies.flatMap((body, index) => [index === 0 ? prefix : separator, body]),
      suffix,
    ])
  }

  /** The topic's id keeps a recreated topic's records from being taken for repetitions. */
  #idempotencyKeyOf(records: readonly SinkRecord[]): string {
    const positions = records.map(({ topicId, original }) => [
      original.topic,
      topicId,
      original.partition,
      original.offset,
    ])
    return createHash('sha256')
      .update(JSON.stringify([this.#connectorName, positions]))
      .digest('hex')
      .slice(0, 32)
  }
}
