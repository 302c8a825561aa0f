/** The texts about a waiting leader and about records that are kept aside. The log, health, `explain` and the console share them. */

export interface LeaderWait {
  /** The brokers whose logs it waits to compare with its own. */
  readonly awaited: readonly number[]
  /** It is known to lack records. */
  readonly hasLoss: boolean
  /** The wait ends by itself. */
  readonly isLimited: boolean
}

export interface PartitionWait extends LeaderWait {
  readonly topic: string
  readonly partition: number
}

export const LEADER_WAIT_REMEDY =
  'Start the awaited node, or replace it with an empty one. To go on without the records that only it may have, set unclean.leader.election.enable=true on the topic until the partition has a leader.'

export const KEPT_RECORDS_REMEDY =
  'Read them with `sluice log dump`, and produce again what you need. Then delete the directory, or move it out of the log directory.'

export function nodesText(nodeIds: readonly number[]): string {
  return `node ${nodeIds.join(' or ')}`
}

/** A clause about the waiting broker or replica. */
export function waitText({ awaited, hasLoss, isLimited }: LeaderWait): string {
  const reason = hasLoss ? 'because it has lost records' : 'to compare their logs after its restart'
  return `waits ${isLimited ? 'briefly' : 'without a time limit'} for ${nodesText(awaited)}, ${reason}`
}
