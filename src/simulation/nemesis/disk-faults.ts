/**
 * Disk faults: a full disk, I/O errors and latency.
 *
 * A node that halts on a fault is restarted with a working disk.
 */
import type { DiskErrorCode } from '../../runtime/disk.ts'
import type { LogFields } from '../../runtime/log.ts'
import type { DiskFault, DiskOperation, MemoryDisk } from '../../runtime/memory/memory-disk.ts'
import type { SimulatedNode } from '../simulated-node.ts'
import type { FaultContext } from './fault-context.ts'

export const DISK_FAULTS = [
  'full disk',
  'disk error',
  'failed sync',
  'short write',
  'stale read',
  'dead disk',
  'slow disk',
  'no room for names',
  'no descriptors',
] as const

export type DiskFaultKind = (typeof DISK_FAULTS)[number]

const OPERATIONS: readonly DiskOperation[] = [
  'open',
  'read',
  'write',
  'truncate',
  'sync',
  'rename',
  'remove',
  'syncDirectory',
  'list',
]
const DEAD: MemoryDisk['fault'] = () => 'EIO'
/**
 * On a full disk, a directory cannot grow to take a new entry. Without descriptors, a process cannot open
 * anything.
 */
const EXHAUSTION_FAULTS: Readonly<Record<'no room for names' | 'no descriptors', MemoryDisk['fault']>> = {
  'no room for names': (operation) =>
    operation === 'rename' || operation === 'makeDirectory' ? 'ENOSPC' : null,
  'no descriptors': (operation) =>
    operation === 'open' || operation === 'list' || operation === 'syncDirectory' ? 'EMFILE' : null,
}
const FREE_BYTES_MAX = 20_000
const SLOW_MS_MAX = 2_000
/** Why a replica without a log leaves the ISR. */
const NO_LOG_REASON = 'no log directory can hold the log'

export class DiskFaults {
  readonly #context: FaultContext

  constructor(context: FaultContext) {
    this.#context = context
    context.simulation.transcript.errorListeners.push((host, _, fields) => this.#onError(host, fields))
  }

  #onError(host: string, { topic, partition, reason }: LogFields): void {
    const { simulation, missingLogs } = this.#context
    const node = simulation.machines.find((one) => one.host === host)
    if (reason !== NO_LOG_REASON || node === undefined) return
    // The broker needs no restart to create the log, so it may rejoin in any broker epoch.
    const topicPartition = `${topic}-${partition}`
    missingLogs.push({ atMs: simulation.queue.nowMs, node: node.id, topicPartition, brokerEpoch: -1n })
  }

  /** Resolves when the fault has ended. Returns false if it had no effect. */
  async inject(kind: DiskFaultKind, node: SimulatedNode): Promise<boolean> {
    const { random } = this.#context
    switch (kind) {
      case 'full disk':
        node.disk.capacityBytes = node.disk.usedBytes() + random.below(FREE_BYTES_MAX)
        await this.#context.downtime()
        node.disk.capacityBytes = Number.POSITIVE_INFINITY
        return true
      case 'disk error': {
        const operation = random.pick(OPERATIONS)
        return await this.#failOnce(node, operation, 'EIO')
      }
      case 'failed sync':
        return await this.#failOnce(node, 'sync', 'EIO')
      case 'short write': {
        const code: DiskErrorCode = random.chance(0.5) ? 'EIO' : 'ENOSPC'
        return await this.#failOnce(node, 'write', {
          kind: 'short-write',
          code,
          writtenBytes: random.below(500),
        })
      }
      case 'stale read':
        return await this.#failOnce(node, 'read', { kind: 'stale-read' }, (path) =>
          this.#recordStaleRead(node, path),
        )
      case 'dead disk':
        node.disk.fault = DEAD
        await this.#context.downtime()
        // The disk recovers only after a power cycle.
        node.losePower()
        return await this.#repairAndRestart(node)
      case 'no room for names':
      case 'no descriptors':
        return await this.#failTemporarily(node, EXHAUSTION_FAULTS[kind])
      case 'slow disk':
        node.slowDiskMs = random.between(1, SLOW_MS_MAX)
        await this.#context.downtime()
        node.slowDiskMs = 0
        return true
    }
  }

  #recordStaleRead(node: SimulatedNode, path: string): void {
    const { corruption, simulation } = this.#context
    const topicPartition = path.split('/').at(-2) ?? ''
    corruption.staleReads.push({ atMs: simulation.queue.nowMs, node: node.id, topicPartition })
  }

  /** Ends every disk fault. */
  heal(): void {
    for (const node of this.#context.simulation.nodes) node.repairDisk()
  }

  /** Fails the next `operation`. A later fault on the same disk replaces this one. */
  async #failOnce(
    node: SimulatedNode,
    operation: DiskOperation,
    fault: DiskFault,
    onInjected?: (path: string) => void,
  ): Promise<boolean> {
    let isInjected = false
    const failOnce: MemoryDisk['fault'] = (called, path) => {
      if (isInjected || called !== operation) return null
      isInjected = true
      onInjected?.(path)
      return fault
    }
    await this.#failTemporarily(node, failOnce)
    return isInjected
  }

  /** Applies `fault` for a random time, then restarts the node if it halted. Returns false on a dead disk. */
  async #failTemporarily(node: SimulatedNode, fault: MemoryDisk['fault']): Promise<boolean> {
    const { disk } = node
    if (disk.fault === DEAD) return false
    disk.fault = fault
    await this.#context.downtime()
    if (disk.fault !== fault) return true
    disk.fault = () => null
    this.#context.start(node)
    return true
  }

  async #repairAndRestart(node: SimulatedNode): Promise<boolean> {
    node.repairDisk()
    await this.#context.restart([node])
    return true
  }
}
