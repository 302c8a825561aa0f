/** The addresses at which a client looks for its cluster: a fixed list, or those that the application discovers. */
import { messageOf } from '../../common/errors.ts'
import { ClientError } from '../client-error.ts'
import { type Address, parseAddress } from './address.ts'

type Discover = () => readonly string[] | Promise<readonly string[]>

export class Bootstrap {
  readonly #discover: Discover | undefined
  #addresses: readonly Address[]
  #isStale = false
  #discovering: Promise<void> | null = null

  constructor(addresses: readonly string[], discover: Discover | undefined) {
    this.#addresses = addresses.map(parseAddress)
    this.#discover = discover
    if (addresses.length === 0) this.invalidate()
  }

  get addresses(): readonly Address[] {
    return this.#addresses
  }

  /** Whether `discover` is due. */
  get isStale(): boolean {
    return this.#isStale
  }

  invalidate(): void {
    this.#isStale = this.#discover !== undefined
  }

  /** Concurrent callers share one call of the application's function. */
  discover(): Promise<void> {
    this.#discovering ??= this.#replace().finally(() => {
      this.#discovering = null
      this.#isStale = this.#addresses.length === 0
    })
    return this.#discovering
  }

  async #replace(): Promise<void> {
    let found: unknown
    try {
      found = await this.#discover?.()
    } catch (cause) {
      throw new ClientError('CONNECTION_FAILED', `cannot discover the brokers: ${messageOf(cause)}`, true, {
        cause,
      })
    }
    if (!Array.isArray(found) || found.length === 0 || found.some((one) => typeof one !== 'string'))
      throw new ClientError('INVALID_OPTION', 'the brokers must be a non-empty array of host:port', false)
    this.#addresses = found.map(parseAddress)
  }
}
