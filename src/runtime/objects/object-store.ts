/**
 * The interface to an object store, such as an S3 bucket.
 *
 * Every call has a deadline. A call that rejects may still take effect, even later, so a key is never written twice with
 * different content. A listing must show every write that has completed. Conditional writes are not needed.
 */

export interface ObjectStore {
  /** For messages. It holds no credentials. */
  readonly url: string
  /** The object appears whole or not at all. The caller may reuse `body` only after a success. */
  put(key: string, body: Buffer): Promise<void>
  /**
   * Null if the object does not exist. The result is shorter than `range` if the object ends before it. It may lie in `scratch`,
   * which has the size of the range, and which the caller may reuse only after a success.
   */
  get(key: string, range?: ByteRange, scratch?: Buffer): Promise<Buffer | null>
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

export interface Credentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string
}

/** `auto` is `sha256`, or `md5` for a store that refuses that. */
export const CHECKSUMS = ['auto', 'sha256', 'md5', 'none'] as const
export type Checksum = (typeof CHECKSUMS)[number]
/** The values of `x-amz-server-side-encryption`. */
export const ENCRYPTIONS = ['AES256', 'aws:kms', 'aws:kms:dsse'] as const

export interface ObjectStoreOptions {
  readonly url: string
  /** The default is AWS. */
  readonly endpoint?: string | undefined
  readonly region?: string | undefined
  readonly usesPathStyle?: boolean | undefined
  /** Without them, the keys come from `credentialsPath`, the environment, or AWS's provider chain. */
  readonly keys?: Credentials | undefined
  readonly credentialsPath?: string | undefined
  readonly checksum?: Checksum | undefined
  readonly encryption?: (typeof ENCRYPTIONS)[number] | undefined
  readonly kmsKeyId?: string | undefined
}

export interface Thread {
  /** Buffers in shared memory are not copied. The thread keeps the process alive only while a call is in flight. */
  call(body: unknown): Promise<unknown>
}

export interface ObjectStores {
  /** The process's one thread for a program, which can open the same stores. The simulator has none. */
  readonly threadOf?: (program: URL) => Thread
  /** Does no I/O: a store that is unreachable or refuses the keys fails each call. */
  open(options: ObjectStoreOptions): ObjectStore
}

const S3_URL = /^s3:\/\/([a-z0-9][a-z0-9._-]{1,62})((?:\/[\w!*'()=.-]+)*)\/?$/i

/** `prefix` is empty or ends with a slash. Throws for any other URL, without quoting it, because it may hold a password. */
export function parseStoreUrl(url: string): StoreLocation {
  if (/^file:\/\/\/[^/]/.test(url)) return { kind: 'directory', path: url.slice('file://'.length) }

  const [, bucket, path = ''] = S3_URL.exec(url) ?? []
  if (bucket === undefined || /\/\.\.?(\/|$)/.test(path)) {
    const hasBadPrefix = /^s3:\/\/[^/]+\/.*[^\w!*'()=./-]/i.test(url)
    const cause = hasBadPrefix
      ? ". The prefix has a character other than ASCII letters, digits and / ! * ' ( ) = . _ -"
      : ''
    throw new Error(`expected s3://BUCKET, s3://BUCKET/PREFIX or file:///DIRECTORY${cause}`)
  }
  return { kind: 's3', bucket, prefix: path === '' ? '' : `${path.slice(1)}/` }
}
