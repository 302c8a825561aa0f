/** The flags and the host of the commands that read a bucket without a cluster. */

import { type Command, Option } from 'commander'
import type { PointChoice, RestorePointListing } from '../../client/internal.ts'
import type { ObjectStoreOptions } from '../../runtime/objects/object-store.ts'
import { parseStoreOptions } from '../../runtime/objects/store-options.ts'
import { type CliContext, parseTime } from '../context.ts'
import type { OutputFormat, Row } from '../output.ts'
import { copyTime, type StalePartition } from './partial-points.ts'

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

export interface RestoreTarget {
  readonly directory: string
  readonly nodeId: number
  readonly clusterId: string | undefined
}

export interface RestorePlan {
  readonly point: RestorePointListing
  readonly omitsCredentials: boolean
  readonly stalePartitions: readonly StalePartition[]
  readonly topics: readonly {
    readonly topic: string
    readonly partitions: number
    readonly replicationFactor: number
    readonly sizeBytes: number
    readonly tieredBytes: number
    readonly isExcluded: boolean
  }[]
  execute(onProgress: (addedBytes: number) => void): Promise<void>
}

export interface Bucket {
  list(): Promise<{ readonly points: readonly RestorePointListing[]; readonly warnings: readonly string[] }>
  verify(
    choice: PointChoice,
    onProgress: (point: RestorePointListing, addedBytes: number) => void,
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

export function withPointFlags(command: Command): Command {
  return command
    .option('--point <id>', 'a restore point from `sluice backup list` (default: the newest)')
    .addOption(
      new Option('--at <time>', 'the newest point at or before a time, or an age such as 2h').conflicts(
        'point',
      ),
    )
}

export function withJsonFlag(command: Command): Command {
  return command.addOption(
    new Option('--json', 'the same as -o json').implies({ output: 'json' satisfies OutputFormat }),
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
