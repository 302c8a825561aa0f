/** Mistakes that an operator makes on the disk of a stopped node, for example to free space. */

import { joinPath } from '../../runtime/disk.ts'
import type { MemoryDisk } from '../../runtime/memory/memory-disk.ts'
import { inspectDirectory } from '../../storage/directories/directory-inspection.ts'
import { METADATA_LOG_NAME } from '../../storage/directories/partition-dir-names.ts'
import type { ObservedVote } from '../history.ts'
import { QuorumDisks } from '../observers/quorum-disks.ts'
import { DATA, type SimulatedNode } from '../simulated-node.ts'
import { withoutFaults } from '../without-faults.ts'
import type { FaultContext } from './fault-context.ts'
import { copyPartitions, restorePartitions } from './older-partitions.ts'

export const OPERATOR_FAULTS = [
  'removed partition',
  'shortened log',
  'removed metadata log',
  'older disk',
  'older disk beside running nodes',
  'older partitions',
] as const

export type OperatorFaultKind = (typeof OPERATOR_FAULTS)[number]

const STOP_MS_MAX = 10_000
const POLL_MS = 100
const CALM_MS_MAX = 10_000

/** Resolves when the nodes were started again. Returns false if there was nothing to remove. */
export async function injectOperatorFault(
  context: FaultContext,
  kind: OperatorFaultKind,
  node: SimulatedNode,
): Promise<boolean> {
  if (kind === 'older disk beside running nodes') return await restoreBesideRunning(context, node)
  const { simulation, random } = context
  const damage = await prepareDamage(context, kind, node)

  // After a restart of the whole cluster, no running leader notices what a replica has lost.
  const stopped = random.chance(0.7) ? simulation.nodes : [node]
  if (random.chance(0.5))
    await Promise.race([Promise.all(stopped.map((one) => one.stop())), context.pause(STOP_MS_MAX)])
  for (const one of stopped) one.kill()
  const isInjected = withoutFaults(node.disk, damage)
  if (isInjected && kind !== 'removed metadata log') context.extendWait(node)
  await context.restart(stopped)
  return isInjected
}

/** The copy may be from before any vote or commit. No other fault overlaps the node's start, as the promise requires. */
async function restoreBesideRunning(context: FaultContext, node: SimulatedNode): Promise<boolean> {
  const { simulation, atlas } = context
  const { disk } = node
  const older = node.copyDisk()
  // The copy then lacks a vote, and metadata that only one other node had when it was committed.
  for (const one of simulation.nodes) {
    if (context.random.chance(0.5)) continue
    one.kill()
    await context.restart([one])
  }

  const isCalm = (): boolean =>
    context.faultsInFlight === 1 && simulation.nodes.every(({ hasRecovered }) => hasRecovered)
  await waitUntil(context, isCalm)
  if (!isCalm() || node.disk !== disk || !atlas.tryWipe(node.id)) return false

  node.kill()
  withoutFaults(disk, () => replaceDisk(context, node, older))
  context.extendWait(node)
  context.start(node)
  context.calm = waitUntil(context, () => node.hasRecovered)
  await context.calm
  return true
}

async function waitUntil(context: FaultContext, holds: () => boolean): Promise<void> {
  for (let ms = 0; ms < CALM_MS_MAX && !holds(); ms += POLL_MS) await context.pause(POLL_MS)
}

function replaceDisk(context: FaultContext, node: SimulatedNode, older: MemoryDisk): void {
  for (const topicPartition of inspectDirectory(node.disk, DATA).partitions)
    context.recordLoss(node, topicPartition)
  node.disk = older
}

/** Takes the copy that the fault needs, and lets it age. The result damages the disk of the stopped node. */
async function prepareDamage(
  context: FaultContext,
  kind: Exclude<OperatorFaultKind, 'older disk beside running nodes'>,
  node: SimulatedNode,
): Promise<() => boolean> {
  switch (kind) {
    case 'removed metadata log':
      return () => removeMetadataLog(context, node)
    case 'removed partition':
    case 'shortened log':
      return () => damagePartition(context, kind, node)
    case 'older disk': {
      const { disk } = node
      const older = node.copyDisk()
      const vote = new QuorumDisks(() => [node]).voteOf(node.id)
      await context.downtime()
      return () => node.disk === disk && restoreDisk(context, node, older, vote)
    }
    case 'older partitions': {
      // The copy of a crashed leader may end in records that later leaders have replaced.
      const crashes = context.random.chance(0.5)
      if (crashes) node.kill()
      const copy = copyPartitions(node)
      if (crashes) await context.restart([node])
      await context.downtime()
      return () => restorePartitions(context, node, copy)
    }
  }
}

/**
 * Nothing on an older disk shows that it is old, and Raft is unsafe if a voter forgets a promise that still matters. So
 * unless the others keep running, the node must not have voted since the copy, and the other nodes must have all its metadata.
 */
function restoreDisk(
  context: FaultContext,
  node: SimulatedNode,
  older: MemoryDisk,
  oldVote: ObservedVote['onDisk'],
): boolean {
  const { simulation, atlas } = context
  const quorum = new QuorumDisks(() => simulation.nodes)
  const keepsPromises = ({ id }: SimulatedNode): boolean =>
    quorum.voteOf(id)?.epoch === oldVote?.epoch && quorum.logEndOf(id) >= quorum.logEndOf(node.id)
  const hasVoted = quorum.voteOf(node.id)?.candidate !== oldVote?.candidate
  if (hasVoted || !simulation.nodes.every(keepsPromises) || !atlas.tryWipe(node.id)) return false

  replaceDisk(context, node, older)
  return true
}

/** The node refuses to start without the directory, so the operator follows its advice and creates an empty one. */
function removeMetadataLog({ atlas }: FaultContext, { id, disk }: SimulatedNode): boolean {
  if (disk.status(joinPath(DATA, METADATA_LOG_NAME)) === null || !atlas.tryWipe(id)) return false
  emptyMetadataLog(disk)
  return true
}

export function emptyMetadataLog(disk: MemoryDisk): void {
  const path = joinPath(DATA, METADATA_LOG_NAME)
  disk.removeDirectory(path)
  disk.makeDirectory(path)
  disk.syncDirectorySync(DATA)
}

function damagePartition(context: FaultContext, kind: OperatorFaultKind, node: SimulatedNode): boolean {
  const { random, atlas } = context
  const { id, disk } = node
  const { partitions } = inspectDirectory(disk, DATA)
  const topicPartition = partitions.length === 0 ? null : random.pick(partitions)
  if (topicPartition === null || !atlas.tryCorrupt(id, topicPartition)) return false
  context.recordLoss(node, topicPartition)
  const path = joinPath(DATA, topicPartition)
  if (kind === 'removed partition') {
    disk.removeDirectory(path)
    disk.syncDirectorySync(DATA)
    return true
  }
  const newest = disk
    .list(path)
    .map(({ name }) => joinPath(path, name))
    .filter((file) => file.endsWith('.log'))
    .sort()
    .at(-1)
  if (newest === undefined) return false
  const file = disk.open(newest, 'read-write')
  file.truncateSync(random.chance(0.5) ? 0 : random.below(file.sizeBytes() + 1))
  file.syncSync()
  file.close()
  context.corruption.shortenedLogs.push({ atMs: context.simulation.queue.nowMs, node: id, topicPartition })
  return true
}
