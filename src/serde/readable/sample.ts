/** What the three formats share to write a sample value in the readable form, as the start for a person's own. */
import { SerdeError } from '../schema.ts'

const VALUES_MAX = 2_000
const DEPTH_MAX = 32

export const SAMPLE_TEXT = '"text"'
export const SAMPLE_UUID = '"00000000-0000-4000-8000-000000000000"'

export class Sampling<Type> {
  /** Each is JSON text. */
  readonly times: Readonly<Record<'instant' | 'local' | 'date' | 'time', string>>
  readonly #path = new Set<Type>()
  #valueCount = 0

  constructor(nowMs: number) {
    const now = new Date(nowMs).toISOString()
    this.times = {
      instant: `"${now.slice(0, 19)}Z"`,
      local: `"${now.slice(0, 19)}"`,
      date: `"${now.slice(0, 10)}"`,
      time: `"${now.slice(11, 19)}"`,
    }
  }

  /** A value of such a type would contain itself. */
  isEnclosing(type: Type): boolean {
    return this.#path.has(type)
  }

  /** A few shared types can describe a value of exponential size. */
  within<Result>(type: Type, work: () => Result): Result {
    if (++this.#valueCount > VALUES_MAX || this.#path.size >= DEPTH_MAX || this.#path.has(type))
      throw new SerdeError('a value of this schema is too large for a sample')
    this.#path.add(type)
    try {
      return work()
    } finally {
      this.#path.delete(type)
    }
  }
}
