/** What a session remembers of its latest imports or exports, by their ids. */
import { consoleLimits } from '../limits.ts'
import type { Session } from '../sessions/session.ts'

export class RecentWork<Work> {
  readonly #bySession = new WeakMap<Session, Map<string, Work>>()

  get(session: Session, id: string): Work | undefined {
    return this.#bySession.get(session)?.get(id)
  }

  /** Forgets the entry that was set longest ago, beyond the limit. */
  set(session: Session, id: string, work: Work): void {
    const entries = this.#bySession.get(session) ?? new Map<string, Work>()
    this.#bySession.set(session, entries)
    entries.delete(id)
    entries.set(id, work)
    if (entries.size > consoleLimits.rememberedTransfersMax)
      entries.delete(entries.keys().next().value as string)
  }
}
