/** Operations on the metadata quorum's files. */

import {
  decodeQuorumState,
  QuorumStateFile,
  readQuorumState,
} from '../../../src/broker/quorum/log/quorum-state-file.ts'
import { openRaftQuorum } from '../../../src/broker/quorum/open-raft-quorum.ts'
import {
  defaultQuorumTimeouts,
  type QuorumWorld,
  type RaftQuorumOptions,
} from '../../../src/broker/quorum/raft-quorum-options.ts'
import { encodeMetadataRecord } from '../../../src/protocol/stored/metadata.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { readSmallFile } from '../../../src/storage/atomic-file.ts'
import { catchDiskError } from '../../../src/storage/disk-errors.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { noopListener } from '../../../src/storage/log/log-listener.ts'
import { MetadataSnapshots, snapshotBatches } from '../../../src/storage/log/metadata-snapshots.ts'
import { MemoryNetwork } from '../../broker/quorum/support/memory-peers.ts'
import { retain } from '../../storage/support/cleaning.ts'
import { appendAgain, type Operation, prepareLogs } from './operation.ts'
import type { Scene } from './scene.ts'

const FOLDER = '/data/t-0'

export const vote: Operation = {
  async prepare(scene) {
    await prepareLogs(scene)
    await writeVotes(scene, [1])
  },
  run: (scene) => writeVotes(scene, [2, 3]),
  check(scene) {
    const noted = Number(scene.ledger.notes.get('epoch'))
    const state = readQuorumState(scene.world.disk, FOLDER, 0, false)
    if (state.epoch < noted || state.epoch > 4 || state.votedFor?.id !== state.epoch % 3)
      throw new Error(`epoch ${noted} was announced, but the file holds ${JSON.stringify(state)}`)
    const content = readSmallFile(scene.world.disk, `${FOLDER}/quorum-state`)
    if (content === null || decodeQuorumState(content) === null) throw new Error('the file is torn')
  },
  async again(scene) {
    await writeVotes(scene, [4])
    if (scene.ledger.notes.get('epoch') !== '4') throw new Error('no vote can be written')
  },
}

function worldOf(scene: Scene): QuorumWorld {
  const { clock, disk, random } = scene.world
  return { clock, disk, random, log: silentLog, peers: new MemoryNetwork(clock).peersOf('node-1') }
}

/** Writes one vote for each of a series of elections. */
async function writeVotes(scene: Scene, epochs: readonly number[]): Promise<void> {
  if (scene.log() === null) return
  const file = new QuorumStateFile(worldOf(scene), FOLDER, (error) => scene.errors.push(error.message))
  for (const epoch of epochs) {
    const votedFor = { id: epoch % 3, directoryId: 'AAAAAAAAAAAAAAAAAAAAAA' }
    file.write({ epoch, votedFor, leaderId: null }, () => scene.ledger.notes.set('epoch', String(epoch)))
    await scene.pass(15)
  }
  // A write that hits a full disk is retried after a delay.
  await scene.pass(600)
  file.close()
}

const values = (count: number): Buffer[] =>
  Array.from({ length: count }, (_, index) =>
    encodeMetadataRecord({
      type: 'ConfigRecord',
      value: { resourceType: 2, resourceName: 't', name: `setting ${index}`, value: '.'.repeat(200) },
    }),
  )

const snapshotsOf = (scene: Scene): MetadataSnapshots =>
  new MetadataSnapshots(scene.world.disk, FOLDER, () => scene.world.clock.nowMs)

/** If the log starts after the newest snapshot ends, records were lost. */
function checkSnapshots(scene: Scene): void {
  const latest = snapshotsOf(scene).latest()
  const noted = Number(scene.ledger.notes.get('snapshot') ?? 0)
  const endOffset = latest?.endOffset ?? 0
  const log = scene.log()
  if (endOffset < noted) throw new Error(`the snapshot at ${noted} is gone`)
  if (log === null || log.logStartOffset > endOffset)
    throw new Error(`the log begins at ${log?.logStartOffset}, the newest snapshot ends at ${endOffset}`)
  if (latest !== null && latest.values.length !== Math.min(endOffset, 5))
    throw new Error(`the snapshot holds ${latest.values.length} records`)
}

export const snapshot: Operation = {
  setting: {
    config: { segmentBytes: 1_000, indexIntervalBytes: 300, fileDeleteDelayMs: 20, deletes: false },
  },
  async prepare(scene) {
    await prepareLogs(scene)
    await writeSnapshot(scene, 2)
  },
  run: (scene) => writeSnapshot(scene, 4),
  check: checkSnapshots,
  async again(scene) {
    await writeSnapshot(scene, 5)
    if (scene.ledger.notes.get('snapshot') !== '5') throw new Error('no snapshot can be written')
    await appendAgain(scene)
  },
}

/** Follows the broker's order: write the snapshot, delete the log prefix, delete older snapshots. */
async function writeSnapshot(scene: Scene, endOffset: number): Promise<void> {
  const snapshots = snapshotsOf(scene)
  const writing = snapshots.write(endOffset, 1, values(endOffset), 0).then(
    () => {
      scene.ledger.notes.set('snapshot', String(endOffset))
      return true
    },
    (error: Error) => {
      scene.errors.push(error.message)
      return false
    },
  )
  await scene.pass(20)
  const log = scene.log()
  if (!(await writing) || log === null || scene.failures.length > 0) return
  scene.ledger.dropping(0, endOffset)
  log.setHighWatermark(log.logEndOffset)
  log.deleteRecordsBefore(endOffset)
  const failure = catchDiskError(() => snapshots.removeOlderThan({ endOffset, epoch: 1 }))
  if (failure !== null) scene.errors.push(failure.message)
  retain(scene.world, log)
  void scene.world.manager.checkpoint()
  await scene.pass(60)
}

const INSTALLED = 50
/** The only voter. */
const OPTIONS: RaftQuorumOptions = {
  clusterId: 'cluster',
  nodeId: 1,
  directoryId: 'AAAAAAAAAAAAAAAAAAAAAA',
  voters: [{ id: 1, host: 'node-1', port: 1 }],
  listener: null,
  listenerName: 'CONTROLLER',
  tls: null,
  timeouts: defaultQuorumTimeouts,
  bytesBetweenSnapshots: () => Number.POSITIVE_INFINITY,
  snapshotIntervalMs: () => 0,
}

export const installation: Operation = {
  prepare: prepareLogs,
  run: (scene) => install(scene, INSTALLED),
  check: checkSnapshots,
  async again(scene) {
    await install(scene, 2 * INSTALLED)
    if (scene.log()?.logStartOffset !== 2 * INSTALLED) throw new Error('no snapshot can be installed')
    await appendAgain(scene)
  },
}

/** Installs a snapshot, like a follower that is behind its leader's log start offset. */
async function install(scene: Scene, endOffset: number): Promise<void> {
  const snapshots = snapshotsOf(scene)
  const id = { endOffset, epoch: 3 }
  const bytes = Buffer.concat([...snapshotBatches(3, values(5), 0, scene.world.clock.nowMs)])
  const middle = bytes.length >> 1
  const keeping = (async () => {
    await snapshots.writeFetchedChunk(id, 0, bytes.subarray(0, middle))
    await snapshots.writeFetchedChunk(id, middle, bytes.subarray(middle))
    return await snapshots.installFetched(id)
  })().then(
    (kept) => kept !== null,
    (error: Error) => {
      scene.errors.push(error.message)
      return false
    },
  )
  await scene.pass(20)
  const log = scene.log()
  if (!(await keeping) || log === null || log.isOffline) return
  scene.ledger.notes.set('snapshot', String(endOffset))
  scene.ledger.truncating(0, 0)
  scene.ledger.dropping(0, endOffset)
  log.truncateFullyAndStartAt(endOffset, () => {})
  await scene.pass(60)
}

/** Opens the quorum as broker startup does. Returns whether it can participate. */
async function openQuorum(scene: Scene, log: Log): Promise<boolean> {
  let isOpen = false
  const storage = { log, snapshots: snapshotsOf(scene), folder: FOLDER }
  openRaftQuorum(OPTIONS, storage, worldOf(scene)).then(
    () => {
      isOpen = true
    },
    (error: Error) => scene.errors.push(error.message),
  )
  await scene.pass(60)
  return isOpen
}

export const startDuringVote: Operation = {
  ...vote,
  async prepare(scene) {
    await vote.prepare(scene)
    // The file is renamed, but the directory is not synced when the broker stops.
    scene.world.disk.fault = (operation) => (operation === 'syncDirectory' ? 'EIO' : null)
    await writeVotes(scene, [2])
    scene.world.disk.fault = () => null
    await scene.world.stop()
    scene.errors.length = 0
  },
  async run(scene) {
    await scene.start()
    const log = scene.log()
    // From now on the node repeats this vote in its responses.
    if (log !== null && (await openQuorum(scene, log))) scene.ledger.notes.set('epoch', '2')
    scene.follow(0)
  },
}

export const startDuringInstallation: Operation = {
  ...installation,
  async prepare(scene) {
    await prepareLogs(scene)
    // The snapshot is renamed, but the directory is not synced.
    scene.world.disk.fault = (operation) => (operation === 'syncDirectory' ? 'EIO' : null)
    await install(scene, INSTALLED)
    scene.world.disk.fault = () => null
    scene.world.kill()
    scene.errors.length = 0
    if (snapshotsOf(scene).latest()?.endOffset !== INSTALLED) throw new Error('no snapshot was interrupted')
    scene.ledger.truncating(0, 0)
    scene.ledger.dropping(0, INSTALLED)
  },
  async run(scene) {
    await scene.start()
    const log = scene.log()
    if (log === null || log.isOffline) return
    // The snapshot replaces these records, so the ledger no longer requires them.
    log.setListener(noopListener)
    await openQuorum(scene, log)
    scene.follow(0)
  },
}
