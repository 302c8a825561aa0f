/** A client for one bucket of S3 or a compatible store. The object store and the S3 sink share it. */

import { createHash, subtle } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { isMainThread } from 'node:worker_threads'
import { AwsV4Signer } from 'aws4fetch'
import { backoffMs } from '../../../common/backoff.ts'
import { bestEffort, messageOf } from '../../../common/errors.ts'
import type { Clock } from '../../clock.ts'
import type { HttpRequest, HttpResponse, StreamingHttpClient } from '../../http-client.ts'
import type { ByteRange, Checksum, Credentials } from '../../objects/object-store.ts'
import { S3Error } from '../../objects/s3-error.ts'
import { pause } from '../../scheduling/waiting.ts'
import type { CredentialSource } from './credentials.ts'

const RETRIES_MAX = 4
const BACKOFF = { initialMs: 200, maxMs: 2_000 }
const SILENCE_MS_MAX = 30_000
/** A request that keeps moving may take this long, and a millisecond more for each `BYTES_PER_MS_MIN` that it sends. */
const TIMEOUT_MS = 60_000
const BYTES_PER_MS_MIN = 32
const RESPONSE_BYTES_MAX = 4 * 1024 * 1024
const OBJECT_BYTES_MAX = 1024 * 1024 * 1024
/** Stores refuse a signature whose time is off by 5 to 15 minutes. */
const SKEW_MS_MAX = 240_000

const REFUSED_KEY_CODES = new Set([
  'ExpiredToken',
  'InvalidAccessKeyId',
  'InvalidToken',
  'SignatureDoesNotMatch',
])
const TRANSIENT_CODES = new Set([
  'BadDigest',
  'ConditionalRequestConflict',
  'ExpiredToken',
  'InternalError',
  'NoSuchUpload',
  'OperationAborted',
  'RequestTimeout',
  'SlowDown',
])

type Headers = Readonly<Record<string, string>>

export interface BucketOptions {
  readonly name: string
  readonly region: string
  /** The default is AWS. */
  readonly endpoint?: string | undefined
  /** Puts the name in the path. That is the default with an endpoint, and for a name with dots. */
  readonly usesPathStyle?: boolean | undefined
  readonly credentials: CredentialSource
  /** For `put`. The default is `auto`. */
  readonly checksum?: Checksum | undefined
  /** For every new object, such as its encryption or ACL. */
  readonly objectHeaders?: Headers
  /** Ends the retries. */
  readonly signal?: AbortSignal
}

interface Call<Result = string> {
  readonly method: HttpRequest['method']
  readonly key: string
  readonly query?: string
  readonly headers?: Headers
  readonly body?: Buffer
  /** Object Lock refuses data without one. The default is `md5`, whereas `sha256` reuses the hash of the signature. */
  readonly checksum?: Exclude<Checksum, 'auto'>
  /** The expected size of the object that the response carries. Its bytes are not searched for an error. */
  readonly objectBytes?: number
  readonly scratch?: Buffer | undefined
  /** Returns what only S3 would respond with, such as an ETag. A proxy's page with status 200 lacks it. */
  proof(response: HttpResponse<string>, bytes: Buffer): Result | undefined
}

export interface UploadOptions {
  /** An upload holds one part in memory at a time. */
  readonly partBytes: number
  readonly ifAbsent?: boolean
}

const elementOf = (xml: string, name: string): string | undefined =>
  new RegExp(`<${name}(?: [^>]{0,200})?>([^<]{0,2000})<`).exec(xml)?.[1]

const XML_ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

const unescapeXml = (text: string): string =>
  text.replace(/&(?:#(\d{1,7}|x[\da-fA-F]{1,6})|(\w{2,4}));/g, (entity, digits, name) => {
    if (digits === undefined) return XML_ENTITIES[name] ?? entity
    const code = Number(`0${digits}`)
    return code <= 0x10ffff ? String.fromCodePoint(code) : entity
  })

const etagOf = ({ headers, body }: HttpResponse<string>): string | undefined =>
  typeof headers.etag === 'string' && body.trim() === '' ? headers.etag : undefined

function bucketUrl({ name, region, endpoint, usesPathStyle }: BucketOptions): string {
  const url = new URL(
    endpoint ?? `https://s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`,
  )
  const path = url.pathname.replace(/\/$/, '')
  // AWS's certificate does not cover a name with dots.
  const usesPath = usesPathStyle ?? (endpoint !== undefined || name.includes('.'))
  return usesPath ? `${url.origin}${path}/${name}` : `${url.protocol}//${name}.${url.host}${path}`
}

/** All parts but the last have exactly `size` bytes, which some stores require. */
async function* partsOf(
  chunks: AsyncIterable<Uint8Array>,
  size: number,
): AsyncIterable<{ body: Buffer; isLast: boolean }> {
  let pending: Uint8Array[] = []
  let length = 0
  for await (const chunk of chunks) {
    pending.push(chunk)
    length += chunk.length
    if (length <= size) continue
    let rest = Buffer.concat(pending)
    for (; rest.length > size; rest = rest.subarray(size))
      yield { body: rest.subarray(0, size), isLast: false }
    pending = [rest]
    length = rest.length
  }
  yield { body: Buffer.concat(pending), isLast: true }
}

/** HTTP lets a server ignore a range, and respond with status 200 and the whole object. */
function rangeOf(
  { status, headers }: HttpResponse<string>,
  bytes: Buffer,
  { position, sizeBytes }: ByteRange,
): Buffer | undefined {
  const [, start = status === 206 ? position : 0] =
    /^bytes (\d+)-/.exec(String(headers['content-range'])) ?? []
  const skippedBytes = position - Number(start)
  const isValid = (status === 200 || status === 206) && skippedBytes >= 0
  return isValid ? bytes.subarray(skippedBytes, skippedBytes + sizeBytes) : undefined
}

/** A store or a proxy may quote the request in its error. */
function withoutSecrets(text: string, { secretAccessKey, sessionToken }: Credentials): string {
  const secrets = [secretAccessKey, sessionToken].flatMap((secret) =>
    secret ? [secret, encodeURIComponent(secret)] : [],
  )
  return secrets.reduce((rest, secret) => rest.replaceAll(secret, '[hidden]'), text)
}

function refusalOf(
  { status, headers, body }: HttpResponse<string>,
  failure: string,
  region: string,
  keys: Credentials,
): S3Error {
  const code = elementOf(body, 'Code')
  const isBusy = status === 408 || status === 429 || (status >= 500 && status !== 501)
  const actual = headers['x-amz-bucket-region'] ?? elementOf(body, 'Region') ?? region
  const isElsewhere = status <= 400 && actual !== region
  const reason = isElsewhere
    ? `The bucket is in the region ${actual}, and the configured region is ${region}`
    : elementOf(body, 'Message')
  const message = `${failure}: ${code ?? `HTTP ${status}`} ${withoutSecrets(reason ?? '', keys)}`.trim()
  return new S3Error(message, isBusy || TRANSIENT_CODES.has(code ?? '') ? 'transient' : 'setup', status, code)
}

async function digestsOf({ body, checksum }: Call<unknown>): Promise<Headers> {
  const bytes = (body ?? Buffer.alloc(0)) as Uint8Array<ArrayBuffer>
  // `subtle` hashes a copy off the event loop. A worker thread delays no client, and saves the copy.
  const sha256 = isMainThread
    ? Buffer.from(await subtle.digest('SHA-256', bytes))
    : createHash('sha256').update(bytes).digest()
  const signed = { 'x-amz-content-sha256': sha256.toString('hex') }

  if (body === undefined || checksum === 'none') return signed
  if (checksum === 'sha256') return { ...signed, 'x-amz-checksum-sha256': sha256.toString('base64') }
  return { ...signed, 'content-md5': createHash('md5').update(body).digest('base64') }
}

export class Bucket {
  readonly #clock: Clock
  readonly #http: StreamingHttpClient
  readonly #options: BucketOptions
  readonly #url: string
  readonly #signingKeys = new Map<string, ArrayBuffer>()
  #checksum: Checksum
  /** How far the store's clock is ahead. */
  #skewMs = 0

  constructor(clock: Clock, http: StreamingHttpClient, options: BucketOptions) {
    this.#clock = clock
    this.#http = http
    this.#options = options
    this.#url = bucketUrl(options)
    this.#checksum = options.checksum ?? 'auto'
  }

  /** Rejects at once if the bucket is missing or the keys are wrong. The right to list it is not required. */
  async check(): Promise<void> {
    const proof: Call['proof'] = ({ body }) => elementOf(body, 'ListBucketResult')
    await this.#send({ method: 'GET', key: '', query: 'list-type=2&max-keys=1', proof }).catch((error) => {
      if (!(error instanceof S3Error && error.code === 'AccessDenied')) throw error
    })
  }

  /** Null if the store does not say. AWS requires the rights to get objects and to list the bucket. */
  async exists(key: string): Promise<boolean | null> {
    try {
      await this.#sendWithRetries({ method: 'HEAD', key, proof: etagOf })
      return true
    } catch (error) {
      if (error instanceof S3Error && error.status === 404) return false
      // The response has no body, so an expired token looks like any other refusal.
      if (error instanceof S3Error && (error.status === 400 || error.status === 403)) return null
      throw error
    }
  }

  /**
   * The object appears whole or not at all. With `ifAbsent`, an existing one causes an error with status 412, even if an attempt
   * whose response was lost has stored it. Some stores ignore that condition.
   */
  async upload(
    key: string,
    chunks: AsyncIterable<Uint8Array>,
    { partBytes, ifAbsent }: UploadOptions,
  ): Promise<void> {
    const condition: Headers = ifAbsent ? { 'if-none-match': '*' } : {}
    const parts: string[] = []
    let upload: string | undefined

    try {
      for await (const { body, isLast } of partsOf(chunks, partBytes)) {
        if (isLast && upload === undefined) {
          const headers = { ...this.#options.objectHeaders, ...condition }
          await this.#sendWithRetries({ method: 'PUT', key, headers, body, proof: etagOf })
          return
        }
        upload ??= await this.#startUpload(key)
        const number = parts.length + 1
        const query = `${upload}&partNumber=${number}`
        const etag = await this.#sendWithRetries({ method: 'PUT', key, query, body, proof: etagOf })
        parts.push(`<Part><PartNumber>${number}</PartNumber><ETag>${etag}</ETag></Part>`)
      }

      await this.#sendWithRetries({
        method: 'POST',
        key,
        query: upload as string,
        headers: condition,
        body: Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`),
        proof: ({ body }) => elementOf(body, 'CompleteMultipartUploadResult'),
      })
    } catch (error) {
      // If the store is down, its lifecycle rule removes the parts.
      if (upload !== undefined)
        void bestEffort(this.#send({ method: 'DELETE', key, query: upload, proof: () => '' }))
      throw error
    }
  }

  /** Writes a small object in one request. */
  async put(key: string, body: Buffer): Promise<void> {
    const checksum = this.#checksum
    const call: Call = {
      method: 'PUT',
      key,
      headers: { ...this.#options.objectHeaders },
      body,
      proof: etagOf,
    }
    try {
      await this.#sendWithRetries({ ...call, checksum: checksum === 'auto' ? 'sha256' : checksum })
    } catch (error) {
      // Stores have no common code for an unknown header. Only a success without it shows that it was the cause.
      const isRefused =
        error instanceof S3Error && error.blame === 'setup' && (error.status === 400 || error.status === 501)
      if (checksum !== 'auto' || !isRefused) throw error
      await this.#sendWithRetries({ ...call, checksum: 'md5' })
      this.#checksum = 'md5'
    }
  }

  /** Null if the object does not exist. The result is shorter than `range` if the object ends before it. */
  async get(key: string, range?: ByteRange, scratch?: Buffer): Promise<Buffer | null> {
    const call: Call<Buffer> = {
      method: 'GET',
      key,
      ...(range && { headers: { range: `bytes=${range.position}-${range.position + range.sizeBytes - 1}` } }),
      objectBytes: range === undefined ? OBJECT_BYTES_MAX : Math.max(range.sizeBytes, RESPONSE_BYTES_MAX),
      scratch,
      proof(response, bytes) {
        if (etagOf(response) === undefined) return undefined
        if (range !== undefined) return rangeOf(response, bytes, range)
        return response.status === 200 ? bytes : undefined
      },
    }
    return await this.#sendWithRetries(call).catch((error: unknown) => {
      if (error instanceof S3Error && error.code === 'NoSuchKey') return null
      if (error instanceof S3Error && error.status === 416) return Buffer.alloc(0)
      throw error
    })
  }

  async list(prefix: string): Promise<string[]> {
    const keys: string[] = []
    let token: string | undefined
    do {
      const page = token === undefined ? '' : `&continuation-token=${encodeURIComponent(token)}`
      const xml = await this.#sendWithRetries({
        method: 'GET',
        key: '',
        query: `list-type=2&prefix=${encodeURIComponent(prefix)}${page}`,
        proof: ({ body }) => (body.includes('</ListBucketResult>') ? body : undefined),
      })
      for (const [, key = ''] of xml.matchAll(/<Key>([^<]*)</g)) keys.push(unescapeXml(key))

      const isTruncated = elementOf(xml, 'IsTruncated') === 'true'
      token = isTruncated ? unescapeXml(elementOf(xml, 'NextContinuationToken') ?? '') : undefined
      if (token === '') throw new S3Error(`${this.#url} does not support ListObjectsV2`, 'setup')
    } while (token !== undefined)
    return keys
  }

  async delete(key: string): Promise<void> {
    const proof: Call['proof'] = ({ body }) => (body.trim() === '' ? '' : undefined)
    await this.#sendWithRetries({ method: 'DELETE', key, proof }).catch((error: unknown) => {
      if (!(error instanceof S3Error && error.code === 'NoSuchKey')) throw error
    })
  }

  /** Returns the query that addresses the upload. */
  async #startUpload(key: string): Promise<string> {
    const id = await this.#sendWithRetries({
      method: 'POST',
      key,
      query: 'uploads',
      headers: { ...this.#options.objectHeaders },
      proof: ({ body }) => elementOf(body, 'UploadId') || undefined,
    })
    return `uploadId=${encodeURIComponent(id)}`
  }

  async #sendWithRetries<Result>(call: Call<Result>): Promise<Result> {
    const { signal } = this.#options
    for (let retries = 0; ; retries++) {
      try {
        return await this.#send(call)
      } catch (error) {
        // A lost upload can only be started again as a whole.
        const mayRecover = error instanceof S3Error && error.blame === 'transient' && error.status !== 404
        if (!mayRecover || retries === RETRIES_MAX) throw error
        await pause(this.#clock, backoffMs(BACKOFF, retries), signal)
        if (signal?.aborted) throw error
      }
    }
  }

  /** Repeats the request once if it was signed with the wrong time, or with keys that have been replaced. */
  async #send<Result>(call: Call<Result>): Promise<Result> {
    const keys = await this.#options.credentials()
    const skewMs = this.#skewMs
    try {
      return await this.#exchange(call, keys)
    } catch (error) {
      const wereRefused = error instanceof S3Error && REFUSED_KEY_CODES.has(error.code ?? '')
      const current = wereRefused ? await this.#options.credentials(true) : keys
      if (this.#skewMs === skewMs && isDeepStrictEqual(current, keys)) throw error
      return await this.#exchange(call, current)
    }
  }

  async #exchange<Result>(call: Call<Result>, keys: Credentials): Promise<Result> {
    const failure = `${call.method} ${this.#url}/${call.key} failed`
    const response = await this.#http.requestBytes(await this.#sign(call, keys)).catch((error: unknown) => {
      const reason = messageOf(error)
      throw new S3Error(`${failure}: ${reason}`, /certificate/i.test(reason) ? 'setup' : 'transient')
    })

    const { status, headers } = response
    const body =
      status < 300 && call.objectBytes !== undefined
        ? ''
        : response.body.toString('utf8', 0, RESPONSE_BYTES_MAX)
    // Completing an upload can fail after the status 200 was sent.
    if (status < 300 && !body.includes('<Error>')) {
      const proof = call.proof({ status, headers, body }, response.body)
      if (proof !== undefined) return proof
      throw new S3Error(
        `${failure}: the response is not from S3; check the URL and any proxy`,
        'setup',
        status,
      )
    }

    if (status === 400 || status === 403)
      this.#correctClock(elementOf(body, 'ServerTime') ?? String(headers.date))
    throw refusalOf({ status, headers, body }, failure, this.#options.region, keys)
  }

  #correctClock(serverTime: string): void {
    const skewMs = Date.parse(serverTime) - this.#clock.wallMs()
    if (Math.abs(skewMs - this.#skewMs) > SKEW_MS_MAX) this.#skewMs = skewMs
  }

  async #sign(call: Call<unknown>, keys: Credentials): Promise<HttpRequest> {
    const { method, key, query, body, objectBytes, scratch } = call
    // The error for an invalid header would quote it.
    if (/[^ -~]/.test(`${keys.accessKeyId}${keys.sessionToken ?? ''}`))
      throw new S3Error(
        'The access key or the session token has a line break or another invalid character',
        'setup',
      )

    if (this.#signingKeys.size > 16) this.#signingKeys.clear()
    const path = key.split('/').map(encodeURIComponent).join('/')
    const { url, headers } = await new AwsV4Signer({
      ...keys,
      method,
      url: `${this.#url}/${path}${query === undefined ? '' : `?${query}`}`,
      headers: { ...call.headers, ...(await digestsOf(call)) },
      service: 's3',
      region: this.#options.region,
      datetime: new Date(this.#clock.wallMs() + this.#skewMs).toISOString().replace(/[:-]|\.\d{3}/g, ''),
      cache: this.#signingKeys,
    }).sign()

    return {
      url: url.href,
      method,
      headers: Object.fromEntries(headers),
      body,
      scratch,
      silenceMs: SILENCE_MS_MAX,
      timeoutMs: TIMEOUT_MS + Math.ceil((body?.length ?? objectBytes ?? 0) / BYTES_PER_MS_MIN),
      responseBytesMax: objectBytes === undefined ? RESPONSE_BYTES_MAX : OBJECT_BYTES_MAX,
    }
  }
}
