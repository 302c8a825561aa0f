/**
 * A CEL filter, which runs in a process of its own.
 *
 * CEL always terminates, but a short expression can take exponential time or memory. A worker thread would not contain
 * that, because one large allocation beyond a worker's heap limit aborts the whole process.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { ConsumerRecord } from '../../../client/index.ts'
import { HttpError } from '../../common/http/errors.ts'
import { consoleLimits } from '../limits.ts'
import type { FilterReply, FilterRequest, FilterResult } from './filter-messages.ts'
import type { Payloads } from './payloads.ts'

const PROGRAM = fileURLToPath(new URL(`./filter-process${extname(import.meta.url)}`, import.meta.url))
const NODE_OPTIONS = [`--max-old-space-size=${consoleLimits.filterHeapMiB}`, '--max-semi-space-size=2']

export class Filter {
  failedCount = 0
  firstFailure: string | null = null
  readonly #source: string
  readonly #payloads: Payloads
  readonly #child: ChildProcess
  /** In the order of the requests. */
  readonly #waiting: PromiseWithResolvers<FilterResult>[] = []
  #failure: Error | null = null

  constructor(source: string, payloads: Payloads) {
    this.#source = source
    this.#payloads = payloads
    this.#child = fork(PROGRAM, {
      execArgv: NODE_OPTIONS,
      env: {},
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    })
    this.#child.on('message', (reply: FilterReply) => {
      if ('error' in reply) this.#fail(new HttpError(400, reply.error))
      else this.#waiting.shift()?.resolve(reply)
    })
    this.#child.on('error', (error) =>
      this.#fail(new HttpError(503, `Cannot run the filter: ${error.message}`)),
    )
    this.#child.on('exit', () =>
      this.#fail(
        new HttpError(
          400,
          `The filter needs more than ${consoleLimits.filterHeapMiB} MiB of heap, or ${consoleLimits.filterResidentMiB} MiB in all. Simplify it.`,
        ),
      ),
    )
  }

  /** Call first. Rejects if the source is invalid. */
  async compile(): Promise<void> {
    await this.#request({ source: this.#source })
  }

  /** The records are of one partition. The filter sees their contents as the page shows them. */
  async select(records: readonly ConsumerRecord[]): Promise<ConsumerRecord[]> {
    const naming = (variable: RegExp) => (variable.test(this.#source) ? records : [])
    const result = await this.#request({
      partition: records[0]?.partition ?? 0,
      offsets: records.map(({ offset }) => offset),
      timestampsMs: naming(/timestamp/).map(({ timestampMs }) => timestampMs),
      keys: await this.#payloads.texts(naming(/key/), 'key'),
      values: await this.#payloads.texts(naming(/value|text/), 'value'),
      headers: naming(/headers/).map((record) => this.#payloads.headerTexts(record)),
    })
    this.failedCount += result.failedCount
    this.firstFailure ??= result.firstFailure
    return result.matches.map((index) => records[index] as ConsumerRecord)
  }

  close(): void {
    this.#fail(new HttpError(400, 'The scan has ended.'))
  }

  #request(request: FilterRequest): Promise<FilterResult> {
    if (this.#failure !== null) return Promise.reject(this.#failure)
    const reply = Promise.withResolvers<FilterResult>()
    this.#waiting.push(reply)
    // If the process has died, its exit reports the failure.
    this.#child.send(request, () => {})
    return reply.promise
  }

  #fail(error: Error): void {
    this.#failure ??= error
    this.#child.kill('SIGKILL')
    for (const { reject } of this.#waiting.splice(0)) reject(this.#failure)
  }
}
