/** Calls to a worker thread. It starts with the first call, and again with the first call after it has died. */
import { parentPort, SHARE_ENV, Worker } from 'node:worker_threads'
import { messageOf } from '../../../common/errors.ts'
import { withBlame } from '../../../common/failures.ts'
import type { Thread } from '../../objects/object-store.ts'

interface Message {
  readonly id: number
  readonly body: unknown
}

/** Copies arrays and plain objects, and replaces the byte arrays in them. */
function mapBytes(value: unknown, replace: (bytes: Uint8Array) => Uint8Array): unknown {
  if (ArrayBuffer.isView(value)) return replace(value as Uint8Array)
  if (Array.isArray(value)) return value.map((item) => mapBytes(item, replace))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, mapBytes(item, replace)]))
}

/** A `Buffer` arrives as a `Uint8Array`. */
function withBuffers(body: unknown): unknown {
  return mapBytes(body, ({ buffer, byteOffset, length }) => Buffer.from(buffer, byteOffset, length))
}

export class WorkerThread implements Thread {
  readonly #program: URL
  readonly #calls = new Map<number, PromiseWithResolvers<unknown>>()
  #worker: Worker | null = null
  #nextId = 0

  constructor(program: URL) {
    this.#program = program
  }

  async call(body: unknown): Promise<unknown> {
    const id = this.#nextId++
    this.#worker ??= this.#start()
    this.#worker.postMessage({ id, body } satisfies Message)

    const call = Promise.withResolvers<unknown>()
    this.#calls.set(id, call)
    this.#worker.ref()
    return await call.promise
  }

  #start(): Worker {
    // A worker inherits the flags of its process, and with `--input-type` it would refuse a file.
    const worker = new Worker(`import(${JSON.stringify(this.#program.href)})`, { eval: true, env: SHARE_ENV })
    let reason: string | undefined
    worker.on('message', ({ id, body }: Message) => {
      this.#calls.get(id)?.resolve(withBuffers(body))
      this.#calls.delete(id)
      if (this.#calls.size === 0) worker.unref()
    })
    worker.on('error', (error) => {
      reason = messageOf(error)
    })
    // The calls fail only at the exit, because until then the thread may write to their buffers.
    worker.on('exit', (code) => {
      const error = new Error(`The thread of the object store has stopped: ${reason ?? `exit code ${code}`}`)
      for (const { reject } of this.#calls.values()) reject(withBlame(error, 'transient'))
      this.#calls.clear()
      this.#worker = null
    })
    return worker
  }
}

/** Runs in the thread. `handle` must not reject, and gives up the buffers of its result. */
export function serveCalls(handle: (body: unknown) => Promise<unknown>): void {
  parentPort?.on('message', async ({ id, body }: Message) => {
    const moved = new Set<ArrayBuffer>()
    const result = mapBytes(await handle(withBuffers(body)), (bytes) => {
      // Node.js carves small buffers out of one allocation, which must stay in this thread.
      const own = bytes.length > Buffer.poolSize ? bytes : new Uint8Array(bytes)
      moved.add(own.buffer as ArrayBuffer)
      return own
    })
    parentPort?.postMessage({ id, body: result } satisfies Message, [...moved])
  })
}
