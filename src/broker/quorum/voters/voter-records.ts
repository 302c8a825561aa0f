/**
 * Converts voter sets to and from Kafka's LeaderChange, KRaftVersion and Voters control records (KIP-595,
 * KIP-853).
 *
 * An unknown directory id is written as the zero UUID, which matches any directory. The leader rewrites the
 * set once it knows the id.
 */

import { type ClusterHistory, decodeHistory, encodeHistory } from '../../../coordination/cluster-history.ts'
import type { Voter } from '../../../coordination/raft/message.ts'
import { PRIVATE_TAGS } from '../../../protocol/private-tags.ts'
import type { ControlRecordInput } from '../../../protocol/records/control.ts'
import type { VotersRecord } from '../../../protocol/records/control-schemas.ts'
import { hasTag } from '../../../protocol/schema/field.ts'

/** The `kraft.version` in which a voter is identified by node id and directory id (KIP-853). */
export const KRAFT_VERSION = 1
/** Sluice's tagged field for a set whose removed voter lost its disk and will be added again. */
const RENEWAL_TAG = PRIVATE_TAGS.votersRecord.renewal
/** Sluice's tagged field for the encoded cluster history. */
const HISTORY_TAG = PRIVATE_TAGS.votersRecord.history

/**
 * Always version 0: Kafka reads the record as that version, and fails to start on a log with another. The Raft node does not
 * keep who granted its votes, so all voters are listed as granting.
 */
export function leaderChangeRecord(leaderId: number, voters: readonly Voter[]): ControlRecordInput {
  const named = voters.map(({ id }) => ({ voterId: id }))
  return { type: 'leaderChange', value: { version: 0, leaderId, voters: named, grantingVoters: named } }
}

/** The records of a voter set, for the log or the head of a snapshot. */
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

/** Whether the record removes a voter only because it lost its disk. */
export function isRenewal({ _unknownTaggedFields: fields }: VotersRecord): boolean {
  return hasTag(fields, RENEWAL_TAG)
}

export function historyOfRecord({ _unknownTaggedFields: fields }: VotersRecord): ClusterHistory | null {
  const field = fields?.find(({ tag }) => tag === HISTORY_TAG)
  return field === undefined ? null : decodeHistory(field.data.toString('utf8'))
}

export function votersOfRecord(record: VotersRecord): Voter[] {
  return record.voters.map(({ voterId, voterDirectoryId, endpoints }) => ({
    id: voterId,
    directoryId: voterDirectoryId,
    endpoints: endpoints.map(({ name, host, port }) => ({ name, host, port })),
  }))
}
