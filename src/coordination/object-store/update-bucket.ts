/** UpdateBucket (1014): what a broker has found in the bucket, and what an operator has decided about it. */
import { errorCode } from '../../protocol/errors.ts'
import type { UpdateBucketRequest, UpdateBucketResponse } from '../../protocol/extensions/bucket.ts'
import { backupLeaderOf } from '../backup/backup-state.ts'
import { configResourceType } from '../configs/definition.ts'
import { type CreateTopicsContext, decideCreateTopics } from '../metadata/decide/create-topics.ts'
import type { MetadataDecision } from '../metadata/decision.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import {
  emptyTier,
  isOwnerInUse,
  isTieringEnabled,
  type TierState,
  tierStateOf,
  tierStateRecord,
} from '../tiering/tier-state.ts'
import { ownerRecords } from '../tiering/update-tiers.ts'
import { deletionRecord, encodedEntry, entryRecord } from './bucket-state.ts'

const TIERED = { name: 'remote.storage.enable', value: 'true' }
/** The topic's own configs are lost, and no default may delete what was just saved. */
const ADOPTED_CONFIGS = [
  TIERED,
  { name: 'cleanup.policy', value: 'delete' },
  { name: 'retention.ms', value: '-1' },
  { name: 'retention.bytes', value: '-1' },
]

function conflictOf(image: MetadataImage, request: UpdateBucketRequest): string | null {
  const { leaderId, expected, ownerId, topics } = request
  if (leaderId >= 0 && leaderId !== backupLeaderOf(image))
    return 'Another broker has become the backup leader'
  if (expected.some(({ name, value }) => encodedEntry(image, name) !== value))
    return 'The state of the bucket has changed'
  if (ownerId !== null && isOwnerInUse(image)) return 'The prefix of tiered storage is in use'
  return topics.some(({ id }) => image.topics.has(id)) ? 'A topic with that id exists' : null
}

/** Skips the partitions whose tier state is no longer of the requested generation. A negative one matches any, and enables tiering. */
function* tierRecords(image: MetadataImage, { tiers }: UpdateBucketRequest): Generator<MetadataRecord> {
  const enabled = new Set<string>()
  for (const { topicId, partition, generation, fields } of tiers) {
    const before = tierStateOf(image, topicId, partition)
    if (generation >= 0 && before?.generation !== generation) continue
    const after: TierState = { ...(before ?? emptyTier(0)), ...JSON.parse(fields) }
    const revision = Math.max(after.revision, before?.revision ?? 0)
    yield tierStateRecord(topicId, partition, { ...after, revision })

    const topic = image.topics.get(topicId)?.name
    if (generation < 0 && topic !== undefined && !isTieringEnabled(image, topic)) enabled.add(topic)
  }

  for (const resourceName of enabled)
    yield { type: 'ConfigRecord', value: { resourceType: configResourceType.topic, resourceName, ...TIERED } }
}

export function decideUpdateBucket(
  image: MetadataImage,
  request: UpdateBucketRequest,
  context: Omit<CreateTopicsContext, 'topicIds'>,
  nextOffset: number,
): MetadataDecision<UpdateBucketResponse> {
  const refusal = (code: number, errorMessage: string | null): MetadataDecision<UpdateBucketResponse> => ({
    records: [],
    reply: { errorCode: code, errorMessage, endOffset: 0 },
  })
  const conflict = conflictOf(image, request)
  if (conflict !== null) return refusal(errorCode.INVALID_UPDATE_VERSION, conflict)

  const defaults = { replicationFactor: -1, assignments: [], configs: ADOPTED_CONFIGS }
  const creation = decideCreateTopics(
    image,
    { topics: request.topics.map((topic) => ({ ...topic, ...defaults })), timeoutMs: 0, validateOnly: false },
    { ...context, topicIds: request.topics.map(({ id }) => id) },
  )
  const refused = creation.reply.topics.find((topic) => topic.errorCode !== errorCode.NONE)
  if (refused !== undefined) return refusal(refused.errorCode, refused.errorMessage ?? null)

  const records = [
    ...request.entries.map(({ name, value }) => entryRecord(name, value)),
    ...(request.ownerId === null ? [] : ownerRecords(request.ownerId)),
    ...request.deletions.map(({ name, revision }) => deletionRecord(name, revision)),
    ...tierRecords(image, request),
    ...creation.records,
  ]
  // Only a commit proves that this controller was active, and so that the caller's image will be current.
  if (records.length === 0) records.push(entryRecord('barrier', String(nextOffset)))
  const endOffset = nextOffset + records.length
  return { records, reply: { errorCode: errorCode.NONE, errorMessage: null, endOffset } }
}
