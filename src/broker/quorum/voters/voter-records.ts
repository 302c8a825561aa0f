/**
 * The quorum's voters as Kafka's control records: LeaderChange, KRaftVersion and Voters (KIP-595, KIP-853).
 *
 * A voter whose directory is not known yet is written with the zero UUID, which matches every disk; the leader writes the
 * set again when it has learned more.
 */
import { type ClusterHistory, decodeHistory, encodeHistory } from '../../../coordination/cluster-history.ts'
import { UNKNOWN_DIRECTORY, type Voter } from '../../../coordination/raft/message.ts'
import type { ControlRecordInput } from '../../../protocol/records/control.ts'
import type { VotersRecord } from '../../../protocol/records/control-schemas.ts'

/** The quorum's version from which on a voter is an id on one disk (KIP-853). */
export const KRAFT_VERSION = 1
/** Our own word in a Voters record, of a tag far from Kafka's: who went lost its disk, and comes back with another. */
const RENEWAL_TAG = 10_001
/** Sluice's tagged field for the encoded cluster history. */
const HISTORY_TAG = 10_002

/** Whether the disk of every voter is known. */
export function knowsDirectories(voters: readonly Voter[]): boolean {
  return voters.every(({ directoryId }) => directoryId !== UNKNOWN_DIRECTORY)
}

/** Who granted their votes is not kept by a Raft node; all voters stand for them, as in Kafka's own static quorums. */
export function leaderChangeRecord(leaderId: number, voters: readonly Voter[]): ControlRecordInput {
  const version = knowsDirectories(voters) ? 1 : 0
  const named = voters.map(({ id, directoryId }) =>
    version === 1 ? { voterId: id, voterDirectoryId: directoryId } : { voterId: id },
  )
  return { type: 'leaderChange', value: { version, leaderId, voters: named, grantingVoters: named } }
}

/** The records that name the voters, in a log or at the head of a snapshot. */
export function votersRecords(
  voters: readonly Voter[],
  isRenewal = false,
  history: ClusterHistory | null = null,
): ControlRecordInput[] {
  const tags = [
    ...(isRenewal ? [{ tag: RENEWAL_TAG, data: Buffer.alloc(0) }] : []),
    ...(history === null ? [] : [{ tag: HISTORY_TAG, data: Buffer.from(encodeHistory(history)) }]),
  ]
  return [
    { type: 'kRaftVersion', value: { version: 0, kRaftVersion: KRAFT_VERSION } },
    {
      type: 'kRaftVoters',
      value: {
        version: 0,
        voters: voters.map(({ id, directoryId, endpoints }) => ({
          voterId: id,
          voterDirectoryId: directoryId,
          endpoints: endpoints.map(({ name, host, port }) => ({ name, host, port })),
          kRaftVersionFeature: { minSupportedVersion: 0, maxSupportedVersion: KRAFT_VERSION },
        })),
        ...(tags.length > 0 && { _unknownTaggedFields: tags }),
      },
    },
  ]
}

/** Whether the record leaves a voter out only for its lost disk. */
export function isRenewal({ _unknownTaggedFields: fields }: VotersRecord): boolean {
  return fields?.some(({ tag }) => tag === RENEWAL_TAG) === true
}

export function historyOfRecord({ _unknownTaggedFields: fields }: VotersRecord): ClusterHistory | null {
  const field = fields?.find(({ tag }) => tag === HISTORY_TAG)
  return field === undefined ? null : decodeHistory(field.data.toString('utf8'))
}

/** The voters that a record names. */
export function votersOfRecord(record: VotersRecord): Voter[] {
  return record.voters.map(({ voterId, voterDirectoryId, endpoints }) => ({
    id: voterId,
    directoryId: voterDirectoryId,
    endpoints: endpoints.map(({ name, host, port }) => ({ name, host, port })),
  }))
}
