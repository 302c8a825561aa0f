/** Tells the operator what the two sides of a conflict between histories hold, and how to continue with either. */
import type { Holdings } from './cluster-history.ts'

export interface ConflictSide {
  /** The nodes that are known to share the history. */
  readonly nodeIds: readonly number[]
  /** The one of them that `holdings` describes. */
  readonly nodeId: number
  /** Null if that node's Hello had none. */
  readonly holdings: Holdings | null
  readonly takesWrites: boolean
}

const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`
const nodes = (ids: readonly number[]): string => `${ids.length === 1 ? 'node' : 'nodes'} ${ids.join(', ')}`

export function holdingsText({ nodeId, holdings }: Pick<ConflictSide, 'nodeId' | 'holdings'>): string {
  if (holdings === null) return `Node ${nodeId} does not report what it holds.`

  const { partitionCount, recordCount, newestRecordMs, awaitsVoters } = holdings
  const newest = new Date(newestRecordMs).toJSON()
  const records =
    partitionCount === 0
      ? 'no records'
      : `about ${counted(recordCount, 'record')} in ${counted(partitionCount, 'partition')}`
  return [
    `Node ${nodeId} holds ${records}`,
    newestRecordMs < 0 || newest === null ? '' : `, the newest from ${newest}`,
    awaitsVoters ? ', and waits for voters after a restore or recovery.' : '.',
  ].join('')
}

/**
 * Compares the newest timestamps, and then the record counts, because a restore copies timestamps. One case comes first: node 2 takes
 * writes, but holds only the partitions last written at 09:00, and a restored node 1 has records from 10:00. The other partitions of
 * node 2's cluster may have records from 11:00, so that cluster counts as newer.
 */
function hasNewerRecords(one: ConflictSide, other: ConflictSide): boolean {
  const rank = ({ holdings, takesWrites }: ConflictSide, rival: ConflictSide): number[] => [
    Number(takesWrites && holdings?.isComplete !== true && rival.holdings?.awaitsVoters === true),
    holdings?.newestRecordMs ?? -1,
    holdings?.recordCount ?? 0,
  ]
  const theirs = rank(other, one)
  const differences = rank(one, other).map((value, index) => value - (theirs[index] as number))
  return (differences.find((difference) => difference !== 0) ?? 0) > 0
}

/** `leading` has or can get a quorum, and `outvoted` needs a recovery for that. The first remedy keeps the newest records. */
export function conflictLines(leading: ConflictSide, outvoted: ConflictSide): string[] {
  const keepLeading = `To continue with the data of ${nodes(leading.nodeIds)}: stop ${nodes(outvoted.nodeIds)}, move the data directories there away, and start again on empty ones.`
  const keepOutvoted = `To continue with the data of node ${outvoted.nodeId}: stop all nodes, move the data directories of ${nodes(leading.nodeIds)} away, run \`sluice recover --data-dir DIR\` on node ${outvoted.nodeId}, and start all nodes.`
  return [
    holdingsText(leading),
    holdingsText(outvoted),
    ...(hasNewerRecords(outvoted, leading) ? [keepOutvoted, keepLeading] : [keepLeading, keepOutvoted]),
    'Keep the directories that you move, because they may hold records that the other side lacks.',
  ]
}
