/** What a persistent query has dropped on all servers, since it was created. Its tasks commit that with their offsets. */
import type { Client } from '../../../client/index.ts'
import { bestEffort } from '../../../common/errors.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { committedDrops } from '../../../streams/runtime/commit-metadata.ts'
import type { Drops } from '../../../streams/tasks/drops.ts'

/** Pull queries share one request for this long. */
const FRESH_MS = 1_000
/** A pull query needs no coordinator otherwise, so it goes on with the last known counts. */
const TIMEOUT_MS = 500

export class DropWatch {
  readonly #client: Client
  readonly #clock: Clock
  readonly #applicationId: string
  #drops: readonly Drops[] = []
  #refresh: Promise<unknown> = Promise.resolve()
  #staleAtMs = Number.NEGATIVE_INFINITY

  constructor(client: Client, clock: Clock, applicationId: string) {
    this.#client = client
    this.#clock = clock
    this.#applicationId = applicationId
  }

  async fetch(): Promise<readonly Drops[]> {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs >= this.#staleAtMs) {
      this.#staleAtMs = nowMs + FRESH_MS
      this.#refresh = bestEffort(this.#load())
    }
    await this.#refresh
    return this.#drops
  }

  async #load(): Promise<void> {
    const signal = timeoutSignal(this.#clock, TIMEOUT_MS)
    this.#drops = committedDrops(await this.#client.admin.listGroupOffsets(this.#applicationId, { signal }))
  }
}
