/**
 * Opens this node's part of the metadata quorum: what its disk says becomes the facts that a Raft node starts with.
 *
 * A snapshot that is newer than the log, or that the log contradicts, was being installed when the node stopped: the log
 * begins behind it. Everything that counts is on the disk before the node speaks to anybody. Rejects with an error for
 * people where going on could undo what others rely on.
 */
import { continues } from '../../coordination/cluster-history.ts'
import { emptyImage } from '../../coordination/metadata/image.ts'
import { UNKNOWN_DIRECTORY, type Voter } from '../../coordination/raft/message.ts'
import type { RaftInitialState } from '../../coordination/raft/raft-node.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { type VotersAt, votersIn } from './log/metadata-batches.ts'
import { metadataLogPieces } from './log/metadata-log-reader.ts'
import { readQuorumState } from './log/quorum-state-file.ts'
import { epochSpans } from './log/raft-log.ts'
import { type LoadedSnapshot, loadedSnapshot } from './log/snapshot-manager.ts'
import { RaftQuorum } from './raft-quorum.ts'
import type { QuorumStorage, QuorumWorld, RaftQuorumOptions } from './raft-quorum-options.ts'
import { noCodec, type PeerCodec } from './transport/peer-frames.ts'
import { VoterLog } from './voters/voter-log.ts'

/** A node of the quorum that has read its disk; it speaks to nobody before `start`. */
export async function openRaftQuorum(
  options: RaftQuorumOptions,
  storage: QuorumStorage,
  world: QuorumWorld,
): Promise<RaftQuorum> {
  const { log, snapshots, folder } = storage
  if (log.isOffline || log.corruption !== null)
    throw new Error(
      `the metadata log in ${folder} cannot be read: ${log.corruption?.reason ?? 'its directory failed'}`,
    )
  // Who gave a file its name may have died before it synced that: a snapshot that a power cut can take must not cut the log,
  // nor may such a vote be repeated.
  world.disk.syncDirectorySync(folder)
  const newest = snapshots.latest()
  const snapshot = newest === null ? null : loadedSnapshot(newest)
  await beginBehind(log, snapshot)
  if (log.logStartOffset > (snapshot?.id.endOffset ?? 0))
    throw new Error(
      `the metadata log in ${folder} begins at ${log.logStartOffset}, and no snapshot holds what was before`,
    )
  await durable(log)
  const scanned = await scan(log, snapshot?.id.endOffset ?? 0)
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
  const facts: RaftInitialState = {
    self,
    state,
    spans,
    snapshot: snapshot !== null && snapshot.id.endOffset > 0 ? snapshot.id : null,
    logStartOffset: log.logStartOffset,
    voters: voters.sets,
  }
  return new RaftQuorum(options, storage, world, {
    facts,
    voters,
    image: snapshot?.image ?? emptyImage,
    appliedOffset: snapshot?.id.endOffset ?? 0,
    bytesSinceSnapshot: scanned.sizeBytes,
    codec: await codecFor(isOnlyVoter && options.listener === null && options.voters.length <= 1),
  })
}

/** Only who speaks to others loads what that takes. */
async function codecFor(isAlone: boolean): Promise<PeerCodec> {
  return isAlone ? noCodec : (await import('./transport/peer-codec.ts')).peerCodec
}

/** The voters that the configuration names: ids whose disks are not known. */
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

/** Ends an installation that a stop cut short. */
async function beginBehind(log: PartitionLog, snapshot: LoadedSnapshot | null): Promise<void> {
  if (snapshot === null) return
  const { endOffset, epoch } = snapshot.id
  const isAhead = endOffset > log.logEndOffset
  const epochInLog = endOffset > log.logStartOffset ? log.leaderEpochOf(endOffset - 1) : epoch
  if (!isAhead && epochInLog === epoch) return
  await new Promise<void>((resolve) => log.truncateFullyAndStartAt(endOffset, resolve))
}

/** What an unclean stop left in memory only must not be counted as if it were on the disk. */
async function durable(log: PartitionLog): Promise<void> {
  const isDurable = await new Promise<boolean>((resolve) => log.whenDurable(resolve))
  if (!isDurable) throw new Error('the metadata log cannot be brought to the disk')
}

/** Reads the whole log for the voters that it names; `sizeBytes`: what follows `fromOffset`. */
async function scan(
  log: PartitionLog,
  fromOffset: number,
): Promise<{ readonly voters: readonly VotersAt[]; readonly sizeBytes: number }> {
  const voters: VotersAt[] = []
  let sizeBytes = 0
  for await (const { batches, nextOffset } of metadataLogPieces(log, log.logEndOffset)) {
    voters.push(...votersIn(batches).filter((set) => set.offset >= fromOffset))
    if (nextOffset > fromOffset) sizeBytes += batches.length
  }
  return { voters, sizeBytes }
}
