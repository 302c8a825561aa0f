/** A table's files by their URLs, in S3 or in the worker's allowed directories. */
import { relative } from 'node:path'
import { Readable } from 'node:stream'
import { Bucket } from '../../../../../runtime/node/objects/bucket.ts'
import { type CredentialSource, findCredentials } from '../../../../../runtime/node/objects/credentials.ts'
import { DirectoryStore } from '../../../../../runtime/node/objects/directory-store.ts'
import { S3Error } from '../../../../../runtime/objects/s3-error.ts'
import type { PluginContext } from '../../../api/index.ts'
import { cached } from '../../../converters/values.ts'
import type { IcebergConfig } from '../config.ts'

const PART_BYTES = 8 * 2 ** 20

/** Engines spell one location in several ways. Returns `s3://BUCKET/KEY` or an absolute path, without a final slash. */
export function canonicalUrl(url: string): string {
  return url
    .replace(/^s3[an]:/, 's3:')
    .replace(/^file:(\/\/)?(?=\/)/, '')
    .replace(/\/$/, '')
}

/** Looks for the keys on first use. The catalog's default to those of S3, and these to the worker's environment. */
export function credentialsOf(config: IcebergConfig, service: 's3' | 'rest'): CredentialSource {
  const prefix = `iceberg.catalog.${service}` as const
  const accessKeyId = config[`${prefix}.access-key-id`]
  if (!accessKeyId && service === 'rest') return credentialsOf(config, 's3')

  const sessionToken = config[`${prefix}.session-token`]
  const keys = {
    accessKeyId,
    secretAccessKey: config[`${prefix}.secret-access-key`],
    ...(sessionToken && { sessionToken }),
  }
  const remedy = `Set ${prefix}.access-key-id and ${prefix}.secret-access-key`
  let source: CredentialSource | undefined
  return async (wereRefused) => {
    source ??= await findCredentials(
      accessKeyId ? keys : undefined,
      config['iceberg.catalog.client.region'],
      remedy,
    )
    return await source(wereRefused)
  }
}

export class Storage {
  readonly #config: IcebergConfig
  readonly #context: PluginContext
  readonly #buckets = new Map<string, Bucket>()
  readonly #root: string
  readonly #directory: DirectoryStore

  /** No local file is used while the directory `root` is missing, as it is without its mount. */
  constructor(config: IcebergConfig, context: PluginContext, root = '/') {
    this.#config = config
    this.#context = context
    this.#root = root
    this.#directory = new DirectoryStore(context.clock, root)
  }

  async read(url: string): Promise<Buffer | null> {
    const { store, key } = await this.#locate(url)
    return await store.get(key)
  }

  /** The file appears whole and durable, or not at all. With `ifAbsent`, returns false if it exists. */
  async write(url: string, chunks: readonly Uint8Array[], { ifAbsent = false } = {}): Promise<boolean> {
    const { store, key } = await this.#locate(url)
    if (store instanceof DirectoryStore) return await store.putShared(key, chunks, ifAbsent)
    try {
      await store.upload(key, Readable.from(chunks), { partBytes: PART_BYTES, ifAbsent })
      return true
    } catch (error) {
      if (ifAbsent && error instanceof S3Error && error.status === 412) return false
      throw error
    }
  }

  /** The names in a directory that begin with `start`. */
  async list(url: string, start: string): Promise<string[]> {
    const { store, key } = await this.#locate(url)
    const keys = await store.list(store instanceof Bucket ? `${key}/${start}` : `${key}/`)
    return keys.map((one) => one.slice(key.length + 1)).filter((name) => name.startsWith(start))
  }

  async delete(url: string): Promise<void> {
    const { store, key } = await this.#locate(url)
    await store.delete(key)
  }

  /** Checks every path, because a table's metadata can name any file. */
  async #locate(given: string): Promise<{ store: Bucket | DirectoryStore; key: string }> {
    const url = canonicalUrl(given)
    if (url.startsWith('/'))
      return { store: this.#directory, key: relative(this.#root, await this.#context.resolvePath(url)) }

    const [, name, key] = /^s3:\/\/(\w[\w.-]*)\/(.+)$/.exec(url) ?? []
    if (name === undefined || key === undefined)
      throw new Error(`${given} is neither in S3 nor in a directory`)
    return { store: cached(this.#buckets, name, () => this.#openBucket(name)), key }
  }

  #openBucket(name: string): Bucket {
    const config = this.#config
    const { clock, http, signal } = this.#context
    return new Bucket(clock, http, {
      name,
      region: config['iceberg.catalog.client.region'],
      endpoint: config['iceberg.catalog.s3.endpoint'] || undefined,
      usesPathStyle: config['iceberg.catalog.s3.path-style-access'] ?? undefined,
      credentials: credentialsOf(config, 's3'),
      signal,
    })
  }
}
