/**
 * A backend on RocksDB. The changelog is its write-ahead log, so RocksDB's own is off.
 *
 * The checkpoint is written after its entries, and RocksDB flushes writes in order. So after a crash the files hold a checkpoint and
 * at most some entries beyond it, which the restore writes again.
 */

import { createHash } from 'node:crypto'
import { mkdirSync, rmSync } from 'node:fs'
import { messageOf } from '../../common/errors.ts'
import { describeLoadFailure } from '../../common/packages.ts'
import {
  type Bytes,
  decodeNumber,
  decodeText,
  encodeNumber,
  encodeText,
  fromBuffer,
  NUMBER_SIZE,
  toBuffer,
} from '../encoding/bytes.ts'
import { StateError } from '../errors.ts'
import type { Backend, Checkpoint, Entry, Write } from '../state/backend.ts'
import type { KeyRange } from '../state/sorted-map.ts'
import { STATE_FORMAT_VERSION } from '../state/state-directory.ts'

/** The package is optional. The build must work without it, so the compiler may not resolve it. */
const BINDING_PACKAGE: string = '@harperfast/rocksdb-js'

/** The binding does not decode an empty value, but may return its empty buffer. */
type StoredValue = Bytes | Buffer

interface RocksDatabase {
  getSync(key: Bytes): StoredValue | undefined
  getRange(bounds: {
    start: Bytes
    end: Bytes
    reverse?: boolean
  }): Iterable<{ key: Bytes; value: StoredValue }>
  putSync(key: Bytes, value: Bytes): void
  removeSync(key: Bytes): void
  close(): void
  destroy(): void
}

export interface RocksBinding {
  config(options: object): void
  open(path: string, options: object): RocksDatabase
}

/** No keyspace of a store starts with this byte. */
const CHECKPOINT_KEY = '\0checkpoint'
/**
 * The binding has 4,096 bytes for a key, or for both bounds of a scan. A key of this size or more is stored as its head and its hash, and the value starts with
 * the key's tail.
 */
const HEAD_SIZE = 1_024
const MiB = 1024 * 1024
/** With these, keys and values pass through the binding's own buffers. A new Buffer for each would triple the cost of a scan. */
const ENCODERS = {
  keyEncoder: {
    readKey: (source: Buffer, start: number, end: number): Bytes => source.toString('latin1', start, end),
    writeKey: (key: Bytes, target: Buffer, start: number): number =>
      start + target.write(key, start, 'latin1'),
  },
  encoder: {
    encode: toBuffer,
    decode: (source: Buffer, { end }: { readonly end?: number }): Bytes => source.toString('latin1', 0, end),
  },
}

/** The databases whose last flush failed, by path. The binding refuses to open such a path until that same handle has destroyed it. */
const failedDatabases = new Map<string, RocksDatabase>()

/** All stores of the process share the memory for memtables and blocks. */
export async function loadRocksDb(): Promise<RocksBinding> {
  try {
    const { RocksDatabase }: { RocksDatabase: RocksBinding } = await import(BINDING_PACKAGE)
    RocksDatabase.config({ blockCacheSize: 32 * MiB, writeBufferManagerSize: 64 * MiB })
    return RocksDatabase
  } catch (cause) {
    throw new StateError(
      `Cannot load RocksDB (@harperfast/rocksdb-js): ${describeLoadFailure(cause)}. It needs glibc 2.34 or musl. Install again without --omit=optional, or set storage: 'memory'.`,
      { cause },
    )
  }
}

function storedKeyOf(key: Bytes): Bytes {
  if (key.length < HEAD_SIZE) return key
  return key.slice(0, HEAD_SIZE) + fromBuffer(createHash('sha256').update(key, 'latin1').digest())
}

function storedValueOf(key: Bytes, value: Bytes): Bytes {
  return key.length < HEAD_SIZE ? value : encodeNumber(key.length - HEAD_SIZE) + key.slice(HEAD_SIZE) + value
}

function entryOf(storedKey: Bytes, storedValue: StoredValue): Entry {
  const stored = storedValue.length === 0 ? '' : (storedValue as Bytes)
  if (storedKey.length < HEAD_SIZE) return [storedKey, stored]
  const end = NUMBER_SIZE + decodeNumber(stored)
  return [storedKey.slice(0, HEAD_SIZE) + stored.slice(NUMBER_SIZE, end), stored.slice(end)]
}

function justBelow(key: Bytes): Bytes {
  const last = key.charCodeAt(key.length - 1)
  return key.slice(0, -1) + (last === 0 ? '' : `${String.fromCharCode(last - 1)}\xff`)
}

function destroyIfFailed(path: string): void {
  const database = failedDatabases.get(path)
  if (database === undefined) return
  // Destroying fails if the directory was deleted.
  mkdirSync(path, { recursive: true, mode: 0o770 })
  database.destroy()
  failedDatabases.delete(path)
}

export class RocksBackend implements Backend {
  readonly isOnDisk = true
  checkpoint: Checkpoint | null = null
  hasFailed = false
  readonly #binding: RocksBinding
  readonly #path: string
  #database: RocksDatabase | null = null

  /** `onDiscard` receives the reason if the existing files are unusable. */
  constructor(binding: RocksBinding, path: string, onDiscard: (reason: string) => void) {
    this.#binding = binding
    this.#path = path
    try {
      this.#open()
    } catch (error) {
      onDiscard(messageOf(error))
      this.clear()
    }
  }

  get(key: Bytes): Bytes | undefined {
    try {
      const stored = this.#opened.getSync(storedKeyOf(key))
      return stored === undefined ? undefined : entryOf(key, stored)[1]
    } catch (error) {
      throw this.#failure('read', error)
    }
  }

  scan(range: KeyRange, limit: number): readonly Entry[] {
    try {
      return this.#scan(range, limit)
    } catch (error) {
      throw this.#failure('read', error)
    }
  }

  write(writes: Iterable<Write>, checkpoint: Checkpoint): void {
    try {
      const database = this.#opened
      for (const [key, value] of writes) {
        if (value === null) database.removeSync(storedKeyOf(key))
        else database.putSync(storedKeyOf(key), storedValueOf(key, value))
      }
      database.putSync(
        CHECKPOINT_KEY,
        encodeText(JSON.stringify({ version: STATE_FORMAT_VERSION, ...checkpoint })),
      )
      this.checkpoint = checkpoint
    } catch (error) {
      throw this.#failure('write', error)
    }
  }

  clear(): void {
    try {
      this.close()
      rmSync(this.#path, { recursive: true, force: true })
      this.#open()
      this.hasFailed = false
    } catch (error) {
      throw this.#failure('create', error)
    }
  }

  close(): void {
    const database = this.#database
    if (database === null) return
    this.#database = null
    try {
      database.close()
    } catch {
      // The changelog has what the flush has lost.
      failedDatabases.set(this.#path, database)
      try {
        destroyIfFailed(this.#path)
      } catch {
        // The next attempt to open the path tries again.
      }
    }
  }

  get #opened(): RocksDatabase {
    if (this.#database === null) throw new Error('the store is closed')
    return this.#database
  }

  #open(): void {
    destroyIfFailed(this.#path)
    mkdirSync(this.#path, { recursive: true, mode: 0o770 })
    this.#database = this.#binding.open(this.#path, {
      ...ENCODERS,
      disableWAL: true,
      maxWriteBufferNumber: 3,
      maxLogFileSize: MiB,
    })

    const stored = this.#database.getSync(CHECKPOINT_KEY)
    const { version = STATE_FORMAT_VERSION, ...checkpoint } =
      stored === undefined ? {} : JSON.parse(decodeText(stored.toString()))
    if (version !== STATE_FORMAT_VERSION) throw new Error(`it has format version ${version}`)
    // Without a checkpoint, the entries may come from any changelog.
    if (stored === undefined && this.#scan({ from: '\x01', to: '\xff' }, 1).length > 0)
      throw new Error('it has no checkpoint')
    this.checkpoint = stored === undefined ? null : checkpoint
  }

  /** Long keys with one head are stored in the order of their hashes, so such a group is read whole and sorted. */
  #scan({ from, to, reverse = false }: KeyRange, limit: number): Entry[] {
    const low = from.slice(0, HEAD_SIZE)
    const high = to.length < HEAD_SIZE ? to : to.slice(0, HEAD_SIZE) + '\xff'.repeat(33)
    // In reverse, the binding includes the high key and excludes the low one.
    const bounds = reverse ? { start: high, end: justBelow(low), reverse } : { start: low, end: high }

    const entries: Entry[] = []
    let groupHead: Bytes | null = null
    let hasLongKeys = false
    for (const { key, value } of this.#opened.getRange(bounds)) {
      const entry = entryOf(key, value)
      const head = entry[0].length < HEAD_SIZE ? null : entry[0].slice(0, HEAD_SIZE)
      if (entries.length >= limit && (head === null || head !== groupHead)) break
      groupHead = head
      hasLongKeys ||= head !== null
      if (entry[0] >= from && entry[0] < to) entries.push(entry)
    }
    return hasLongKeys ? entries.sort(([a], [b]) => (a < b !== reverse ? -1 : 1)).slice(0, limit) : entries
  }

  #failure(action: string, cause: unknown): StateError {
    this.hasFailed = true
    return new StateError(`Cannot ${action} the store in ${this.#path}: ${messageOf(cause)}`, {
      cause,
    })
  }
}
