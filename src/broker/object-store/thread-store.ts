/** Forwards the calls of a store to the process's transfer thread, whose own heap takes the garbage of HTTP and encryption. */
import { assert } from '../../common/assert.ts'
import { toError } from '../../common/errors.ts'
import type { Blame } from '../../common/failures.ts'
import type { ObjectStore, ObjectStoreOptions, Thread } from '../../runtime/objects/object-store.ts'
import { S3Error } from '../../runtime/objects/s3-error.ts'
import { BlockPool } from '../../storage/object-store/block-pool.ts'
import { UnreadableObject } from '../../storage/object-store/blocks.ts'
import type { Transfers } from '../../storage/object-store/transfers.ts'

export interface StoreIdentity {
  readonly options: ObjectStoreOptions
  /** In base64. */
  readonly key: string | undefined
}

export type StoreMethods = Omit<ObjectStore, 'url'> & Omit<Transfers, 'pool'>

export interface StoreCall {
  /** Each call names its store, so that a new thread needs no set-up. */
  readonly store: StoreIdentity
  readonly method: keyof StoreMethods
  readonly parameters: readonly unknown[]
}

/** An error would lose its class and its properties between threads. */
interface ErrorFields {
  readonly name: string
  readonly message: string
  readonly blame: Blame | undefined
}

export type StoreResult = { readonly value: unknown } | { readonly error: ErrorFields }

const ERROR_CLASSES: Readonly<Record<string, { readonly prototype: Error }>> = { S3Error, UnreadableObject }

export function errorFieldsOf(thrown: unknown): ErrorFields {
  const error: Error & { readonly blame?: Blame } = toError(thrown)
  const fields = Object.entries(error).filter(([, value]) => value !== Object(value))
  return { ...Object.fromEntries(fields), name: error.name, message: error.message, blame: error.blame }
}

function errorOf({ message, ...fields }: ErrorFields): Error {
  const { prototype } = ERROR_CLASSES[fields.name] ?? Error
  return Object.setPrototypeOf(Object.assign(new Error(message), fields), prototype)
}

export function openThreadStore(
  threadOf: (program: URL) => Thread,
  store: StoreIdentity,
): { readonly objects: ObjectStore; readonly transfers: Transfers } {
  // The program lies beside this module, in the source and in both builds.
  const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
  const thread = threadOf(new URL(`./transfer-thread.${extension}`, import.meta.url))
  const call = async <Method extends keyof StoreMethods>(
    method: Method,
    ...parameters: Parameters<StoreMethods[Method]>
  ): Promise<Awaited<ReturnType<StoreMethods[Method]>>> => {
    const result = (await thread.call({ store, method, parameters } satisfies StoreCall)) as StoreResult
    if ('error' in result) throw errorOf(result.error)
    return result.value as Awaited<ReturnType<StoreMethods[Method]>>
  }

  return {
    objects: {
      url: store.options.url,
      put: (key, body) => call('put', key, body),
      get: (key, range) => call('get', key, range),
      list: (prefix) => call('list', prefix),
      delete: (key) => call('delete', key),
    },
    transfers: {
      pool: new BlockPool({ isShared: true }),
      readBlocks: (key, range) => call('readBlocks', key, range),
      checkObject: (key) => call('checkObject', key),
      checkBatches: (batches) => call('checkBatches', batches),
      writeBlocks: (key, contents) => call('writeBlocks', key, contents),
      fillBlocks(key, targets) {
        assert(
          targets.every(({ content }) => content.buffer instanceof SharedArrayBuffer),
          'the thread fills only shared memory',
        )
        return call('fillBlocks', key, targets)
      },
    },
  }
}
