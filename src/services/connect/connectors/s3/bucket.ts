/** Uploads objects to a bucket, with one part in memory at a time. */

import { createHash } from 'node:crypto'
import { AwsV4Signer } from 'aws4fetch'
import { messageOf, reportedElsewhere } from '../../../../common/errors.ts'
import type { HttpClient, HttpRequest } from '../../../../runtime/http-client.ts'
import { RetriableError } from '../../api/index.ts'
import type { S3Config } from './config.ts'
import { type Credentials, findCredentials } from './credentials.ts'

const LIMITS = { timeoutMs: 120_000, responseBytesMax: 1024 * 1024 }
const TRANSIENT_CODES = /^(RequestTimeout|SlowDown|InternalError|ExpiredToken|NoSuchUpload|OperationAborted)$/

type Headers = Readonly<Record<string, string>>

const elementOf = (xml: string, name: string): string | undefined =>
  new RegExp(`<${name}>([^<]{0,2000})</`).exec(xml)?.[1]

function bucketUrl(config: S3Config): string {
  const { 's3.bucket.name': bucket, 's3.region': region, 'store.url': store } = config
  const url = new URL(store || `https://s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`)
  const path = url.pathname.replace(/\/$/, '')
  // AWS's certificate does not cover a name with dots.
  const usesPath = config['s3.path.style.access.enabled'] ?? (store !== '' || bucket.includes('.'))
  return usesPath ? `${url.origin}${path}/${bucket}` : `${url.protocol}//${bucket}.${url.host}${path}`
}

/** All parts but the last have exactly `size` bytes, which some stores require. */
async function* partsOf(
  chunks: AsyncIterable<Uint8Array>,
  size: number,
): AsyncIterable<{ bytes: Buffer; isLast: boolean }> {
  let pending: Uint8Array[] = []
  let length = 0
  for await (const chunk of chunks) {
    pending.push(chunk)
    length += chunk.length
    if (length <= size) continue
    let rest = Buffer.concat(pending)
    for (; rest.length > size; rest = rest.subarray(size))
      yield { bytes: rest.subarray(0, size), isLast: false }
    pending = [rest]
    length = rest.length
  }
  yield { bytes: Buffer.concat(pending), isLast: true }
}

export class Bucket {
  readonly #config: S3Config
  readonly #http: HttpClient
  readonly #url: string
  readonly #credentials: () => Promise<Credentials>
  readonly #signingKeys = new Map<string, ArrayBuffer>()

  private constructor(config: S3Config, http: HttpClient, credentials: () => Promise<Credentials>) {
    this.#config = config
    this.#http = http
    this.#url = bucketUrl(config)
    this.#credentials = credentials
  }

  static async open(config: S3Config, http: HttpClient): Promise<Bucket> {
    return new Bucket(config, http, await findCredentials(config))
  }

  /** Rejects if the bucket is missing or the keys are wrong. The sink itself needs no right to list it. */
  async check(): Promise<void> {
    await this.#request('GET', '?list-type=2&max-keys=1').catch((error: Error) => {
      if (!error.message.includes(': AccessDenied')) throw error
    })
  }

  /** The object appears whole or not at all. */
  async upload(key: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const path = key.split('/').map(encodeURIComponent).join('/')
    let upload: string | undefined
    const parts: string[] = []
    try {
      for await (const { bytes, isLast } of partsOf(chunks, this.#config['s3.part.size'])) {
        if (isLast && upload === undefined)
          return void (await this.#request('PUT', path, bytes, this.#objectHeaders()))
        upload ??= await this.#startUpload(path)
        const number = parts.length + 1
        const { etag } = await this.#request('PUT', `${upload}&partNumber=${number}`, bytes)
        parts.push(`<Part><PartNumber>${number}</PartNumber><ETag>${etag}</ETag></Part>`)
      }
      await this.#request(
        'POST',
        upload as string,
        Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`),
      )
    } catch (error) {
      // If the store is down, its lifecycle rule removes the parts.
      if (upload !== undefined) void reportedElsewhere(this.#request('DELETE', upload))
      throw error
    }
  }

  /** Returns the path and query that address the upload. */
  async #startUpload(path: string): Promise<string> {
    const { text } = await this.#request('POST', `${path}?uploads`, undefined, this.#objectHeaders())
    return `${path}?uploadId=${encodeURIComponent(elementOf(text, 'UploadId') ?? '')}`
  }

  #objectHeaders(): Headers {
    const { 's3.ssea.name': encryption, 's3.sse.kms.key.id': kmsKey, 's3.acl.canned': acl } = this.#config
    return {
      ...(encryption && { 'x-amz-server-side-encryption': encryption }),
      ...(kmsKey && { 'x-amz-server-side-encryption-aws-kms-key-id': kmsKey }),
      ...(acl && { 'x-amz-acl': acl }),
    }
  }

  async #request(
    method: HttpRequest['method'],
    path: string,
    body?: Buffer,
    extra: Headers = {},
  ): Promise<{ text: string; etag: string }> {
    // The signed hash lets the store detect corruption.
    const hash = createHash('sha256')
      .update(body ?? '')
      .digest('hex')
    if (this.#signingKeys.size > 16) this.#signingKeys.clear()
    const { url, headers } = await new AwsV4Signer({
      ...(await this.#credentials()),
      ...{ method, url: `${this.#url}/${path}`, service: 's3', region: this.#config['s3.region'] },
      headers: { ...extra, 'x-amz-content-sha256': hash },
      cache: this.#signingKeys,
    }).sign()

    const failure = `The request to ${this.#url} failed`
    const request = { url: url.href, method, headers: Object.fromEntries(headers), body }
    const response = await this.#http.request({ ...request, ...LIMITS }).catch((error: unknown) => {
      const reason = messageOf(error)
      throw new (/certificate/i.test(reason) ? Error : RetriableError)(`${failure}: ${reason}`)
    })

    const text = response.body
    // Completing an upload can fail after the status 200 was sent.
    if (response.status < 300 && !text.includes('<Error>'))
      return { text, etag: String(response.headers.etag) }
    const code = elementOf(text, 'Code') ?? `HTTP ${response.status}`
    const isTransient = response.status >= 500 || response.status === 429 || TRANSIENT_CODES.test(code)
    throw new (isTransient ? RetriableError : Error)(
      `${failure}: ${code} ${elementOf(text, 'Message') ?? ''}`.trim(),
    )
  }
}
