/**
 * Restores a point into a scratch directory, reads every batch back, and compares the result with the running cluster.
 *
 * It starts no node, which could expire records or write to the bucket.
 */
import {
  type Cluster,
  createRestorePoint,
  describeTopics,
  fetchBackupStatus,
  listOffsets,
  type PointChoice,
} from '../../client/internal.ts'
import { CONTROL_BIT } from '../../protocol/records/batch.ts'
import { readRecordSet } from '../../protocol/records/record-set.ts'
import { limits } from '../../runtime/limits.ts'
import { parseStoreOptions } from '../../runtime/objects/store-options.ts'
import {
  type Bucket,
  type BucketFlags,
  choiceOf,
  type OpenBucket,
  type PointFlags,
  pointRow,
  type RestorePlan,
} from '../backup/bucket.ts'
import { restoreWarnings } from '../backup/partial-points.ts'
import { describeError, readSource } from '../context.ts'
import { batchesOf } from '../inspect/log-dump.ts'
import { countOf, printResult, sizeText, table, warn } from '../output.ts'
import { withProgress } from '../progress.ts'
import { INSTALLED_DIRECTORY } from '../security/cluster-layout.ts'
import { BACKUPS_DIRECTORY, CONTAINER_BACKUPS_URL } from '../security/compose-file.ts'
import { OWNER_ONLY } from '../security/security-directory.ts'
import { withAccount } from '../unfinished-work.ts'
import { projectDirectoryOf } from './compose-project.ts'
import type { Task, TaskFlags } from './task.ts'

export type RehearsalFlags = TaskFlags &
  BucketFlags &
  PointFlags & { readonly scratch?: string; readonly keep?: boolean }

/** Each topic's end offsets, by partition. */
type Ends = ReadonlyMap<string, readonly number[]>

interface Source {
  readonly url: string | null
  /** From before the point was requested, so a new point must have all of it. */
  readonly ends: Ends
}

interface RestoredTopic {
  readonly recordCount: number
  readonly ends: readonly number[]
}

/** A row of the report. Offsets are sums over the topic's partitions, and null where a side lacks the topic. */
type Comparison = {
  readonly topic: string
  readonly records: number | null
  readonly endOffsets: number | null
  readonly sourceEndOffsets: number | null
  readonly behind: number | null
  readonly note: string
}

async function fetchSource(cluster: Cluster): Promise<Source> {
  const { url } = await fetchBackupStatus(cluster)
  const partitions = (await describeTopics(cluster, null)).flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex }) => ({ topic: name ?? '', partition: partitionIndex })),
  )
  const ends = new Map<string, number[]>()
  for (const { topic, partition, offset } of await listOffsets(cluster, partitions, 'latest', {
    includeDelayed: true,
  })) {
    const own = ends.get(topic) ?? []
    own[partition] = offset
    ends.set(topic, own)
  }
  return { url, ends }
}

/** Reads the bucket as a node would, with the files of the deployment in place of the node's. */
async function openOwnBucket(
  task: Task,
  open: OpenBucket,
  flags: BucketFlags,
  sourceUrl: string | null,
): Promise<Bucket> {
  const { deployment } = task
  const [file = ''] = deployment.serverFiles()
  const configs = deployment.readConfigs(file)
  const nodeDirectory = file.slice(0, file.lastIndexOf('/'))
  const text = (name: string): string | undefined =>
    configs[name]?.replace(new RegExp(`^${INSTALLED_DIRECTORY}(?=/)`), () => nodeDirectory) || undefined
  const problems: string[] = []
  const { endpoint, region, ...others } = parseStoreOptions(text, problems)
  if (problems.length > 0) throw new Error(`${file}: ${problems.join('; ')}`)

  // Up to 0.4.0, the manual kept the key and the backups of Compose in the project's directory, and their configs in backup.yml.
  const home = deployment.isCompose ? projectDirectoryOf(deployment) : deployment.path
  const nodesUrl = sourceUrl ?? text('object.store.url')
  const isMounted = deployment.isCompose && nodesUrl === CONTAINER_BACKUPS_URL
  const url = flags.from ?? (isMounted ? `file://${home}/${BACKUPS_DIRECTORY}` : nodesUrl)
  if (url === undefined)
    throw new Error('the nodes have no object.store.url; turn backups on, or name their bucket with --from')
  const keyFile =
    flags.keyFile ??
    [`${home}/backup.key`, text('backup.key.file')].find((path) => path && deployment.has(path))
  const isInside = deployment.isCompose && endpoint !== undefined
  const reachable = flags.endpoint ?? (isInside ? await task.machines().locateStore(endpoint) : endpoint)
  return await open({ ...others, url, endpoint: reachable, region: flags.region ?? region }, keyFile)
}

/** Throws at a batch that a broker could not serve. */
async function readTopic(
  { context, deployment }: Task,
  directory: string,
  { topic, partitions }: RestorePlan['topics'][number],
  signal: AbortSignal,
): Promise<RestoredTopic> {
  let recordCount = 0
  const ends: number[] = []
  for (let partition = 0; partition < partitions; partition++) {
    const path = `${directory}/${topic}-${partition}`
    let end = 0
    for (const name of (deployment.files.list(path) ?? []).filter((one) => /^\d+\.log$/.test(one)).sort()) {
      // A log without records still has its position, in the name of its segment.
      end = Math.max(end, Number.parseInt(name, 10))
      for await (const { position, bytes, isComplete } of batchesOf(
        readSource(context.terminal, `${path}/${name}`),
      )) {
        signal.throwIfAborted()
        const read = isComplete ? readRecordSet(bytes, limits.decompressedBatchBytesMax) : null
        const [batch] = read?.ok === true ? read.value.batches : []
        if (!batch?.records)
          throw new Error(
            `the restored ${topic}-${partition} has a corrupt batch at byte ${position} of ${name}`,
          )
        const isControl = batch.magic === 2 && (batch.header.attributes & CONTROL_BIT) !== 0
        if (!isControl) recordCount += batch.records.length
        end =
          1 +
          (batch.magic === 2
            ? Number(batch.header.baseOffset) + batch.header.lastOffsetDelta
            : Number(batch.records.at(-1)?.offset))
      }
    }
    ends.push(end)
  }
  return { recordCount, ends }
}

function compare(
  plan: RestorePlan,
  restored: ReadonlyMap<string, RestoredTopic>,
  source: Ends | null,
): Comparison[] {
  const names = [...new Set([...restored.keys(), ...(source?.keys() ?? [])])].sort()
  return names.map((topic) => {
    const saved = plan.topics.find((one) => one.topic === topic)
    const own = restored.get(topic)
    const theirs = source?.get(topic)
    const sum = (ends: readonly number[] | undefined): number | null =>
      ends?.reduce((a, b) => a + b, 0) ?? null
    const notes = [
      ...(saved === undefined ? ['not in the point'] : []),
      ...(saved?.isExcluded ? ['excluded from backups'] : []),
      ...(saved?.tieredBytes ? [`${sizeText(saved.tieredBytes)} are tiered, and were not read`] : []),
      ...(source !== null && theirs === undefined ? ['no longer in the cluster'] : []),
    ]
    return {
      topic,
      records: own?.recordCount ?? null,
      endOffsets: sum(own?.ends),
      sourceEndOffsets: sum(theirs),
      behind: saved?.isExcluded
        ? null
        : sum(theirs?.map((end, index) => Math.max(0, end - (own?.ends[index] ?? 0)))),
      note: notes.join('; '),
    }
  })
}

async function restoreAndRead(
  task: Task,
  bucket: Bucket,
  choice: PointChoice,
  directory: string,
  signal: AbortSignal,
): Promise<{ plan: RestorePlan; restored: Map<string, RestoredTopic> }> {
  const { context, deployment } = task
  const plan = await bucket.plan(choice, {
    directory,
    nodeId: 1,
    clusterId: undefined,
    topics: undefined,
    excludedTopics: undefined,
    configs: undefined,
    acceptsLoss: false,
    restarts: false,
    atText: undefined,
    storeTimeoutMs: task.timeoutMs,
    onNotice: (text) => warn(context.terminal, text),
  })
  // The scratch directory may share its disk with the nodes, which refuse writes when it is full.
  const sizeBytes = plan.topics.reduce((sum, topic) => sum + topic.sizeBytes, 0)
  const freeBytes = deployment.files.freeBytes(directory)
  if (sizeBytes > freeBytes / 2)
    throw new Error(
      `the point needs ${sizeText(sizeBytes)}, more than half of the ${sizeText(freeBytes)} that are free; name a directory on another disk with --scratch`,
    )

  let restoredBytes = 0
  let status = (): string => `Restoring ${sizeText(restoredBytes)} of ${sizeText(sizeBytes)}`
  const restored = new Map<string, RestoredTopic>()
  await withProgress(
    context,
    () => status(),
    async () => {
      await plan.execute((addedBytes) => {
        signal.throwIfAborted()
        restoredBytes += addedBytes
      })
      for (const topic of plan.topics) {
        status = () => `Reading ${topic.topic}`
        restored.set(topic.topic, await readTopic(task, directory, topic, signal))
      }
    },
  )
  return { plan, restored }
}

export async function rehearse(
  task: Task,
  cluster: Cluster,
  open: OpenBucket,
  flags: RehearsalFlags,
): Promise<void> {
  const { context, deployment } = task
  const { terminal, world } = context
  const { files } = deployment
  const problems: string[] = []
  const parent = files.absolutePath(flags.scratch ?? deployment.path)
  if (files.list(parent) === null) throw new Error(`--scratch: ${parent} does not exist`)

  // The backup matters most when the cluster is gone, so the rehearsal goes on without it.
  const source = await fetchSource(cluster).catch((error: unknown) => {
    problems.push(`The cluster could not be compared: ${describeError(error)}`)
    return null
  })
  const bucket = await openOwnBucket(task, open, flags, source?.url ?? null)
  const createsPoint = source !== null && (flags.point ?? flags.at) === undefined
  const deadlineMs = world.clock.monotonicMs() + task.timeoutMs
  const onStatus = ({ problem }: { readonly problem: string | null }): void => {
    if (world.clock.monotonicMs() > deadlineMs)
      throw new Error(`no restore point was completed in time: ${problem ?? 'see "sluice backup status"'}`)
  }
  const choice = createsPoint
    ? {
        pointId: (
          await withProgress(
            context,
            () => 'Creating a restore point',
            () => createRestorePoint(cluster, onStatus),
          )
        ).id,
      }
    : choiceOf(context, flags)

  // The restored records are not encrypted.
  const directory = `${parent}/rehearsal-${world.random.bytes(4).toString('hex')}`
  files.makeDirectory(directory, OWNER_ONLY.directory)
  const account = (): string[] => ['The rehearsal has failed. It has changed no data of the cluster.']
  const { plan, restored } = await withAccount(terminal, account, (signal) =>
    restoreAndRead(task, bucket, choice, directory, signal),
  ).finally(() => {
    if (!flags.keep) files.remove(directory)
  })

  const topics = compare(plan, restored, source?.ends ?? null)
  for (const warning of plan.warnings) warn(terminal, `${warning}.`)
  if (plan.omitsCredentials) warn(terminal, 'The backup is not encrypted, so it has no users.')
  problems.push(...restoreWarnings(plan.stalePartitions))
  const short = topics
    .filter(({ behind }) => createsPoint && behind !== null && behind > 0)
    .map(({ topic }) => topic)
  if (short.length > 0)
    problems.push(`The new point lacks records that the cluster had before it, in ${short.join(', ')}.`)

  const recordCount = topics.reduce((sum, { records }) => sum + (records ?? 0), 0)
  const amount = `${countOf(recordCount, 'record')} in ${countOf(restored.size, 'topic')}`
  if (flags.output === 'table')
    await terminal.write(
      `${table(topics, ['topic', 'records', 'endOffsets', 'sourceEndOffsets', 'behind', 'note'])}\n`,
    )
  const lines = [
    ...problems,
    `${problems.length === 0 ? 'The rehearsal passed' : 'The rehearsal failed'}: restored and read ${amount} from the point ${plan.point.id}.`,
    ...(flags.keep ? [`The restored data is in ${directory}.`] : []),
  ]
  await printResult(terminal, flags.output, lines, {
    isPassed: problems.length === 0,
    point: pointRow(plan.point),
    topics,
    problems,
    directory: flags.keep ? directory : null,
  })
  if (problems.length > 0) terminal.setExitCode(1)
}
