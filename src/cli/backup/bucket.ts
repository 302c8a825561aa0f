/** The flags and the host of the commands that read a bucket without a cluster. */

import { type Command, Option } from 'commander'
import type { PointChoice, RestorePointListing } from '../../client/internal.ts'
import type { Loss } from '../../common/reports/restore-losses.ts'
import type { ObjectStore, ObjectStoreOptions } from '../../runtime/objects/object-store.ts'
import { parseStoreOptions } from '../../runtime/objects/store-options.ts'
import type { CliContext } from '../context.ts'
import { parseDuration, parseTime } from '../grammar/values.ts'
import type { Row } from '../output.ts'
import { copyTime, type StalePartition } from './partial-points.ts'

const STORE_TIMEOUT_MS = 600_000

export interface BucketFlags {
  readonly from?: string
  readonly keyFile?: string
  readonly endpoint?: string
  readonly region?: string
}

export interface PointFlags {
  readonly point?: string
  readonly at?: string
}

export interface ConfigOverride {
  readonly pattern: string
  readonly name: string
  readonly value: string
}

interface StoreWaiting {
  readonly storeTimeoutMs: number
  onNotice(text: string): void
}

export interface RestoreTarget extends StoreWaiting {
  readonly directory: string
  readonly nodeId: number
  readonly clusterId: string | undefined
  readonly topics: readonly string[] | undefined
  readonly excludedTopics: readonly string[] | undefined
  readonly configs: readonly ConfigOverride[] | undefined
  readonly acceptsLoss: boolean | undefined
  readonly restarts: boolean | undefined
  readonly atText: string | undefined
}

export interface RestoreResult {
  readonly losses: readonly Loss[]
  readonly reportFile: string | null
}

export interface RestorePlan {
  readonly point: RestorePointListing
  readonly omitsCredentials: boolean
  /** The point is older than release 0.5.0, and a topic has no retention of its own. */
  readonly lacksRetention: boolean
  /** How long ago a cluster that may still run wrote to the bucket. Null if none did. */
  readonly writerAgeMs: number | null
  readonly stalePartitions: readonly StalePartition[]
  readonly topics: readonly {
    readonly topic: string
    readonly partitions: number
    readonly replicationFactor: number
    readonly sizeBytes: number
    readonly tieredBytes: number
    readonly isExcluded: boolean
  }[]
  readonly omittedTopics: readonly string[]
  readonly warnings: readonly string[]
  readonly isResumed: boolean
  /** What is known to be lost without a download. */
  readonly losses: readonly Loss[]
  execute(onProgress: (addedBytes: number, isResumed: boolean) => void): Promise<RestoreResult>
}

export interface Bucket {
  readonly objects: ObjectStore
  list(): Promise<{ readonly points: readonly RestorePointListing[]; readonly warnings: readonly string[] }>
  verify(
    choice: PointChoice,
    onProgress: (point: RestorePointListing, addedBytes: number) => void,
    options: StoreWaiting & { onLoss(loss: Loss): void },
  ): Promise<RestorePointListing>
  /** Changes nothing. Rejects if the target has data. */
  plan(choice: PointChoice, target: RestoreTarget): Promise<RestorePlan>
}

/** The entry point supplies it, because it loads the broker's storage. */
export type OpenBucket = (options: ObjectStoreOptions, keyFile: string | undefined) => Promise<Bucket>

export function withBucketFlags(command: Command, from: Option): Command {
  return command
    .addOption(from)
    .option('--key-file <file>', "the cluster's backup.key.file")
    .option('--endpoint <url>', 'an S3-compatible server (default: AWS_ENDPOINT_URL, or AWS)')
    .option('--region <name>', "the bucket's region (default: AWS_REGION, or us-east-1)")
}

export function storeTimeoutOption(): Option {
  return new Option(
    '--store-timeout <duration>',
    'how long to retry a request that the bucket of --from fails',
  )
    .argParser(parseDuration)
    .default(STORE_TIMEOUT_MS, '10m')
}

export function withPointFlags(command: Command): Command {
  return command
    .option('--point <id>', 'a restore point from `sluice backup list` (default: the newest)')
    .addOption(
      new Option('--at <time>', 'the newest point at or before a time, or an age such as 2h').conflicts(
        'point',
      ),
    )
}

export function choiceOf({ world }: CliContext, { point, at }: PointFlags): PointChoice {
  return { pointId: point, atMs: at === undefined ? undefined : Number(parseTime(at, world.clock.wallMs())) }
}

/** The keys come from the variables that configure a broker's container, or else from AWS's. */
export function bucketOf(
  { terminal }: CliContext,
  open: OpenBucket,
  url: string,
  flags: BucketFlags,
): Promise<Bucket> {
  const variable = (config: string): string | undefined => {
    const name = config.toUpperCase().replaceAll('.', '_')
    return (
      terminal.environment[`SLUICE_${name}`]?.trim() ||
      terminal.environment[`KAFKA_${name}`]?.trim() ||
      undefined
    )
  }
  const problems: string[] = []
  const { endpoint, region, ...others } = parseStoreOptions(variable, problems)
  if (problems.length > 0)
    throw new Error(`The SLUICE_OBJECT_STORE_ variables are invalid: ${problems.join('; ')}`)

  const options = { ...others, url, endpoint: flags.endpoint ?? endpoint, region: flags.region ?? region }
  return open(options, flags.keyFile)
}

export function pointRow({
  id,
  timeMs,
  backupId,
  clusterId,
  isRequested,
  topicCount,
  sizeBytes,
  isDamaged,
  staleCount,
  staleAsOfMs,
}: RestorePointListing): Row {
  return {
    id,
    time: new Date(timeMs).toISOString(),
    backupId,
    clusterId,
    isRequested,
    topicCount,
    sizeBytes,
    isDamaged,
    staleCount,
    staleAsOf: copyTime(staleAsOfMs),
  }
}
