/**
 * Chooses the brokers to relieve when some cannot reach others, although all reach the controller.
 *
 * Replication and transactions need every leader to be reachable from every broker that has work. So one end of each
 * broken link must give up its roles, and as few brokers as possible should.
 */

export interface BrokenLink {
  readonly follower: number
  readonly leader: number
}

/**
 * Returns the brokers to relieve, each with the other ends of its links. It prefers a broker that `isRelieved` already,
 * then the one with the most broken links, then the one that more followers cannot reach.
 */
export function brokersToDemote(
  links: readonly BrokenLink[],
  isRelieved: (brokerId: number) => boolean,
): Map<number, number[]> {
  const chosen = new Map<number, number[]>()
  for (let left = links; left.length > 0; ) {
    const peersOf = (id: number): number[] => [
      ...new Set(
        left.flatMap(({ follower, leader }) => (follower === id ? leader : leader === id ? follower : [])),
      ),
    ]
    const inboundCount = (id: number): number => left.filter(({ leader }) => leader === id).length
    const worst = left
      .flatMap(({ follower, leader }) => [follower, leader])
      .reduce((best, id) => {
        const advantage =
          Number(isRelieved(id)) - Number(isRelieved(best)) ||
          peersOf(id).length - peersOf(best).length ||
          inboundCount(id) - inboundCount(best) ||
          id - best
        return advantage > 0 ? id : best
      })

    chosen.set(
      worst,
      peersOf(worst).sort((a, b) => a - b),
    )
    left = left.filter(({ follower, leader }) => follower !== worst && leader !== worst)
  }
  return chosen
}
