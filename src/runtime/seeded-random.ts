/**
 * The random number generator of simulations and sample data: sfc32 (from PractRand), with an independent stream for each
 * name.
 *
 * Each component uses its own stream, so an extra draw in one does not change the numbers of another.
 */
import type { Random } from './random.ts'

const WARM_UP_ROUNDS = 15
const WORDS = 2 ** 32

export class SeededRandom implements Random {
  readonly seed: number
  readonly #name: string
  #a: number
  #b: number
  #c: number
  #counter = 1

  constructor(seed: number, name = '') {
    this.seed = seed
    this.#name = name
    this.#a = seed | 0
    this.#b = Math.floor(seed / WORDS) | 0
    this.#c = hashOf(name)
    for (let round = 0; round < WARM_UP_ROUNDS; round++) this.#next()
  }

  /** Returns the independent stream with this name. */
  stream(name: string): SeededRandom {
    return new SeededRandom(this.seed, `${this.#name}/${name}`)
  }

  bytes(sizeBytes: number): Buffer {
    const bytes = Buffer.alloc(sizeBytes)
    for (let at = 0; at < sizeBytes; at++) bytes[at] = this.#next() & 0xff
    return bytes
  }

  below(limit: number): number {
    return Math.floor((this.#next() / WORDS) * limit)
  }

  /** Returns a number in `[min, max)`. */
  between(min: number, max: number): number {
    return min + (this.#next() / WORDS) * (max - min)
  }

  /** Returns true with the given probability. */
  chance(probability: number): boolean {
    return this.#next() / WORDS < probability
  }

  /** `choices` must not be empty. */
  pick<T>(choices: readonly T[]): T {
    const chosen = choices[this.below(choices.length)]
    if (chosen === undefined) throw new Error('Cannot pick from an empty list')
    return chosen
  }

  #next(): number {
    const sum = (this.#a + this.#b + this.#counter) | 0
    this.#counter = (this.#counter + 1) | 0
    this.#a = this.#b ^ (this.#b >>> 9)
    this.#b = (this.#c + (this.#c << 3)) | 0
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + sum) | 0
    return sum >>> 0
  }
}

/** FNV-1a, 32 bits. */
function hashOf(text: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  return hash | 0
}
