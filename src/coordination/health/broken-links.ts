/**
 * Decides which nodes give up their roles when some brokers cannot connect to the Kafka port of others.
 *
 * Replication and transactions need every leader to be reachable from every broker that has work. So one end of each
 * broken link must give up its roles, and as few brokers as possible should.
 */
import { listFirst } from '../../common/list-first.ts'
import { type BrokenLink, type Impairment, type Impairments, isLinkBroken } from './impairments.ts'

const NAMED_BROKERS_MAX = 10

const ascending = (ids: readonly number[]): number[] => [...new Set(ids)].sort((a, b) => a - b)

function peersOf(links: readonly BrokenLink[], brokerId: number): number[] {
  return ascending(links.flatMap(({ from, to }) => (from === brokerId ? to : to === brokerId ? from : [])))
}

export interface Demotions {
  /** The broker has no work in any case, as with a failed disk. */
  readonly isIdle: (brokerId: number) => boolean
  readonly isDemoted: (brokerId: number) => boolean
}

/**
 * Returns the brokers to demote, each with its broken links. It prefers an idle broker, then the one with the most broken links,
 * then one that is demoted already, then the one that more brokers cannot reach.
 */
export function brokersToDemote(
  links: readonly BrokenLink[],
  { isIdle, isDemoted }: Demotions,
): Map<number, BrokenLink[]> {
  const chosen = new Map<number, BrokenLink[]>()
  for (let left = links; left.length > 0;) {
    const inboundCount = (id: number): number => left.filter(({ to }) => to === id).length
    const worst = left
      .flatMap(({ from, to }) => [from, to])
      .reduce((best, id) => {
        const advantage =
          Number(isIdle(id)) - Number(isIdle(best)) ||
          peersOf(left, id).length - peersOf(left, best).length ||
          Number(isDemoted(id)) - Number(isDemoted(best)) ||
          inboundCount(id) - inboundCount(best) ||
          id - best
        return advantage > 0 ? id : best
      })

    const touchesWorst = ({ from, to }: BrokenLink): boolean => from === worst || to === worst
    chosen.set(worst, left.filter(touchesWorst))
    left = left.filter((link) => !touchesWorst(link))
  }
  return chosen
}

function brokersText(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'broker' : 'brokers'} ${listFirst(ids.map(String), NAMED_BROKERS_MAX)}`
}

export function unreachableImpairment(brokerId: number, links: readonly BrokenLink[]): Impairment {
  const callers = ascending(links.filter(({ to }) => to === brokerId).map(({ from }) => from))
  const called = ascending(links.filter(({ from }) => from === brokerId).map(({ to }) => to))
  const clauses = [
    ...(callers.length > 0 ? [`${brokersText(callers)} cannot connect to its Kafka port`] : []),
    ...(called.length > 0 ? [`it cannot connect to the Kafka port of ${brokersText(called)}`] : []),
  ]
  return {
    cause: 'broker-unreachable',
    message: clauses.join(', and '),
    directoryIds: null,
    peers: peersOf(links, brokerId),
    links: links.toSorted((a, b) => a.from - b.from || a.to - b.to),
  }
}

/** The impairment during its hold. It keeps the broker demoted, but no longer says that a link is broken. */
export function withoutLinks({ links: _, ...impairment }: Impairment): Impairment {
  const message = `its connections with ${brokersText(impairment.peers ?? [])} failed a short time ago`
  return { ...impairment, message }
}

/**
 * Whether no other running replica could fetch from this one, which could then commit nothing as the leader.
 *
 * The controller takes a partition from such a leader, and a candidate does not hand over to one. Both use this one fact. With
 * different facts, they would pass the partition back and forth.
 */
export function isCutOff(
  impairments: Impairments,
  replicas: readonly number[],
  brokerId: number,
  isActive: (brokerId: number) => boolean,
): boolean {
  const others = replicas.filter((id) => id !== brokerId && isActive(id))
  return others.length > 0 && others.every((id) => isLinkBroken(impairments, id, brokerId))
}

export interface VoterContact {
  readonly id: number
  /** Its broker is active, and not demoted. */
  readonly isUsable: boolean
  /** The nodes that are connected to its quorum port. Empty unless its broker sends heartbeats. */
  readonly callers: readonly number[]
}

/**
 * The voter to which the controller should give way, or null.
 *
 * 1. Nodes 1 and 2 reach each other. Node 3 is the controller, and only node 1 can connect to its quorum port.
 * 2. Node 2 sends no heartbeats, so it is fenced. The Kafka link between nodes 1 and 3 breaks too, so one of them is demoted.
 * 3. A single broker is left. With node 1 as the controller, node 2 would return.
 */
export function betterController(self: VoterContact, others: readonly VoterContact[]): number | null {
  const voters = [self, ...others]
  if (2 * voters.filter(({ isUsable }) => isUsable).length > voters.length) return null
  const lost = others.filter(({ id }) => !self.callers.includes(id))
  return others.find(({ callers }) => lost.some(({ id }) => callers.includes(id)))?.id ?? null
}
