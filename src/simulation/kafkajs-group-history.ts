/** What the groups of kafkajs consumers were sent, and what their handlers received. */

export interface PlacedRecord {
  readonly partition: number
  readonly offset: number
  readonly label: string
}

/** In `planned`, a healthy cluster has had no fault, and with `one node lost` no other one. With `majority serves`, other clients have already gone on. */
export type GroupPhase = 'planned' | 'one node lost' | 'majority serves' | 'any faults'

export interface KafkajsCrash {
  readonly member: string
  readonly reason: string
  /** Whether kafkajs restarts the consumer by itself. */
  readonly restarts: boolean
  /** False if its last assignment was empty. */
  readonly hasPartitions: boolean
  readonly phase: GroupPhase
}

/** An operator's request to move a group back to an offset. */
export interface Rewind {
  readonly partition: number
  readonly offset: number
  /** The length of `delivered` before the request. */
  readonly deliveredCount: number
  isAcknowledged: boolean
}

export interface KafkajsGroup {
  readonly id: string
  readonly topic: string
  /** The acknowledged records that the manual promises to this group. */
  readonly promised: PlacedRecord[]
  /** The records that were acknowledged before a group without `fromBeginning` began to join. */
  readonly excluded: PlacedRecord[]
  /** In the order of the handlers' calls. */
  readonly delivered: PlacedRecord[]
  /**
   * Of a group that never commits, by partition: the highest end that it has looked up after it had first fetched beyond a record.
   * From that fetch on it gets Kafka's behaviour, which skips to the end at each join.
   */
  readonly skippedOffsets: Map<number, number>
  /** Of such a group: what it got again without a fault, although a fetch had shown that it was handled. */
  readonly repeated: PlacedRecord[]
  readonly rewinds: Rewind[]
  readonly crashes: KafkajsCrash[]
}

export class KafkajsGroupHistory {
  readonly groups: KafkajsGroup[] = []
}
