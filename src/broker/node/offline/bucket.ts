/** What an operator does with a bucket while there is no cluster: list, verify and restore its points. */

import { messageOf } from '../../../common/errors.ts'
import type { Loss } from '../../../common/reports/restore-losses.ts'
import { selectTopics, type TopicSelection } from '../../../coordination/backup/restore-selection.ts'
import { lacksRetention } from '../../../coordination/backup/saved-retention.ts'
import { sizeOf } from '../../../coordination/backup/upload-plan.ts'
import { replicaTargetOf } from '../../../coordination/metadata/decide/grow-topics.ts'
import { savedTierOf } from '../../../coordination/tiering/tier-records.ts'
import type { ObjectStoreOptions } from '../../../runtime/objects/object-store.ts'
import type { World } from '../../../runtime/world.ts'
import type { BackupStore } from '../../../storage/backup/backup-store.ts'
import { isLoss } from '../../../storage/object-store/blocks.ts'
import { openBackupStore } from '../../backup/restore/open-store.ts'
import { type StalePartition, stalePartitionsOf } from '../../backup/restore/partial-points.ts'
import { type ChosenPoint, choosePoint, type Preferences } from '../../backup/restore/point-choice.ts'
import { PointReader } from '../../backup/restore/point-reader.ts'
import {
  checkLosses,
  type ListedPoint,
  listPoints,
  type OpenedPoint,
  openPoint,
  type PointChoice,
  type PointListing,
} from '../../backup/restore/points.ts'
import { NO_PROGRESS, type RestoreProgress } from '../../backup/restore/progress.ts'
import { type Retry, type RetryOptions, withRetries } from '../../backup/restore/store-retries.ts'
import { lossesOf, Verification, type VerifiedStep } from '../../backup/restore/verification.ts'
import { fetchWriterAgeMs } from '../../object-store/stored-marks.ts'
import { checkTarget, type RestoreJob, type RestoreResult, restoreNode } from './restore.ts'

type BucketWorld = Pick<World, 'clock' | 'disk' | 'random' | 'log' | 'objects'>

interface RestoreTarget extends TopicSelection, RetryOptions {
  readonly directory: string
  readonly nodeId: number
  /** The default is that of the point. */
  readonly clusterId?: string | undefined
  readonly acceptsLoss?: boolean | undefined
  /** Discards an interrupted restore instead of resuming it. */
  readonly restarts?: boolean | undefined
  /** `--at` as it was typed. An age means a later time in each attempt. */
  readonly atText?: string | undefined
}

interface VerifyOptions extends RetryOptions {
  /** Without it, the first loss ends the verification. */
  readonly onLoss?: (loss: Loss) => void
}

interface SavedTopic {
  readonly topic: string
  readonly partitions: number
  readonly replicationFactor: number
  readonly sizeBytes: number
  /** These stay in the bucket. */
  readonly tieredBytes: number
  readonly isExcluded: boolean
}

interface RestorePlan {
  readonly point: ListedPoint
  readonly omitsCredentials: boolean
  readonly lacksRetention: boolean
  /** How long ago a cluster that may still run wrote to the bucket. Null if none did. */
  readonly writerAgeMs: number | null
  readonly stalePartitions: readonly StalePartition[]
  readonly topics: readonly SavedTopic[]
  readonly omittedTopics: readonly string[]
  readonly warnings: readonly string[]
  readonly isResumed: boolean
  /** What is known to be lost without a download. */
  readonly losses: readonly Loss[]
  execute(onProgress: RestoreJob['onProgress']): Promise<RestoreResult>
}

interface Bucket {
  list(): Promise<PointListing>
  verify(
    choice: PointChoice,
    onProgress: (point: ListedPoint, addedBytes: number) => void,
    options?: VerifyOptions,
  ): Promise<ListedPoint>
  plan(choice: PointChoice, target: RestoreTarget): Promise<RestorePlan>
}

function savedTopics({ image, manifest }: OpenedPoint): SavedTopic[] {
  return [...Map.groupBy(manifest.partitions, ({ topicId }) => topicId)]
    .map(([topicId, copies]) => ({
      topic: image.topics.get(topicId)?.name ?? topicId,
      partitions: copies.length,
      replicationFactor: replicaTargetOf(image, topicId),
      sizeBytes: sizeOf(copies.flatMap(({ extents }) => extents)),
      tieredBytes: sizeOf(copies.flatMap((copy) => savedTierOf(copy) ?? [])),
      isExcluded: copies.some(({ isExcluded }) => isExcluded),
    }))
    .sort((a, b) => (a.topic < b.topic ? -1 : 1))
}

/** What an interrupted restore and its resumption must agree on. */
function flagsOf(
  { pointId, atMs }: PointChoice,
  target: RestoreTarget,
): Pick<RestoreProgress, 'choice' | 'options'> {
  const { nodeId, clusterId, topics = [], excludedTopics = [], configs = [], atText = atMs } = target
  const options = [
    `--node-id ${nodeId}`,
    ...(clusterId === undefined ? [] : [`--cluster-id ${clusterId}`]),
    ...topics.toSorted().map((pattern) => `--topic '${pattern}'`),
    ...excludedTopics.toSorted().map((pattern) => `--exclude-topic '${pattern}'`),
    ...configs.map(({ pattern, name, value }) => `--config '${pattern}:${name}=${value}'`),
  ]
  return { choice: String(pointId ?? atText ?? ''), options: options.join(' ') }
}

async function openChosen(store: BackupStore, choice: Preferences): Promise<ChosenPoint> {
  return await choosePoint(store, await listPoints(store), choice)
}

/** The point stays the same, even if the bucket has a newer one by now. */
async function openResumed(
  store: BackupStore,
  saved: RestoreProgress,
  choice: PointChoice,
  target: RestoreTarget,
): Promise<ChosenPoint> {
  const { point, warnings } = saved
  const refusal = (problem: string): Error =>
    new Error(
      `${target.directory} holds an interrupted restore of the point ${point.id}. ${problem}. To discard it and begin again, add --restart`,
    )
  const flags = flagsOf(choice, target)
  const hasLosses = saved.logs.losses.length > 0 || saved.tiers.losses.length > 0
  const isSame = flags.options === saved.options && [saved.choice, point.id].includes(flags.choice)
  if (!isSame || (hasLosses && !target.acceptsLoss))
    throw refusal(
      `To resume it, pass --point ${point.id} ${saved.options}${hasLosses ? ' --accept-loss' : ''}`,
    )

  const opened = await openPoint(store, point).catch((error: unknown) => {
    throw isLoss(error)
      ? refusal(`${messageOf(error)}: the point has expired or is damaged, or this is another bucket`)
      : error
  })
  return { opened, warnings }
}

async function planRestore(
  world: BucketWorld,
  store: BackupStore,
  choice: PointChoice,
  target: RestoreTarget,
  retry: Retry,
): Promise<RestorePlan> {
  const { directory, nodeId, acceptsLoss = false } = target
  const found = checkTarget(world.disk, directory)
  const saved = target.restarts ? null : found
  const { opened: whole, warnings } = await retry(() =>
    saved === null
      ? openChosen(store, { ...choice, acceptsLoss })
      : openResumed(store, saved, choice, target),
  )

  const { point, manifest } = whole
  const { image, omittedTopics } = selectTopics(whole.image, target)
  const partitions = manifest.partitions.filter(({ topicId }) => image.topics.has(topicId))
  const opened = { point, image, manifest: { ...manifest, partitions } }

  // By default a restore downloads no tiered segment, and it must still not look whole without one.
  const lister = new PointReader(store, point, { retry })
  let missing: Loss[] = []
  for (const copy of partitions)
    missing = missing.concat(
      lossesOf(image, copy, await lister.findMissing(await lister.fetchTieredCopy(copy))),
    )
  checkLosses(missing, acceptsLoss)

  const isResumed = saved !== null
  const progress = saved ?? { point, warnings, ...flagsOf(choice, target), ...NO_PROGRESS }
  const clusterId = target.clusterId ?? point.clusterId
  const job = {
    directory,
    nodeId,
    clusterId,
    opened,
    omittedTopics,
    acceptsLoss,
    missing,
    progress,
    isResumed,
  }
  return {
    point,
    omitsCredentials: manifest.omitsCredentials,
    lacksRetention: lacksRetention(image),
    // A restore needs no marks, and its credentials may not cover them.
    writerAgeMs: await fetchWriterAgeMs(store, world.clock.wallMs()).catch(() => null),
    stalePartitions: stalePartitionsOf(opened),
    topics: savedTopics(opened),
    omittedTopics,
    warnings,
    isResumed,
    losses: missing,
    execute: (onProgress) =>
      withRetries(world.clock, target, (retry) => {
        const reader = new PointReader(store, point, { retry, checksBatches: acceptsLoss })
        return restoreNode(world, { ...job, reader, onProgress })
      }),
  }
}

export function openBucket(world: BucketWorld, storeOptions: ObjectStoreOptions, key: Buffer | null): Bucket {
  const store = openBackupStore(world, storeOptions, key)
  return {
    list: () => listPoints(store),
    verify: (choice, onProgress, options = {}) =>
      withRetries(world.clock, options, async (retry) => {
        const { onNotice, onLoss = (loss) => checkLosses([loss], false) } = options
        const { opened, warnings } = await retry(() => openChosen(store, choice))
        for (const warning of warnings) onNotice?.(`${warning}.`)

        const reader = new PointReader(store, opened.point, { retry, checksBatches: true })
        const verification = await Verification.open(reader, opened, 'cluster')
        let step: VerifiedStep | undefined
        do {
          step = await verification.step(step?.nextCursor ?? 0, step?.openTransactions)
          for (const loss of step.losses) onLoss(loss)
          onProgress(opened.point, step.verifiedBytes)
        } while (step.nextCursor >= 0)
        return opened.point
      }),
    plan: (choice, target) =>
      withRetries(world.clock, target, (retry) => planRestore(world, store, choice, target, retry)),
  }
}
