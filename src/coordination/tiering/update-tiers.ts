/**
 * UpdateTiers (1008). A change commits only for the partition's leader in its current epoch, and only if it names the state
 * that it replaces. So the object store needs no conditional writes.
 *
 * The feature is finalized for as long as the cluster owns a prefix. That keeps out the nodes that would take a log's first
 * offset for the partition's.
 */

import { errorCode } from '../../protocol/errors.ts'
import type { UpdateTiersRequest, UpdateTiersResponse } from '../../protocol/extensions/tier.ts'
import { nodeProblem, type QuorumFacts } from '../metadata/decide/update-features.ts'
import type { MetadataDecision } from '../metadata/decision.ts'
import { TIERING_FEATURE } from '../metadata/features.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import { deletionRecord, generationName } from '../object-store/bucket-state.ts'
import {
  encodeTierState,
  isTieringEnabled,
  OWNER_CONFIG,
  type TierState,
  tieredPartitions,
  tierOwnerOf,
  tierProblemOf,
  tierRecord,
  tierStateOf,
  tierStateRecord,
} from './tier-state.ts'

type Change = UpdateTiersRequest['changes'][number]

export function ownerRecords(ownerId: string | null): MetadataRecord[] {
  const featureLevel = ownerId === null ? 0 : TIERING_FEATURE.max
  return [
    { type: 'FeatureLevelRecord', value: { name: TIERING_FEATURE.name, featureLevel } },
    tierRecord('', OWNER_CONFIG, ownerId),
  ]
}

function changeError(image: MetadataImage, brokerId: number, change: Change): number {
  const { topicId, partition, leaderEpoch, before, after } = change
  if (encodeTierState(tierStateOf(image, topicId, partition)) !== before)
    return errorCode.INVALID_UPDATE_VERSION

  const topic = image.topics.get(topicId)
  // A removal deletes records, and the broker's view of the topic's configs may be behind.
  if (after === null && topic !== undefined && isTieringEnabled(image, topic.name))
    return errorCode.INVALID_UPDATE_VERSION

  const assigned = topic?.partitions.get(partition)
  if (assigned === undefined) return after === null ? errorCode.NONE : errorCode.UNKNOWN_TOPIC_ID
  const isLeader = assigned.leader === brokerId && assigned.leaderEpoch === leaderEpoch
  return isLeader ? errorCode.NONE : errorCode.FENCED_LEADER_EPOCH
}

/** A removed state leaves a record of the deletion, without which no sweep deletes its objects. */
function changeRecords({ topicId, partition, before, after }: Change, nextOffset: number): MetadataRecord[] {
  if (after !== null) {
    const state: TierState = JSON.parse(after)
    return [
      tierStateRecord(topicId, partition, before === null ? { ...state, generation: nextOffset } : state),
    ]
  }
  if (before === null) return []

  const { generation, revision }: TierState = JSON.parse(before)
  const name = generationName({ topicId, partition, generation })
  return [tierStateRecord(topicId, partition, null), deletionRecord(name, revision)]
}

export function decideUpdateTiers(
  image: MetadataImage,
  { brokerId, ownerId, releasesOwner, problem, changes }: UpdateTiersRequest,
  quorum: QuorumFacts,
  nextOffset: number,
): MetadataDecision<UpdateTiersResponse> {
  const records =
    problem === tierProblemOf(image, brokerId) ? [] : [tierRecord('', String(brokerId), problem)]
  const refusal = (code: number, errorMessage: string): MetadataDecision<UpdateTiersResponse> => ({
    records,
    reply: { errorCode: code, errorMessage, errorCodes: [] },
  })

  const owner = tierOwnerOf(image)
  const isOwnerNeeded = releasesOwner || changes.some(({ after }) => after !== null)
  if (isOwnerNeeded && (owner === null ? ownerId === null && !releasesOwner : ownerId !== owner))
    return refusal(errorCode.INVALID_UPDATE_VERSION, 'The prefix of tiered storage has changed')
  if (releasesOwner) {
    const isUnused = changes.length === 0 && tieredPartitions(image).next().done === true
    if (isUnused) records.push(...ownerRecords(null))
  } else if (owner === null && ownerId !== null) {
    const unsupported = nodeProblem(
      image,
      { name: TIERING_FEATURE.name, level: TIERING_FEATURE.max },
      0,
      quorum,
    )
    if (unsupported !== null)
      return refusal(
        errorCode.UNSUPPORTED_VERSION,
        `Every node must support ${TIERING_FEATURE.name}, and every broker needs remote.log.storage.system.enable=true. ${unsupported}`,
      )
    records.push(...ownerRecords(ownerId))
  }

  const errorCodes = changes.map((change) => changeError(image, brokerId, change))
  for (const [index, change] of changes.entries())
    if (errorCodes[index] === errorCode.NONE) records.push(...changeRecords(change, nextOffset))
  return { records, reply: { errorCode: errorCode.NONE, errorMessage: null, errorCodes } }
}
