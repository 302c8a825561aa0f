/** Bounds the scans, live tails and exports that run at once. */
import { HttpError } from '../../common/http/errors.ts'
import { consoleLimits } from '../limits.ts'
import type { Session } from '../sessions/session.ts'

export class ScanSlots {
  readonly #taken = new Set<{ readonly session: Session; readonly hasFilter: boolean }>()

  get count(): number {
    return this.#taken.size
  }

  take(session: Session, hasFilter: boolean): { close(): void } {
    const taken = [...this.#taken]
    const check = (count: number, max: number, what: string): void => {
      if (count >= max)
        throw new HttpError(
          429,
          `${max} ${what} are running, which is the limit. Stop one, or try again later.`,
        )
    }
    check(taken.length, consoleLimits.scansMax, 'scans')
    if (hasFilter) check(taken.filter((slot) => slot.hasFilter).length, consoleLimits.filtersMax, 'filters')
    // Without a login, all visitors share the session.
    if (session.user !== null)
      check(
        taken.filter((slot) => slot.session === session).length,
        consoleLimits.scansPerSessionMax,
        'of your scans',
      )
    const slot = { session, hasFilter }
    this.#taken.add(slot)
    return { close: () => this.#taken.delete(slot) }
  }
}
