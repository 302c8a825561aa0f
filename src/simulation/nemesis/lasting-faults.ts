/**
 * Faults that leave one node alive but unable to work, and last until they are ended.
 *
 * Two healthy nodes remain, so the cluster must become writable again without the fault being repaired.
 */
import type { DiskOperation } from '../../runtime/memory/memory-disk.ts'
import type { SimulatedNode } from '../simulated-node.ts'
import type { FaultContext } from './fault-context.ts'

export const LASTING_FAULTS = [
  'foreign file',
  'hung disk',
  'lasting one-way cut',
  'lasting partial partition',
  'lasting isolation',
] as const

export type LastingFaultKind = (typeof LASTING_FAULTS)[number]

/** The size of the disk beyond what is in use, and the time in which the node creates its reserve file there. */
const SPARE_BYTES = 2_000_000
const RESERVE_MS = 600
/** Half of the isolations come with slow syncs on all nodes. Four such syncs outlast the first timeout of an election. */
const SLOW_SYNC_SHARE = 0.5
const SLOW_SYNC_MS = 400
const HANGS: readonly (readonly DiskOperation[])[] = [
  ['sync', 'syncDirectory'],
  ['sync', 'syncDirectory', 'write', 'read'],
]

/** Resolves with a function that ends the fault, or with null if it needs a second node and there is none. */
export async function beginLastingFault(
  context: FaultContext,
  kind: LastingFaultKind,
  node: SimulatedNode,
): Promise<(() => void) | null> {
  const { simulation, random } = context
  const { links } = simulation
  if (kind === 'foreign file') {
    const { disk } = node
    disk.capacityBytes = disk.usedBytes() + SPARE_BYTES
    await context.pause(RESERVE_MS)
    node.fillDisk()
    return () => {
      node.freeDisk()
      disk.capacityBytes = Number.POSITIVE_INFINITY
    }
  }
  if (kind === 'hung disk') {
    node.hangDisk(random.pick(HANGS))
    return () => node.resumeDisk()
  }

  const others = simulation.nodes.filter((other) => other !== node)
  if (others.length === 0) return null
  for (const other of kind === 'lasting isolation' ? others : [random.pick(others)]) {
    links.cut(node.host, other.host)
    if (kind !== 'lasting one-way cut') links.cut(other.host, node.host)
  }

  const hasSlowSyncs =
    kind === 'lasting isolation' && simulation.random.stream('slow syncs').chance(SLOW_SYNC_SHARE)
  if (hasSlowSyncs) simulation.transcript.note('nemesis', `every sync takes ${SLOW_SYNC_MS} ms`)
  for (const one of simulation.nodes) one.slowSyncMs = hasSlowSyncs ? SLOW_SYNC_MS : 0
  return () => {
    links.heal()
    for (const one of simulation.nodes) one.slowSyncMs = 0
  }
}
