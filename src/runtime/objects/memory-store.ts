/** An object store in memory, for the simulator. It can be slow, fail, lose responses, and apply writes after their timeout. */
import { withBlame } from '../../common/failures.ts'
import type { Clock } from '../clock.ts'
import { pause } from '../scheduling/waiting.ts'
import type { SeededRandom } from '../seeded-random.ts'
import type { ObjectStore } from './object-store.ts'
import { ARCHIVED_CODE, S3Error } from './s3-error.ts'

/** The chances apply to each call. */
export interface StoreFaults {
  readonly isDown?: boolean
  /** As a full bucket refuses puts, and an append-only one deletes. */
  readonly refuses?: readonly ('put' | 'delete')[]
  readonly latencyMsMax?: number
  /** The call takes effect, and times out. */
  readonly lostResponseChance?: number
  /** The call times out, and takes effect afterwards. */
  readonly lateChance?: number
}

const LATENCY_MS = 5
const TIMEOUT_MS = 2_000
const LATE_MS_MAX = 20_000

export class MemoryStore {
  readonly objects = new Map<string, Buffer>()
  /** These objects are listed, and cannot be read until they are written again. */
  readonly archivedKeys = new Set<string>()
  readonly requestCounts = { put: 0, get: 0, list: 0, delete: 0 }
  faults: StoreFaults = {}
  /** Runs after each put and delete. */
  onChanged: (key: string) => void = () => {}
  readonly #clock: Clock
  readonly #random: SeededRandom

  /** `clock` is the store's own, so a call takes effect even if its caller has been killed. */
  constructor(clock: Clock, random: SeededRandom) {
    this.#clock = clock
    this.#random = random
  }

  /** The store as a process with that clock sees it. */
  connect(caller: Clock, url = 'memory://'): ObjectStore {
    const { objects } = this
    return {
      url,
      put: (key, body) =>
        this.#call(caller, 'put', key, () => {
          objects.set(key, Buffer.from(body))
          this.archivedKeys.delete(key)
        }),
      get: async (key, range, scratch) => {
        const found = await this.#call(caller, 'get', key, () => {
          const body = objects.get(key)?.subarray(range?.position, range && range.position + range.sizeBytes)
          return body === undefined ? null : (scratch?.subarray(0, body.copy(scratch)) ?? Buffer.from(body))
        })
        if (found === null || !this.archivedKeys.has(key)) return found
        throw new S3Error(`GET ${key} failed: ${ARCHIVED_CODE}`, 'setup', 403, ARCHIVED_CODE)
      },
      list: (prefix) =>
        this.#call(caller, 'list', prefix, () => [...objects.keys()].filter((key) => key.startsWith(prefix))),
      delete: (key) => this.#call(caller, 'delete', key, () => void objects.delete(key)),
    }
  }

  async #call<T>(
    caller: Clock,
    operation: keyof MemoryStore['requestCounts'],
    key: string,
    execute: () => T,
  ): Promise<T> {
    const random = this.#random
    const { isDown = false, latencyMsMax = LATENCY_MS, lostResponseChance = 0, lateChance = 0 } = this.faults
    const isLate = random.chance(lateChance)
    const timesOut = isDown || isLate || random.chance(lostResponseChance)
    this.requestCounts[operation]++
    if (this.faults.refuses?.some((refused) => refused === operation)) {
      await pause(caller, LATENCY_MS)
      throw new Error(`The object store refuses to ${operation} ${key}`)
    }

    const executed = pause(
      this.#clock,
      isLate ? TIMEOUT_MS + random.below(LATE_MS_MAX) : random.between(0, latencyMsMax),
    ).then(() => {
      if (isDown) return undefined
      const result = execute()
      if (operation === 'put' || operation === 'delete') this.onChanged(key)
      return result
    })
    if (timesOut) {
      await pause(caller, TIMEOUT_MS)
      throw withBlame(new Error(`The object store did not respond within ${TIMEOUT_MS} ms`), 'transient')
    }

    const result = await executed
    await pause(caller, random.between(0, latencyMsMax))
    return result as T
  }
}
