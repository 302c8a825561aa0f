/**
 * Lets the broker that serves a kafkajs consumer's ListOffsets find that consumer's group.
 *
 * Without a committed offset, kafkajs looks up the beginning or the end of a partition, as `fromBeginning` says. The end must be the
 * group's start offset instead. But only the coordinator knows the group, and only ListOffsets shows the option.
 *
 * kafkajs builds that request from the entries of its OffsetFetch response, and keeps repeated ones. So their number is a ticket:
 * 1. The coordinator responds with such a partition five times, and notes that this client's ticket 5 stands for group "billing".
 * 2. The consumer's gateway gets a ListOffsets request with that partition five times. The number also shows which broker issued it.
 * 3. The gateway sends StartTicket to that broker, and responds with the start offsets.
 */
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import type { Clock } from '../../../runtime/clock.ts'

/** A partition that is listed once has no ticket. */
const FIRST_TICKET = 2
/** Outlasts kafkajs's default request timeout and session, so that a late request does not meet another group's ticket. */
const TICKET_LIFETIME_MS = 60_000

export interface TicketHolder {
  readonly principal: string
  readonly clientId: string
}

interface Ticket {
  readonly groupId: string
  readonly issuedMs: number
}

/** The brokers take turns in the order of their ids: of three, the first issues the tickets 2, 5, 8 and so on. */
function issuersOf(image: MetadataImage): number[] {
  return [...image.brokers.keys()].sort((a, b) => a - b)
}

export function issuerOf(ticket: number, image: MetadataImage): number | undefined {
  const issuers = issuersOf(image)
  return issuers[(ticket - FIRST_TICKET) % issuers.length]
}

function keyOf({ principal, clientId }: TicketHolder): string {
  return JSON.stringify([principal, clientId])
}

export class StartTickets {
  readonly #nodeId: number
  readonly #clock: Clock
  /** By holder, in the order of their latest ticket, and then by ticket. */
  readonly #issued = new Map<string, { readonly issuedMs: number; readonly tickets: Map<number, Ticket> }>()

  constructor(nodeId: number, clock: Clock) {
    this.#nodeId = nodeId
    this.#clock = clock
  }

  /** Returns the group's current ticket, or else the lowest one that is free. */
  issue(holder: TicketHolder, groupId: string, image: MetadataImage): number {
    const issuedMs = this.#clock.monotonicMs()
    const key = keyOf(holder)
    const tickets = this.#issued.get(key)?.tickets ?? new Map<number, Ticket>()
    this.#issued.delete(key)
    this.#issued.set(key, { issuedMs, tickets })
    removeExpired(this.#issued, issuedMs)
    removeExpired(tickets, issuedMs)

    const issuers = issuersOf(image)
    const [current] =
      [...tickets].find(
        ([one, { groupId: id }]) => id === groupId && issuerOf(one, image) === this.#nodeId,
      ) ?? []
    let ticket = current ?? FIRST_TICKET + Math.max(0, issuers.indexOf(this.#nodeId))
    while (current === undefined && tickets.has(ticket)) ticket += issuers.length
    tickets.delete(ticket)
    tickets.set(ticket, { groupId, issuedMs })
    return ticket
  }

  groupOf(holder: TicketHolder, ticket: number): string | undefined {
    return this.#issued.get(keyOf(holder))?.tickets.get(ticket)?.groupId
  }
}

/** `entries` is in the order of `issuedMs`. */
function removeExpired<Key>(entries: Map<Key, { readonly issuedMs: number }>, nowMs: number): void {
  for (const [key, { issuedMs }] of entries) {
    if (nowMs - issuedMs < TICKET_LIFETIME_MS) return
    entries.delete(key)
  }
}
