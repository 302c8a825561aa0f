/**
 * A mutation fuzzer over the golden vectors. A decoder must return a value or an error quickly, and must not
 * allocate more memory than its input justifies.
 */

import { EncodeError } from '../../../src/protocol/wire-error.ts'
import { threadCpuMs } from '../../support/cpu-time.ts'
import { readCorpus, type Seed } from './corpus.ts'
import { mutate, Random } from './mutate.ts'
import { saslSeeds } from './sasl-corpus.ts'

export interface FuzzOptions {
  readonly inputs: number
  readonly seed: number
}

export interface FuzzReport {
  readonly inputs: number
  readonly accepted: number
  readonly refused: number
  /** The processor time of the slowest input that stayed slow on a retry. */
  readonly slowestMs: number
  readonly elapsedMs: number
}

/** Vectors larger than this are rarely worth their time. */
const SMALL_SIZE_BYTES_MAX = 600
/** How often an input is any message, is a record set, is SASL or JAAS text, or is encoded again after decoding. */
const ANY_MESSAGE_EVERY = 8
const RECORD_SET_EVERY = 16
const SASL_EVERY = 16
const WRITE_AGAIN_EVERY = 4
/** A slower input is retried, because the machine may have paused. */
const SLOW_MS = 20
const HEAP_GROWTH_BYTES_MAX = 256 * 2 ** 20
const HEAP_LOOK_EVERY = 50_000

/** Throws an `Error` with the input if a decoder throws, stalls or over-allocates. */
export function fuzz({ inputs, seed }: FuzzOptions): FuzzReport {
  const { messages, recordSets } = readCorpus()
  const small = messages.filter(({ bytes }) => bytes.length <= SMALL_SIZE_BYTES_MAX)
  const seedsOf = (input: number): readonly Seed[] => {
    if (input % RECORD_SET_EVERY === 0) return recordSets
    if (input % SASL_EVERY === 2) return saslSeeds
    return input % ANY_MESSAGE_EVERY === 1 ? messages : small
  }
  const random = new Random(seed)
  const heapBefore = process.memoryUsage().heapUsed
  const start = performance.now()
  let accepted = 0
  let slowestMs = 0
  for (let input = 0; input < inputs; input++) {
    const seeds = seedsOf(input)
    const chosen = seeds[random.below(seeds.length)]
    if (chosen === undefined) throw new Error('the corpus is empty')
    const bytes = mutate(chosen.bytes, random)
    const begun = performance.now()
    if (tryOne(chosen, bytes, input % WRITE_AGAIN_EVERY === 0)) accepted++
    if (performance.now() - begun > SLOW_MS) slowestMs = Math.max(slowestMs, timeAgain(chosen, bytes))
    if (input % HEAP_LOOK_EVERY === 0) lookAtHeap(heapBefore)
  }
  return { inputs, accepted, refused: inputs - accepted, slowestMs, elapsedMs: performance.now() - start }
}

function described(seed: Seed, bytes: Buffer, what: string): Error {
  return new Error(`${seed.name}: ${what}\n${bytes.toString('hex')}`)
}

/** Whether the input was accepted. */
function tryOne(seed: Seed, bytes: Buffer, writeAgain: boolean): boolean {
  try {
    const decoded = seed.decode(bytes)
    if (!decoded.ok) return false
    if (decoded.position > bytes.length) throw new Error(`read to ${decoded.position} of ${bytes.length}`)
    if (writeAgain) seed.encode?.(decoded.value)
    return true
  } catch (error) {
    // Invalid UTF-8 grows when it is encoded again, and may exceed the string limit.
    if (error instanceof EncodeError && error.message.includes('too long for a string')) return true
    throw described(seed, bytes, error instanceof Error ? (error.stack ?? error.message) : String(error))
  }
}

function timeAgain(seed: Seed, bytes: Buffer): number {
  let bestMs = Number.POSITIVE_INFINITY
  for (let attempt = 0; attempt < 3; attempt++) {
    const begun = threadCpuMs()
    tryOne(seed, bytes, false)
    bestMs = Math.min(bestMs, threadCpuMs() - begun)
  }
  if (bestMs > 10 * SLOW_MS) throw described(seed, bytes, `takes ${bestMs} ms`)
  return bestMs
}

function lookAtHeap(heapBefore: number): void {
  const grown = process.memoryUsage().heapUsed - heapBefore
  if (grown > HEAP_GROWTH_BYTES_MAX) throw new Error(`the heap grew by ${grown} bytes`)
}
