/** What the groups of kafkajs consumers were sent, and what their handlers received. */

export interface PlacedRecord {
  readonly partition: number
  readonly offset: number
  readonly label: string
}

export interface KafkajsCrash {
  readonly member: string
  readonly reason: string
  /** Whether kafkajs restarts the consumer by itself. */
  readonly restarts: boolean
  /** The manual promises that the member survives what has happened so far. */
  readonly isRuledOut: boolean
}

export interface KafkajsGroup {
  readonly id: string
  readonly topic: string
  /** The acknowledged records that the manual promises to this group. */
  readonly promised: PlacedRecord[]
  /** In the order of the handlers' calls. */
  readonly delivered: PlacedRecord[]
  readonly crashes: KafkajsCrash[]
}

export class KafkajsGroupHistory {
  readonly groups: KafkajsGroup[] = []
}
