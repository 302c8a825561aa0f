/**
 * Kafka's RackAwareReplicaSelector (KIP-392). Among the replicas in the consumer's rack that hold the fetch
 * offset, it picks the leader, or else the most up-to-date one.
 */

export interface ReadableReplica {
  readonly id: number
  readonly rack: string | null
  /** The replica's last known log end offset. */
  readonly endOffset: number
  readonly logStartOffset: number
}

/** Returns the leader if no replica in the rack qualifies. */
export function nearestReplica(
  clientRack: string,
  fetchOffset: number,
  leader: number,
  replicas: readonly ReadableReplica[],
): number {
  const inRack = replicas.filter(
    ({ rack, endOffset, logStartOffset }) =>
      rack === clientRack && endOffset >= fetchOffset && logStartOffset <= fetchOffset,
  )
  if (inRack.some(({ id }) => id === leader)) return leader
  let best: ReadableReplica | null = null
  for (const replica of inRack) if (best === null || replica.endOffset > best.endOffset) best = replica
  return best?.id ?? leader
}
