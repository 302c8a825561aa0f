/** The backup leader's part of restoring topics into a running cluster: it creates them, and has their leaders import. */

import { messageOf } from '../../common/errors.ts'
import { offsetsText } from '../../common/reports/corruption.ts'
import { type Loss, UNDECIDED } from '../../common/reports/restore-losses.ts'
import type { TopicRestore } from '../../coordination/backup/backup-state.ts'
import { retentionToKeep } from '../../coordination/backup/saved-retention.ts'
import { sizeOf } from '../../coordination/backup/upload-plan.ts'
import { configResourceType } from '../../coordination/configs/definition.ts'
import { replicaTargetOf } from '../../coordination/metadata/decide/grow-topics.ts'
import { hostCount } from '../../coordination/metadata/hosts.ts'
import { configsOf, type TopicImage, unfencedBrokerIds } from '../../coordination/metadata/image/image.ts'
import { isInternalTopic } from '../../coordination/metadata/topic-name.ts'
import { savedTierOf } from '../../coordination/tiering/tier-records.ts'
import { errorCode } from '../../protocol/errors.ts'
import { type BackupRequest, stepAction } from '../../protocol/extensions/backup.ts'
import type { PartitionCopy } from '../../protocol/stored/backup.ts'
import { randomUuid } from '../../runtime/random.ts'
import { mergeRanges } from '../../storage/backup/log-rebuilder.ts'
import { BackupError, codeOf } from '../object-store/errors.ts'
import type { Ledger, LedgerEnvironment } from './ledger.ts'
import { checkLosses, type OpenedPoint } from './restore/points.ts'
import type { StepClient } from './step-client.ts'

/** The state is one config value. */
const RESTORES_MAX = 16
const FAILURE_LENGTH_MAX = 500
const GIVEN_UP_RANGES_MAX = 500

const invalid = (message: string): Error => new BackupError(errorCode.INVALID_REQUEST, message)

/** `others` are the restores in flight, which share the limit. */
function givenUpRanges(
  copies: readonly PartitionCopy[],
  losses: readonly Loss[],
  others: readonly TopicRestore[],
): NonNullable<TopicRestore['givenUp']> {
  checkLosses(losses, true)
  const endOffsets = new Map(copies.map(({ partition, endOffset }) => [partition, endOffset]))
  for (const { partition, fromOffset, toOffset } of losses) {
    const isInside = fromOffset >= 0 && fromOffset < toOffset && toOffset <= (endOffsets.get(partition) ?? 0)
    if (!isInside || ![fromOffset, toOffset].every(Number.isInteger))
      throw invalid(`Partition ${partition} of the point has no ${offsetsText({ fromOffset, toOffset })}`)
  }

  const unreadable = losses.filter(({ cause }) => cause !== UNDECIDED)
  const ranges = [...Map.groupBy(unreadable, ({ partition }) => partition)].flatMap(([partition, lost]) =>
    mergeRanges(lost).map(({ fromOffset, toOffset }) => [partition, fromOffset, toOffset] as const),
  )
  if (ranges.length + others.flatMap(({ givenUp = [] }) => givenUp).length > GIVEN_UP_RANGES_MAX)
    throw invalid(
      `The topics being restored can lack at most ${GIVEN_UP_RANGES_MAX} ranges of offsets. \`sluice restore --topic NAME --accept-loss\` has no limit`,
    )
  return ranges
}

export async function beginRestore(
  { services, term, ledger }: LedgerEnvironment & { readonly ledger: Ledger | null },
  { point, manifest, image: saved }: OpenedPoint,
  source: TopicImage,
  request: Pick<BackupRequest, 'newName' | 'configs' | 'acceptsLoss' | 'acceptedLosses'>,
): Promise<void> {
  const { quorum, world } = services
  const { backupId, id: pointId, manifestId } = point
  const name = request.newName
  const copies = manifest.partitions.filter(({ topicId }) => topicId === source.id)
  if (isInternalTopic(source.name) || isInternalTopic(name))
    throw invalid('An internal topic can only be restored with its cluster')
  if (copies.some(({ isExcluded }) => isExcluded))
    throw invalid(
      `The point ${pointId} has no records of ${source.name}, because backup.exclude.topics matched it`,
    )
  if (backupId === ledger?.backupId && !ledger.retained.points.some(({ id }) => id === pointId))
    throw invalid(`The point ${pointId} has just expired`)
  if (term.state.restores.length >= RESTORES_MAX)
    throw invalid(`At most ${RESTORES_MAX} topics can be restored at a time`)
  if (quorum.image.topicIds.has(name))
    throw new BackupError(
      errorCode.TOPIC_ALREADY_EXISTS,
      `The topic ${name} exists, and may have records that no point has. Restore under another name with --as. If a client has created it again after its deletion, also pass --at with a time before the deletion`,
    )

  const topicId = randomUuid(world.random)
  const configs = new Map([
    ...retentionToKeep(saved, quorum.image, services.config),
    ...configsOf(saved, { type: configResourceType.topic, name: source.name }),
  ])
  for (const override of request.configs) configs.set(override.name, override.value)
  const topic = {
    id: topicId,
    name,
    numPartitions: source.partitions.size,
    replicationFactor: Math.min(replicaTargetOf(saved, source.id), hostCount(quorum.image)),
    configs: Array.from(configs, ([key, value]) => ({ name: key, value })),
  }
  const sizeBytes = sizeOf(copies.flatMap((copy) => [...copy.extents, savedTierOf(copy) ?? { sizeBytes: 0 }]))
  const restore = {
    topicId,
    pointId,
    backupId,
    manifestId,
    sourceTopicId: source.id,
    partitionCount: copies.length,
    sizeBytes,
    restoredBytes: 0,
    ...(request.acceptsLoss && {
      givenUp: givenUpRanges(copies, request.acceptedLosses, term.state.restores),
    }),
  }
  await term.commit({ restores: [...term.state.restores, { ...restore, failure: null }] }, [topic])
  world.log.info(`Restoring the topic ${name} from the point ${pointId}`, { topic: name, point: pointId })
  for (const { partition, cause, ...range } of request.acceptsLoss ? request.acceptedLosses : [])
    world.log.warn(`The restore of ${name}-${partition} gives up ${offsetsText(range)}`, {
      topic: name,
      partition,
      cause,
    })
}

/** Takes one step of the oldest restore. Returns whether it should be called again soon. */
export async function advanceRestores(env: LedgerEnvironment, client: StepClient): Promise<boolean> {
  const { services, term } = env
  const before = term.state.restores
  // Deleting the topic cancels its restore.
  const existing = before.filter(({ topicId }) => services.quorum.image.topics.has(topicId))
  const current = existing.find(({ failure }) => failure === null)
  const next = current === undefined ? current : await importStep(env, client, current)

  const restores = existing.flatMap((one) => (one === current ? (next ?? []) : one))
  if (JSON.stringify(restores) !== JSON.stringify(before)) await term.commit({ restores })
  return current !== undefined && next !== current
}

/** Returns null when the topic is complete, and the same object if the step failed but may succeed later. */
async function importStep(
  { services }: LedgerEnvironment,
  client: StepClient,
  restore: TopicRestore,
): Promise<TopicRestore | null> {
  const { quorum, world } = services
  const { name } = quorum.image.topics.get(restore.topicId) as TopicImage
  const step = { action: stepAction.import, topicId: restore.topicId }
  const isDone = new Map<number, boolean>()
  let pendingBytes = 0
  try {
    await client.sendEach(
      unfencedBrokerIds(quorum.image).map((id) => [id, step]),
      (result) => {
        pendingBytes += result.pendingBytes
        for (const report of result.partitions) isDone.set(report.partition, report.isDone)
      },
    )
  } catch (error) {
    const reason = messageOf(error).slice(0, FAILURE_LENGTH_MAX)
    const isFinal = codeOf(error) === errorCode.CORRUPT_MESSAGE
    world.log.warn(`The restore of ${name} ${isFinal ? 'failed' : 'is interrupted; retrying'}. ${reason}`, {
      topic: name,
    })
    return isFinal ? { ...restore, failure: reason } : restore
  }

  if (isDone.size < restore.partitionCount) return restore
  if ([...isDone.values()].includes(false))
    return { ...restore, restoredBytes: restore.sizeBytes - pendingBytes }
  world.log.info(`Restored the topic ${name}`, { topic: name })
  return null
}
