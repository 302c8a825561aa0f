/**
 * The interface to an object store, such as an S3 bucket.
 *
 * Every call has a deadline. A call that rejects may still take effect, even later, so a key is never written twice with
 * different content. A listing must show every write that has completed. Conditional writes are not needed.
 */

export interface ObjectStore {
  /** For messages. It holds no credentials. */
  readonly url: string
  /** The object appears whole or not at all. The caller must not modify `body` afterwards. */
  put(key: string, body: Buffer): Promise<void>
  /** Null if the object does not exist. The result is shorter than `range` if the object ends before it. */
  get(key: string, range?: ByteRange): Promise<Buffer | null>
  /** All keys that start with `prefix`, which ends with a slash, in no particular order. */
  list(prefix: string): Promise<string[]>
  /** A missing object is not an error. */
  delete(key: string): Promise<void>
}

export interface ByteRange {
  readonly position: number
  readonly sizeBytes: number
}

export type StoreLocation =
  | { readonly kind: 'directory'; readonly path: string }
  | { readonly kind: 's3'; readonly bucket: string; readonly prefix: string }

export interface ObjectStoreOptions {
  readonly url: string
  /** The default is AWS. */
  readonly endpoint?: string | undefined
  readonly region?: string | undefined
  readonly usesPathStyle?: boolean | undefined
  /** Without them, the keys come from the environment or from AWS's provider chain. */
  readonly keys?: { readonly accessKeyId: string; readonly secretAccessKey: string } | undefined
}

export interface ObjectStores {
  /** Does no I/O: a store that is unreachable or refuses the keys fails each call. */
  open(options: ObjectStoreOptions): ObjectStore
}

const S3_URL = /^s3:\/\/([a-z0-9][a-z0-9._-]{1,62})((?:\/[\w!*'()=.-]+)*)\/?$/i

/** `prefix` is empty or ends with a slash. Throws for any other URL, without quoting it, because it may hold a password. */
export function parseStoreUrl(url: string): StoreLocation {
  if (/^file:\/\/\/[^/]/.test(url)) return { kind: 'directory', path: url.slice('file://'.length) }

  const [, bucket, path = ''] = S3_URL.exec(url) ?? []
  if (bucket === undefined || /\/\.\.?(\/|$)/.test(path))
    throw new Error('expected s3://BUCKET, s3://BUCKET/PREFIX or file:///DIRECTORY')
  return { kind: 's3', bucket, prefix: path === '' ? '' : `${path.slice(1)}/` }
}
