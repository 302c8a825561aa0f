/**
 * Corrupts everything but the partitions' segments: indexes, checkpoints, snapshots, the quorum's files and the metadata log.
 *
 * A node must get over one flipped bit by itself. After larger damage it may refuse to start, and the operator then
 * follows the remedy in its message. A refusal without a remedy leaves the node down, and fails the run.
 */

import { QUORUM_STATE_FILE } from '../../broker/quorum/log/quorum-state-file.ts'
import { BATCH_HEADER_BYTES } from '../../protocol/records/batch.ts'
import { joinPath } from '../../runtime/disk.ts'
import type { MemoryDisk } from '../../runtime/memory/memory-disk.ts'
import { CLOCK_JUMP_FILE } from '../../storage/directories/clock-jump-file.ts'
import { METADATA_LOG_NAME } from '../../storage/directories/partition-dir-names.ts'
import { parseSnapshotFileName } from '../../storage/log/metadata-snapshots.ts'
import { digestOf } from '../altered-batches.ts'
import { contentOf } from '../observers/replica-tracker.ts'
import { DATA, type SimulatedNode } from '../simulated-node.ts'
import { withoutFaults } from '../without-faults.ts'
import type { FaultContext } from './fault-context.ts'
import { recoveryPointOf } from './flushed-segments.ts'
import { emptyMetadataLog } from './operator-faults.ts'
import { storedBatches } from './segment-faults.ts'

export const FILE_FAULTS = [
  'bit rot in files',
  'bit rot in metadata',
  'garbled metadata',
  'garbled vote',
] as const

export type FileFaultKind = (typeof FILE_FAULTS)[number]

const FILES_MAX = 4
const GARBLED_BYTES = 8
/** Of the faults in the metadata of a node that has snapshots. */
const SNAPSHOT_SHARE = 0.5
const STOP_MS_MAX = 10_000
const VOTE_PATH = joinPath(DATA, METADATA_LOG_NAME, QUORUM_STATE_FILE)
const REMEDY = `Move ${joinPath(DATA, METADATA_LOG_NAME)} out of the log directory and create it empty`

export class FileFaults {
  readonly #context: FaultContext
  /** By node id. */
  readonly #garbledVotes = new Set<number>()

  constructor(context: FaultContext) {
    this.#context = context
    context.simulation.transcript.errorListeners.push((host, _, { reason }) => {
      const node = context.simulation.nodes.find((one) => one.host === host)
      if (node !== undefined && String(reason).includes(REMEDY)) void this.#followRemedy(node)
    })
  }

  /** Resolves when the node was started again. Returns false if it had no effect. */
  async inject(kind: FileFaultKind, node: SimulatedNode): Promise<boolean> {
    const { random } = this.#context
    // Most of these files are read only at startup, and some only after a graceful shutdown.
    const end = random.pick(['stop', 'power loss', kind === 'garbled vote' ? 'stop' : 'none'])
    if (end === 'stop') await Promise.race([node.stop(), this.#context.pause(STOP_MS_MAX)])
    if (end !== 'none') node.losePower()

    const isInjected = withoutFaults(node.disk, () => {
      if (kind === 'bit rot in files') return this.#flipInFiles(node)
      if (kind === 'garbled vote') return this.#garbleVote(node)
      const isGarbled = kind === 'garbled metadata'
      const snapshots = this.#unalteredFiles(node).filter(isSnapshot)
      if (snapshots.length === 0 || !random.chance(SNAPSHOT_SHARE))
        return this.#alterMetadata(node, isGarbled)
      const path = random.pick(snapshots)
      if (isGarbled) return this.#garbleSnapshot(node, path)
      this.#flipBit(node, path)
      return true
    })
    if (end !== 'none') await this.#context.restart([node])
    return isInjected
  }

  #unalteredFiles({ id, disk }: SimulatedNode): string[] {
    const { atlas, corruption } = this.#context
    const altered = [...corruption.alteredFiles, ...corruption.garbledSnapshots]
    return filesIn(disk, DATA).filter(
      (path) =>
        !(atlas.protectsDisks && path.endsWith(CLOCK_JUMP_FILE)) &&
        !altered.some((file) => file.node === id && file.path === path),
    )
  }

  #flipInFiles(node: SimulatedNode): boolean {
    const { random } = this.#context
    // Choose the kind first, or the many indexes would get nearly every flip.
    const kinds = [...Map.groupBy(this.#unalteredFiles(node), kindOf).values()]
    if (kinds.length === 0) return false

    for (const path of new Set(Array.from({ length: FILES_MAX }, () => random.pick(random.pick(kinds)))))
      this.#flipBit(node, path)
    return true
  }

  #flipBit({ id, host, disk }: SimulatedNode, path: string): void {
    const { random, corruption, simulation } = this.#context
    const position = random.below(disk.status(path)?.sizeBytes ?? 0)
    const bit = random.below(8)
    disk.flipBit(path, position, bit)
    const byte = contentOf(disk, path, position, position + 1)?.[0]
    corruption.alteredFiles.push({ node: id, path, position, byte, untilMs: Number.POSITIVE_INFINITY })
    simulation.transcript.note('nemesis', `flips bit ${bit} of byte ${position} of ${path} on ${host}`)
  }

  /** The voter gives up its log, unless that and another snapshot can stand in for the file. */
  #garbleSnapshot({ id, host, disk }: SimulatedNode, path: string): boolean {
    const { random, atlas, corruption, simulation } = this.#context
    if (!atlas.tryWipe(id)) return false
    const position = random.below((disk.status(path)?.sizeBytes ?? 0) - GARBLED_BYTES)
    disk.corrupt(path, position, random.bytes(GARBLED_BYTES))
    corruption.garbledSnapshots.push({ node: id, path })
    simulation.transcript.note('nemesis', `garbles byte ${position} of ${path} on ${host}`)
    return true
  }

  #alterMetadata(node: SimulatedNode, isGarbled: boolean): boolean {
    const { random, atlas, corruption, simulation } = this.#context
    const batches = storedBatches(node, METADATA_LOG_NAME)
    if (batches.length === 0) return false
    const batch = random.pick(batches)
    const { path, position, original, ...fields } = batch
    if (!contentOf(node.disk, path, position, position + original.length)?.equals(original)) return false

    const altered = Buffer.from(original)
    const at = random.below(random.pick([BATCH_HEADER_BYTES, original.length - GARBLED_BYTES]))
    if (isGarbled) {
      // Above the recovery point this would look like a torn write. Below it, the voter gives up its log.
      if (batch.lastOffset >= recoveryPointOf(node.disk, METADATA_LOG_NAME) || !atlas.tryWipe(node.id))
        return false
      random.bytes(GARBLED_BYTES).copy(altered, at)
    } else altered.writeUInt8(altered.readUInt8(at) ^ (1 << random.below(8)), at)

    node.disk.corrupt(path, position, altered)
    node.alterations.push({ ...batch, altered })
    corruption.metadataAlterations.push({
      ...fields,
      atMs: simulation.queue.nowMs,
      node: node.id,
      digest: digestOf(altered),
    })
    simulation.transcript.note(
      'nemesis',
      `alters byte ${at} of metadata batch ${batch.baseOffset} on ${node.host}`,
    )
    return true
  }

  #garbleVote({ id, disk }: SimulatedNode): boolean {
    const { atlas } = this.#context
    if (disk.status(VOTE_PATH) === null || !atlas.tryWipe(id)) return false
    this.#garbledVotes.add(id)
    disk.corrupt(VOTE_PATH, 0, Buffer.alloc(GARBLED_BYTES))
    return true
  }

  /** Reads the file, because an older copy of the disk can bring the zeros back after the remedy. */
  #hasGarbledVote({ id, disk }: SimulatedNode): boolean {
    const start = withoutFaults(disk, () => contentOf(disk, VOTE_PATH, 0, GARBLED_BYTES))
    return this.#garbledVotes.has(id) && start?.includes(0) === true
  }

  async #followRemedy(node: SimulatedNode): Promise<void> {
    const { simulation } = this.#context
    await this.#context.pause(0)
    // No smaller fault may cost a node its metadata log.
    if (!this.#hasGarbledVote(node)) return
    simulation.transcript.note('operator', `empties the metadata log of ${node.host}`)
    node.kill()
    withoutFaults(node.disk, () => emptyMetadataLog(node.disk))
    this.#context.start(node)
  }
}

/** The files that are not empty, without the segments. */
function filesIn(disk: MemoryDisk, directory: string): string[] {
  return disk.list(directory).flatMap(({ name, kind }) => {
    const path = joinPath(directory, name)
    if (kind === 'directory') return filesIn(disk, path)
    return name.includes('.log') || disk.status(path)?.sizeBytes === 0 ? [] : [path]
  })
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

function kindOf(path: string): string {
  return nameOf(path).replaceAll(/\d/g, '')
}

function isSnapshot(path: string): boolean {
  return parseSnapshotFileName(nameOf(path)) !== null
}
