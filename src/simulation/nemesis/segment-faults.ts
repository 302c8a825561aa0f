/**
 * Alters the synced batches of partitions. Nothing reverts that: the brokers must find it, by a read or by their
 * background check, and repair it from each other.
 *
 * A bit may flip in any committed batch, also while its node runs. Larger damage stays below the recovery point,
 * because above it a broker cannot tell it from a torn write. The promise covers it only as a shortened log.
 */

import { assert } from '../../common/assert.ts'
import { topicByName } from '../../coordination/metadata/image/image.ts'
import { BATCH_HEADER_BYTES, baseOffset, batchSizeBytes } from '../../protocol/records/batch.ts'
import { joinPath } from '../../runtime/disk.ts'
import type { LogFields } from '../../runtime/log.ts'
import { inspectDirectory } from '../../storage/directories/directory-inspection.ts'
import { parseSegmentFileName } from '../../storage/segment/segment-names.ts'
import { alterationsInPlace, digestOf } from '../altered-batches.ts'
import type { AlteredBatch } from '../observers/observed-batch.ts'
import { contentOf, isSameBatch, originalContentOf, validBatches } from '../observers/replica-tracker.ts'
import { DATA, type SimulatedNode } from '../simulated-node.ts'
import { readingSynced, withoutFaults } from '../without-faults.ts'
import type { FaultContext } from './fault-context.ts'
import { flushedSegments } from './flushed-segments.ts'
import { PartitionCopies, parseTopicPartition } from './partition-copies.ts'
import { patrolRead } from './patrol-read.ts'

export const SEGMENT_FAULTS = [
  'bit rot',
  'bit rot on all',
  'bit rot in a repair',
  'crash in a repair',
  'zeroed page',
  'misdirected write',
] as const

export type SegmentFaultKind = (typeof SEGMENT_FAULTS)[number]

type StoredBatch = Omit<AlteredBatch, 'altered'>

const PATROL = { retryMs: 0, requestTimeoutMs: 2_000, connectTimeoutMs: 1_000 }
const PATROL_PAUSE_MS = 300
/** The other alterations are left to the background check. */
const PATROLLED_SHARE = 0.7
/** A patrol starts up to this many offsets before the altered batch. */
const PATROL_LEAD_MAX = 8
const FLIPS_MAX = 3
/** Headers are a small part of a log, and the hardest to repair. */
const HEADER_SHARE = 0.5
const PAGE_BYTES = 4_096
const SECTOR_BYTES = 512
const DETECTION_MS_MAX = 3_000
const CORRUPTION_REPORT = /^The log of (\S+) is corrupt/
const DIFFERENCE_REPORT = /^The replicas of (\S+) on brokers/
/** A repair takes a few round trips and syncs. */
const REPAIR_MS_MAX = 10

export class SegmentFaults {
  readonly #context: FaultContext
  readonly #patrolled = new Map<AlteredBatch, SimulatedNode>()
  #isPatrolling = false
  /** The partitions in which a misdirected write has left another log's valid batches at overwritten offsets. */
  readonly #withFittingBatches = new Set<string>()
  readonly #onNextReport = new Map<SimulatedNode, () => void>()

  constructor(context: FaultContext) {
    this.#context = context
    context.simulation.transcript.errorListeners.push((host, event, fields) =>
      this.#onError(host, event, fields),
    )
  }

  /** Resolves when the nodes that it stopped were started again. Returns false if it had no effect, and `bit rot` if no repair was hit. */
  async inject(kind: SegmentFaultKind, node: SimulatedNode): Promise<boolean | 'bit rot'> {
    const { random, simulation } = this.#context
    if (kind === 'zeroed page' || kind === 'misdirected write') {
      node.losePower()
      const isInjected = withoutFaults(node.disk, () => this.#overwrite(kind, node))
      await this.#context.restart([node])
      return isInjected
    }

    const { partitions } = withoutFaults(node.disk, () => inspectDirectory(node.disk, DATA))
    if (partitions.length === 0) return false
    const partition = random.pick(partitions)
    const nodes = kind === 'bit rot on all' ? simulation.nodes : [node]
    if (!this.#flipBits(nodes, partition)) return false
    if (kind === 'bit rot' || kind === 'bit rot on all') {
      // Recovery then meets the flipped bits first, and no cache hides them.
      if (random.chance(0.5)) await this.#crash(nodes)
      return true
    }

    if (!(await this.#awaitRepair(node))) return 'bit rot'
    if (kind === 'bit rot in a repair') return this.#flipBits(simulation.nodes, partition) || 'bit rot'
    await this.#crash(random.pick([[node], [node], [random.pick(simulation.nodes)], simulation.nodes]))
    return true
  }

  /**
   * Resolves when no replica has an altered batch any more. For another log's batches that fit, the guarantees promise only
   * a report.
   */
  async awaitRepaired(): Promise<void> {
    const { simulation, corruption } = this.#context
    for (const name of new Set(corruption.alterations.map(({ topicPartition }) => topicPartition)))
      while (!new PartitionCopies(simulation.nodes, name).isRepaired) {
        if (this.#withFittingBatches.has(name) && corruption.differences.includes(name)) {
          simulation.transcript.note(
            'nemesis',
            `${name} keeps another log's batches, as the brokers reported`,
          )
          corruption.withForeignBatches.push(name)
          break
        }
        await this.#context.pause(PATROL_PAUSE_MS)
      }
    this.#patrolled.clear()
  }

  /** A repair may end between two observations, so the reports come from the brokers' logs. */
  #onError(host: string, event: string, { reason }: LogFields): void {
    const { simulation, corruption } = this.#context
    const differing = DIFFERENCE_REPORT.exec(event)?.[1]
    if (differing !== undefined) corruption.differences.push(differing)
    const topicPartition = CORRUPTION_REPORT.exec(event)?.[1]
    const node = simulation.machines.find((one) => one.host === host)
    if (topicPartition === undefined || node === undefined) return
    corruption.reports.push({
      atMs: simulation.queue.nowMs,
      node: node.id,
      topicPartition,
      reason: String(reason),
      isAltered: alterationsInPlace(node, topicPartition).length > 0,
    })
    this.#onNextReport.get(node)?.()
  }

  /** Resolves at a random moment of the node's next repair. Returns false if none begins. */
  async #awaitRepair(node: SimulatedNode): Promise<boolean> {
    const reported = new Promise<boolean>((resolve) => this.#onNextReport.set(node, () => resolve(true)))
    if (!(await Promise.race([reported, this.#context.pause(DETECTION_MS_MAX)]))) return false
    await this.#context.pause(this.#context.random.between(0, REPAIR_MS_MAX))
    return true
  }

  async #crash(nodes: readonly SimulatedNode[]): Promise<void> {
    for (const node of nodes) {
      this.#context.simulation.transcript.note('nemesis', `crashes ${node.host}`)
      if (this.#context.random.chance(0.7)) node.losePower()
      else node.kill()
    }
    await this.#context.restart(nodes)
  }

  #flipBits(nodes: readonly SimulatedNode[], partition: string): boolean {
    let isInjected = false
    for (const node of nodes)
      for (let left = this.#context.random.below(FLIPS_MAX); left >= 0; left--)
        isInjected = this.#flipBit(node, partition) || isInjected
    return isInjected
  }

  #flipBit(node: SimulatedNode, partition: string): boolean {
    const { random, simulation } = this.#context
    const batches = storedBatches(node, partition)
    if (batches.length === 0) return false
    const batch = random.pick(batches)
    const at = random.below(random.chance(HEADER_SHARE) ? BATCH_HEADER_BYTES : batch.original.length)
    const copies = new PartitionCopies(simulation.nodes, partition)
    const altered = Buffer.from(batch.original)
    altered.writeUInt8(altered.readUInt8(at) ^ (1 << random.below(8)), at)
    if (copies.isCompacted && movesWithinGap(batches, batch, baseOffset(altered, 0), copies)) return false
    return this.#alter(node, copies, [{ ...batch, altered }])
  }

  #overwrite(kind: 'zeroed page' | 'misdirected write', node: SimulatedNode): boolean {
    const { random, simulation } = this.#context
    const segments = flushedSegments(node.disk)
    if (segments.length === 0) return false
    const { directory, path, sizeBytes } = random.pick(segments)
    const unitBytes = kind === 'zeroed page' ? PAGE_BYTES : SECTOR_BYTES
    const start = Math.floor(random.below(sizeBytes) / unitBytes) * unitBytes
    const end = Math.min(start + unitBytes, sizeBytes)
    const content = (contentOf(node.disk, path) as Buffer).fill(0, start, end)
    const copies = new PartitionCopies(simulation.nodes, directory)

    const overwritten = storedBatches(node, directory).filter(
      (batch) =>
        batch.path === path && batch.position < end && batch.position + batch.original.length > start,
    )

    const source = random.pick(segments).path
    const foreign = contentOf(node.disk, source, 0, end - start) ?? Buffer.alloc(0)
    // A batch does not name its partition, and any log may have gaps from an earlier compaction. So only a comparison of the
    // replicas finds a foreign batch at one of the overwritten offsets.
    const isOverwritten = (offset: number): boolean =>
      offset >= baseOffsetOf(path) && overwritten.some(({ lastOffset }) => offset <= lastOffset)
    const firstMayFit = start === 0 && (copies.isCompacted || isOverwritten(baseOffsetOf(source)))
    const isMisdirected = kind === 'misdirected write' && !firstMayFit
    if (isMisdirected) foreign.copy(content, start)

    const batches = overwritten
      .map((batch) => ({
        ...batch,
        altered: content.subarray(batch.position, batch.position + batch.original.length),
      }))
      .filter(({ original, altered }) => !original.equals(altered))
    if (batches.length === 0 || !this.#alter(node, copies, batches)) return false

    // A batch at the start of the file also fits if it has as many offsets as the corrupt range. Recovery corrects its base offset.
    const mayFit = [...validBatches(foreign)].some((batch) => start === 0 || isOverwritten(batch.baseOffset))
    if (isMisdirected && mayFit) this.#withFittingBatches.add(directory)
    return true
  }

  #alter(node: SimulatedNode, copies: PartitionCopies, batches: readonly AlteredBatch[]): boolean {
    const { random, atlas, corruption, simulation } = this.#context
    // The cached bytes differ if the batch is altered already, or if a truncation is not synced yet.
    const isUntouched = ({ path, position, original }: AlteredBatch): boolean =>
      contentOf(node.disk, path, position, position + original.length)?.equals(original) === true
    if (!withoutFaults(node.disk, () => batches.every(isUntouched))) return false
    if (!atlas.tryAlter(node.id, copies, batches)) return false
    this.#context.noteRewrittenFiles()

    for (const batch of batches) {
      const { path, position, original, altered, ...fields } = batch
      node.disk.corrupt(path, position, altered)
      node.alterations.push(batch)
      corruption.alterations.push({
        ...fields,
        atMs: simulation.queue.nowMs,
        node: node.id,
        digest: digestOf(altered),
      })
      const at = altered.findIndex((byte, index) => byte !== original[index])
      simulation.transcript.note(
        'nemesis',
        `alters byte ${at} of batch ${batch.baseOffset}..${batch.lastOffset} at ${position} of ${path} on ${node.host}`,
      )
    }
    if (random.chance(PATROLLED_SHARE)) this.#patrolled.set(random.pick(batches), node)
    if (!this.#isPatrolling) void this.#patrol()
    return true
  }

  /** Reads each patrolled batch repeatedly, and once more after its repair. */
  async #patrol(): Promise<void> {
    const { simulation, random, corruption } = this.#context
    const client = simulation.client('patrol', PATROL)
    this.#isPatrolling = true
    do {
      await this.#context.pause(PATROL_PAUSE_MS)
      for (const [batch, node] of this.#patrolled) {
        const { topicPartition } = batch
        if (!alterationsInPlace(node, topicPartition).some((one) => isSameBatch(one, batch)))
          this.#patrolled.delete(batch)
        const topic = topicByName(node.image, parseTopicPartition(topicPartition).topic)
        const offset = Math.max(0, batch.baseOffset - random.below(PATROL_LEAD_MAX))
        if (topic !== undefined)
          corruption.served.push(...(await patrolRead(client, topicPartition, topic.id, offset)))
      }
    } while (this.#patrolled.size > 0)
    this.#isPatrolling = false
    await client.close()
  }
}

/**
 * Whether `offset` is wrong for `batch`, but in order with its neighbours. No broker can notice that in a compacted log, and the
 * guarantees list it. Uncommitted batches are no neighbours, because an election may truncate them.
 */
function movesWithinGap(
  batches: readonly StoredBatch[],
  batch: StoredBatch,
  offset: number,
  copies: PartitionCopies,
): boolean {
  const index = batches.indexOf(batch)
  const next = batches[index + 1]
  const limit = next !== undefined && copies.isCommitted(next) ? next.baseOffset : Number.POSITIVE_INFINITY
  const fits =
    offset > (batches[index - 1]?.lastOffset ?? -1) && offset + batch.lastOffset - batch.baseOffset < limit
  return offset !== batch.baseOffset && fits
}

/** The synced batches of the node's replica, in their original form. */
export function storedBatches(node: SimulatedNode, topicPartition: string): StoredBatch[] {
  const { disk } = node
  const directory = joinPath(DATA, topicPartition)
  if (disk.status(directory) === null) return []
  const altered = alterationsInPlace(node, topicPartition)
  const batchesIn = (path: string): StoredBatch[] => {
    const bytes = originalContentOf(disk, path, altered) as Buffer
    return [...validBatches(bytes)].map((batch) => {
      const original = bytes.subarray(batch.position, batch.position + batchSizeBytes(bytes, batch.position))
      return { ...batch, topicPartition, path, original }
    })
  }
  return readingSynced(disk, () =>
    disk
      .list(directory)
      .map(({ name }) => joinPath(directory, name))
      .filter((path) => path.endsWith('.log'))
      .sort()
      .flatMap(batchesIn),
  )
}

function baseOffsetOf(segmentPath: string): number {
  const name = parseSegmentFileName(segmentPath.slice(segmentPath.lastIndexOf('/') + 1))
  assert(name !== null, 'the path names a segment file')
  return name.offset
}
