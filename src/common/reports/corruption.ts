/** Corrupt ranges, in the words that health, `explain`, the CLI and the console share. */

export interface OffsetRange {
  readonly fromOffset: number
  /** Exclusive. */
  readonly toOffset: number
}

/** Offsets that one replica cannot read. */
export interface Corruption extends OffsetRange {
  readonly topic: string
  readonly partition: number
  /** `repairing`, `waiting` or `no-copy`. */
  readonly state: string
  /** The replica takes no writes. */
  readonly isUnusable: boolean
}

export function overlaps(a: OffsetRange, b: OffsetRange): boolean {
  return a.fromOffset < b.toOffset && b.fromOffset < a.toOffset
}

export function offsetsText({ fromOffset, toOffset }: OffsetRange): string {
  return toOffset > fromOffset + 1 ? `offsets ${fromOffset} to ${toOffset - 1}` : `offset ${fromOffset}`
}

/** A sentence without its period. */
export function corruptionText(brokerId: number, corruption: Corruption): string {
  const { topic, partition, isUnusable } = corruption
  const text = `Broker ${brokerId}'s replica of ${topic}-${partition} is corrupt at ${offsetsText(corruption)}`
  return isUnusable ? `${text}, and takes no writes` : text
}

export function corruptionRemedy({
  topic,
  partition,
  state,
}: Pick<Corruption, 'topic' | 'partition' | 'state'>): string {
  if (state === 'no-copy')
    return `No replica has a valid copy. \`sluice partition discard-corrupt ${topic} ${partition}\` shows what would be lost.`
  if (state === 'waiting')
    return `The repair is waiting. Start or upgrade the brokers of the other replicas, and check this broker's disk. If they are up, or one is gone for good, \`sluice partition discard-corrupt ${topic} ${partition}\` shows the obstacle.`
  return 'The broker is repairing it from another replica.'
}
