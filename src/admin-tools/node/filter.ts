/**
 * A CEL filter, which runs in a process of its own.
 *
 * CEL always terminates, but a short expression can take exponential time or memory. A worker thread would not contain
 * that, because one large allocation beyond a worker's heap limit aborts the whole process.
 */

import { type ChildProcess, fork } from 'node:child_process'
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { ConsumerRecord } from '../../client/index.ts'
import type { RecordTexts } from '../records/record-texts.ts'
import { Refusal } from '../refusal.ts'
import type { FilterReply, FilterRequest, FilterResult } from './filter-messages.ts'
import { filterLimits } from './filter-messages.ts'

const PROGRAM = fileURLToPath(new URL(`./filter-process${extname(import.meta.url)}`, import.meta.url))
const NODE_OPTIONS = [`--max-old-space-size=${filterLimits.heapMiB}`, '--max-semi-space-size=2']

export class Filter {
  failedCount = 0
  firstFailure: string | null = null
  readonly #source: string
  readonly #texts: RecordTexts
  readonly #child: ChildProcess
  /** In the order of the requests. */
  readonly #waiting: PromiseWithResolvers<FilterResult>[] = []
  #failure: Error | null = null

  constructor(source: string, texts: RecordTexts) {
    this.#source = source
    this.#texts = texts
    this.#child = fork(PROGRAM, {
      execArgv: NODE_OPTIONS,
      env: {},
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    })
    this.#child.on('message', (reply: FilterReply) => {
      if ('error' in reply) this.#fail(new Refusal(reply.error))
      else this.#waiting.shift()?.resolve(reply)
    })
    this.#child.on('error', (error) => this.#fail(new Refusal(`Cannot run the filter: ${error.message}`)))
    this.#child.on('exit', () =>
      this.#fail(
        new Refusal(
          `The filter needs more than ${filterLimits.heapMiB} MiB of heap, or ${filterLimits.residentMiB} MiB in all. Simplify it.`,
        ),
      ),
    )
  }

  /** Call first. Rejects if the source is invalid. */
  async compile(): Promise<void> {
    await this.#request({ source: this.#source })
  }

  /** The records are of one partition. The filter sees their contents as people read them. */
  async select(records: readonly ConsumerRecord[]): Promise<ConsumerRecord[]> {
    const naming = (variable: RegExp) => (variable.test(this.#source) ? records : [])
    const result = await this.#request({
      partition: records[0]?.partition ?? 0,
      offsets: records.map(({ offset }) => offset),
      timestampsMs: naming(/timestamp/).map(({ timestampMs }) => timestampMs),
      keys: await this.#texts.texts(naming(/key/), 'key'),
      values: await this.#texts.texts(naming(/value|text/), 'value'),
      headers: naming(/headers/).map((record) => this.#texts.headerTexts(record)),
    })
    this.failedCount += result.failedCount
    this.firstFailure ??= result.firstFailure
    return result.matches.map((index) => records[index] as ConsumerRecord)
  }

  close(): void {
    this.#fail(new Refusal('The scan has ended.'))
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
