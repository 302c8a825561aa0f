/** What the groups of kafkajs consumers were sent, and what their handlers received. */

export interface PlacedRecord {
  readonly partition: number
  readonly offset: number
  readonly label: string
}

/** With `one node lost`, a healthy cluster has had no other fault. With `majority serves`, other clients have already gone on. */
export type GroupPhase = 'one node lost' | 'majority serves' | 'any faults'

export interface KafkajsCrash {
  readonly member: string
  readonly reason: string
  /** Whether kafkajs restarts the consumer by itself. */
  readonly restarts: boolean
  /** False if its last assignment was empty. */
  readonly hasPartitions: boolean
  readonly phase: GroupPhase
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
  readonly crashes: KafkajsCrash[]
}

export class KafkajsGroupHistory {
  readonly groups: KafkajsGroup[] = []
}
