/**
 * Disk faults: a full disk, I/O errors, latency and corruption.
 *
 * A node that halts on a fault is restarted with a working disk. Corruption is injected only while the
 * machine is off, because the page cache would hide it, and only into segments below the recovery point,
 * where CRCs detect it. `heal` reverts undetected corruption, as a disk scrub would, so that replicas can be
 * compared.
 */
import type { DiskErrorCode } from '../../runtime/disk.ts'
import type { DiskFault, DiskOperation, MemoryDisk } from '../../runtime/memory/memory-disk.ts'
import type { SimulatedNode } from '../simulated-node.ts'
import { withoutFaults } from '../without-faults.ts'
import type { FaultContext } from './fault-context.ts'
import { flushedSegments } from './flushed-segments.ts'
import { patrolRead } from './patrol-read.ts'

export const DISK_FAULTS = [
  'full disk',
  'disk error',
  'failed sync',
  'short write',
  'stale read',
  'dead disk',
  'slow disk',
  'bit rot',
  'zeroed page',
  'misdirected write',
  'no room for names',
  'no descriptors',
] as const

export type DiskFaultKind = (typeof DISK_FAULTS)[number]
type CorruptionKind = Extract<DiskFaultKind, 'bit rot' | 'zeroed page' | 'misdirected write'>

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
const PATROL = { retryMs: 0, requestTimeoutMs: 2_000, connectTimeoutMs: 1_000 }
const PATROL_PAUSE_MS = 300
const FREE_BYTES_MAX = 20_000
const SLOW_MS_MAX = 2_000
const PAGE_BYTES = 4_096
const SECTOR_BYTES = 512
/** Longer than the part of a batch header that other batches may share. */
const TRACE_BYTES = 64

interface CorruptRange {
  readonly node: SimulatedNode
  readonly disk: MemoryDisk
  readonly path: string
  readonly position: number
  readonly before: Buffer
  /** The corrupt bytes and their surroundings. `heal` uses them to check that the file was not rewritten. */
  readonly trace: { readonly position: number; readonly bytes: Buffer }
}

export class DiskFaults {
  readonly #context: FaultContext
  readonly #corruptRanges: CorruptRange[] = []
  /** The partitions with a corrupted replica. */
  readonly #patrolled = new Set<string>()

  constructor(context: FaultContext) {
    this.#context = context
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
        return await this.#failOnce(node, 'read', { kind: 'stale-read' })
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
      case 'bit rot':
      case 'zeroed page':
      case 'misdirected write':
        node.losePower()
        return await this.#repairAndRestart(node, this.#corrupt(kind, node))
    }
  }

  /** Ends every disk fault. */
  heal(): void {
    this.#patrolled.clear()
    for (const node of this.#context.simulation.nodes) node.repairDisk()
    // Revert in reverse order, because corruptions may overlap.
    for (const { node, disk, path, position, before, trace } of this.#corruptRanges.splice(0).reverse()) {
      if (node.disk !== disk || disk.status(path) === null) continue
      const found = bytesOf(disk, path, trace.position, trace.bytes.length)
      if (found.equals(trace.bytes)) disk.corrupt(path, position, before)
    }
  }

  /** Fails the next `operation`. A later fault on the same disk replaces this one. */
  async #failOnce(node: SimulatedNode, operation: DiskOperation, fault: DiskFault): Promise<boolean> {
    let isInjected = false
    const failOnce: MemoryDisk['fault'] = (called) => {
      if (isInjected || called !== operation) return null
      isInjected = true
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

  async #repairAndRestart(node: SimulatedNode, isInjected = true): Promise<boolean> {
    node.repairDisk()
    await this.#context.restart([node])
    return isInjected
  }

  #corrupt(kind: CorruptionKind, node: SimulatedNode): boolean {
    // Another fault may be active on this disk.
    return withoutFaults(node.disk, () => this.#corruptSegment(kind, node))
  }

  #corruptSegment(kind: CorruptionKind, node: SimulatedNode): boolean {
    const { random, atlas, corruptions, simulation } = this.#context
    const { disk } = node
    const segments = flushedSegments(disk)
    if (segments.length === 0) return false
    const { directory, path, sizeBytes } = random.pick(segments)
    if (!atlas.tryCorrupt(node.id, directory)) return false
    corruptions.push({ atMs: simulation.queue.nowMs, node: node.id, topicPartition: directory })
    const position = random.below(sizeBytes)
    const corrupt = this.#corruptBytes(kind, disk, path, position, sizeBytes)
    const before = bytesOf(disk, path, corrupt.position, corrupt.bytes.length)
    disk.corrupt(path, corrupt.position, corrupt.bytes)
    const tracePosition = Math.max(0, corrupt.position - TRACE_BYTES)
    const traceEnd = Math.max(TRACE_BYTES, corrupt.position + corrupt.bytes.length)
    const trace = {
      position: tracePosition,
      bytes: bytesOf(disk, path, tracePosition, traceEnd - tracePosition),
    }
    this.#corruptRanges.push({ node, disk, path, before, position: corrupt.position, trace })
    if (before.equals(corrupt.bytes)) return false
    if (this.#patrolled.size === 0) void this.#patrol()
    this.#patrolled.add(directory)
    return true
  }

  /** Reads the corrupted partitions from their leaders repeatedly until `heal`. */
  async #patrol(): Promise<void> {
    const client = this.#context.simulation.client('patrol', PATROL)
    do {
      await this.#context.pause(PATROL_PAUSE_MS)
      for (const directory of this.#patrolled) await patrolRead(client, directory)
    } while (this.#patrolled.size > 0)
    await client.close()
  }

  #corruptBytes(
    kind: CorruptionKind,
    disk: MemoryDisk,
    path: string,
    at: number,
    sizeBytes: number,
  ): { readonly position: number; readonly bytes: Buffer } {
    const { random } = this.#context
    const within = (unitBytes: number) => {
      const position = Math.floor(at / unitBytes) * unitBytes
      return { position, length: Math.min(unitBytes, sizeBytes - position) }
    }
    switch (kind) {
      case 'bit rot': {
        const bytes = bytesOf(disk, path, at, 1)
        bytes.writeUInt8(bytes.readUInt8(0) ^ (1 << random.below(8)), 0)
        return { position: at, bytes }
      }
      case 'zeroed page': {
        const { position, length } = within(PAGE_BYTES)
        return { position, bytes: Buffer.alloc(length) }
      }
      case 'misdirected write': {
        const { position, length } = within(SECTOR_BYTES)
        const other = random.pick(flushedSegments(disk))
        const bytes = Buffer.alloc(length)
        // A batch does not name its partition, so a foreign batch at a matching offset would be undetectable.
        // Write zeros instead.
        if (position === 0 && nameOf(other.path) === nameOf(path)) return { position, bytes }
        bytesOf(disk, other.path, 0, length).copy(bytes)
        return { position, bytes }
      }
    }
  }
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

function bytesOf(disk: MemoryDisk, path: string, position: number, length: number): Buffer {
  const file = disk.open(path, 'read')
  const bytes = Buffer.alloc(length)
  const got = file.readSync(bytes, 0, length, position)
  file.close()
  return bytes.subarray(0, got)
}
