/**
 * Two of three nodes lose their disks, and the operator runs `sluice recover` on the survivor.
 *
 * This starts a new Raft history, which the invariants cannot follow. It therefore runs after they have been checked, on the
 * stopped cluster, and has checks of its own.
 */

import { recover } from '../../broker/node/offline/recover.ts'
import type { TopicPartition } from '../../common/partitions.ts'
import { METADATA_LOG_NAME } from '../../storage/directories/partition-dir-names.ts'
import { alterationsInPlace } from '../altered-batches.ts'
import type { CorruptionHistory } from '../corruption-history.ts'
import { DATA, type SimulatedNode } from '../simulated-node.ts'
import type { Simulation } from '../simulation.ts'

export const LOST_MAJORITY = 'lost majority'

const CONFUSION_MS_MAX = 4_000
const COPY_MS_MAX = 30_000
const POLL_MS = 250

/** A garbled batch or snapshot that the node has not read yet would leave no copy. One flipped bit is corrected. */
function hasWholeMetadata(node: SimulatedNode, { garbledSnapshots }: CorruptionHistory): boolean {
  if (garbledSnapshots.some((file) => file.node === node.id && node.disk.status(file.path) !== null))
    return false
  return alterationsInPlace(node, METADATA_LOG_NAME).every(
    ({ original, altered }) => altered.filter((byte, at) => byte !== original[at]).length <= 1,
  )
}

/** `partitions` are partitions without retention that all three nodes hold in full. Returns the violations. */
export async function loseMajority(
  simulation: Simulation,
  partitions: readonly TopicPartition[],
  corruption: CorruptionHistory,
): Promise<string[]> {
  const random = simulation.random.stream(LOST_MAJORITY)
  const survivor = random.pick(simulation.nodes.filter((node) => hasWholeMetadata(node, corruption)))
  const lost = simulation.nodes.filter((node) => node !== survivor)
  const expected = partitions.map(({ topic, partition }) => survivor.wholeLog(topic, partition))
  const holdsAll = (node: SimulatedNode): boolean =>
    partitions.every(
      ({ topic, partition }, index) =>
        node.disk.status(`${DATA}/${topic}-${partition}`) !== null &&
        expected[index]?.equals(node.wholeLog(topic, partition)),
    )

  for (const node of lost) node.wipe()
  for (const node of lost) void node.start()
  // With enough time, the two form an empty cluster before the survivor returns.
  await simulation.pass(random.between(0, CONFUSION_MS_MAX))
  let hasJoined = false
  void survivor.start().then(() => {
    hasJoined = survivor.isRunning
  })
  await simulation.pass(random.between(0, CONFUSION_MS_MAX))
  if (hasJoined) return [`${survivor.host} joined a quorum without its history`]
  if (!holdsAll(survivor)) return [`${survivor.host} lost records before the recovery`]

  survivor.kill()
  for (const node of lost) if (random.chance(0.5)) node.kill()
  await simulation.settled(
    survivor.offline((world) => recover(world, { directories: [DATA], keep: [], execute: true })),
  )
  for (const node of simulation.nodes) if (!node.isRunning) void node.start()
  for (let waitedMs = 0; waitedMs < COPY_MS_MAX; waitedMs += POLL_MS) {
    await simulation.pass(POLL_MS)
    if (simulation.nodes.every((node) => node.isRunning && holdsAll(node))) return []
  }
  return simulation.nodes
    .filter((node) => !node.isRunning || !holdsAll(node))
    .map(({ host }) => `${host} does not serve all records after the recovery`)
}
