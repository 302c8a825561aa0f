/**
 * Loads the metadata snapshot, log and `quorum-state` into the initial state of a Raft node.
 *
 * A snapshot that is ahead of the log or contradicts it was being installed at shutdown, so the log restarts
 * after it. All loaded state is durable before the node contacts a peer. Loading fails with an
 * operator-facing error if continuing could undo committed state.
 */

import { continues } from '../../coordination/cluster-history.ts'
import { emptyImage } from '../../coordination/metadata/image/image.ts'
import { UNKNOWN_DIRECTORY, type Voter } from '../../coordination/raft/message.ts'
import type { RaftInitialState } from '../../coordination/raft/raft-node.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { MetadataCorruption } from './errors.ts'
import { type VotersAt, votersIn } from './log/metadata-batches.ts'
import { metadataLogChunks } from './log/metadata-log-reader.ts'
import { readQuorumState } from './log/quorum-state-file.ts'
import { corruptionOf, epochSpans } from './log/raft-log.ts'
import { type LoadedSnapshot, loadedSnapshot } from './log/snapshot-manager.ts'
import { RaftQuorum } from './raft-quorum.ts'
import type { QuorumStorage, QuorumWorld, RaftQuorumOptions } from './raft-quorum-options.ts'
import { noCodec, type PeerCodec } from './transport/peer-frames.ts'
import { VoterLog } from './voters/voter-log.ts'

/** The returned quorum contacts no peer before `start`. */
export async function openRaftQuorum(
  options: RaftQuorumOptions,
  storage: QuorumStorage,
  world: QuorumWorld,
): Promise<RaftQuorum> {
  const { log, snapshots, folder } = storage
  if (log.isOffline) throw new Error(`Cannot read the metadata log in ${folder}: its directory failed`)
  throwIfCorrupt(storage)
  // The previous process may have died between a rename and its sync. Sync before truncating the log for that
  // snapshot, or repeating that vote.
  world.disk.syncDirectorySync(folder)

  const newest = snapshots.latest()
  const snapshot = newest === null ? null : loadedSnapshot(newest)
  checkSnapshotCoverage(storage, snapshot)
  await finishSnapshotInstall(log, snapshot)

  await syncLog(log)
  const scanned = await scan(log, snapshot?.id.endOffset ?? 0).finally(() => throwIfCorrupt(storage))
  const voters = new VoterLog(configuredVoters(options), [...votersOfSnapshot(snapshot), ...scanned.voters])
  const stored = options.storedHistory ?? null
  if (stored !== null && voters.history !== null && !continues(voters.history, stored))
    throw new Error(
      `The metadata log in ${folder} belongs to another cluster than the log directories. Restore this node's own metadata log.`,
    )

  const self = { id: options.nodeId, directoryId: options.directoryId }
  const spans = epochSpans(log)
  const logEpoch = Math.max(spans.at(-1)?.epoch ?? 0, snapshot?.id.epoch ?? 0)
  const isOnlyVoter = voters.current.every(({ id }) => id === self.id)
  const state = readQuorumState(world.disk, folder, logEpoch, isOnlyVoter)
  const initialState: RaftInitialState = {
    self,
    state,
    spans,
    snapshot: snapshot !== null && snapshot.id.endOffset > 0 ? snapshot.id : null,
    logStartOffset: log.logStartOffset,
    commitOffset: log.highWatermark,
    voters: voters.sets,
  }

  return new RaftQuorum(options, storage, world, {
    initialState,
    voters,
    image: snapshot?.image ?? emptyImage,
    appliedOffset: snapshot?.id.endOffset ?? 0,
    bytesSinceSnapshot: scanned.sizeBytes,
    codec: await codecFor(isOnlyVoter && options.listener === null && options.voters.length <= 1),
  })
}

function throwIfCorrupt({ log, folder }: QuorumStorage): void {
  const reason = corruptionOf(log)
  if (reason !== null) throw new MetadataCorruption(folder, reason, true)
}

/** A corrupt snapshot is harmless if the log leads from an older, `valid` one to its end. */
function checkSnapshotCoverage(
  { log, snapshots, folder }: QuorumStorage,
  valid: LoadedSnapshot | null,
): void {
  const validOffset = valid?.id.endOffset ?? 0
  const newestOffset = snapshots.list()[0]?.endOffset ?? 0
  if (log.logStartOffset > validOffset)
    throw new MetadataCorruption(
      folder,
      `it starts at offset ${log.logStartOffset}, and no snapshot covers the earlier records`,
      true,
    )
  if (newestOffset > Math.max(validOffset, log.logEndOffset))
    throw new MetadataCorruption(folder, `the snapshot at offset ${newestOffset} is invalid`, true)
}

/** A standalone node does not load protobuf. */
async function codecFor(isAlone: boolean): Promise<PeerCodec> {
  return isAlone ? noCodec : (await import('./transport/peer-codec.ts')).peerCodec
}

/** The config has no directory ids. */
function configuredVoters({ voters, listenerName }: RaftQuorumOptions): Voter[] {
  return voters.map(({ id, host, port }) => ({
    id,
    directoryId: UNKNOWN_DIRECTORY,
    endpoints: [{ name: listenerName, host, port }],
  }))
}

function votersOfSnapshot(snapshot: LoadedSnapshot | null): VotersAt[] {
  if (snapshot === null || snapshot.voters === null) return []
  return [{ offset: snapshot.id.endOffset - 1, voters: snapshot.voters, history: snapshot.history }]
}

/** Completes an interrupted snapshot installation. */
async function finishSnapshotInstall(log: PartitionLog, snapshot: LoadedSnapshot | null): Promise<void> {
  if (snapshot === null) return
  const { endOffset, epoch } = snapshot.id
  const isAhead = endOffset > log.logEndOffset
  const epochInLog = endOffset > log.logStartOffset ? log.leaderEpochOf(endOffset - 1) : epoch
  if (!isAhead && epochInLog === epoch) return
  await new Promise<void>((resolve) => log.truncateFullyAndStartAt(endOffset, resolve))
}

/** After a crash, data that is only in the page cache must not count as durable. */
async function syncLog(log: PartitionLog): Promise<void> {
  const isDurable = await new Promise<boolean>((resolve) => log.whenDurable(resolve))
  if (!isDurable) throw new Error('Cannot sync the metadata log')
}

/** Reads the log for voter sets. `sizeBytes` counts the data after `fromOffset`. */
async function scan(
  log: PartitionLog,
  fromOffset: number,
): Promise<{ readonly voters: readonly VotersAt[]; readonly sizeBytes: number }> {
  const voters: VotersAt[] = []
  let sizeBytes = 0
  for await (const { batches, nextOffset } of metadataLogChunks(log, log.logEndOffset)) {
    voters.push(...votersIn(batches).filter((set) => set.offset >= fromOffset))
    if (nextOffset > fromOffset) sizeBytes += batches.length
  }
  return { voters, sizeBytes }
}
