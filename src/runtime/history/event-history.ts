/** The latest events of many subjects, in bounded memory. */
import { limits } from '../limits.ts'

export class EventHistory<Event> {
  /** In the order of their latest event. */
  readonly #bySubject = new Map<string, Event[]>()
  #count = 0

  /** A busy subject displaces its own events first, so that it cannot erase the history of the others. */
  add(subject: string, event: Event): void {
    const events = this.#bySubject.get(subject) ?? []
    this.#bySubject.delete(subject)
    this.#bySubject.set(subject, events)
    if (events.push(event) > limits.historyEventsPerSubjectMax) events.shift()
    else this.#count++
    if (this.#count <= limits.historyEventsMax) return
    const [quietest] = this.#bySubject.keys()
    if (quietest !== undefined) this.delete(quietest)
  }

  delete(subject: string): void {
    this.#count -= this.of(subject).length
    this.#bySubject.delete(subject)
  }

  /** Oldest first. */
  of(subject: string): readonly Event[] {
    return this.#bySubject.get(subject) ?? []
  }
}
