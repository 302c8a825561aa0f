/** `sluice log dirs`: lists each broker's log directories with their size and free space. */
import type { Command } from 'commander'
import { ClientError } from '../../client/index.ts'
import { type Cluster, describeBrokers, logDirectories } from '../../client/internal.ts'
import { errorName } from '../../protocol/errors.ts'
import type { DescribeLogDirsResponse } from '../../protocol/messages/describe-log-dirs.ts'
import { type CliContext, type ClusterFlags, describeError, fail, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { printRows, type Row, warn } from '../output.ts'

const DIRECTORY_COLUMNS = ['broker', 'directory', 'state', 'partitions', 'sizeBytes', 'freeBytes']

function stateOf({ errorCode, isCordoned }: DescribeLogDirsResponse['results'][number]): string {
  if (errorCode !== 0) return errorName(errorCode)
  return isCordoned ? 'cordoned' : 'online'
}

/** A broker that cannot report its directories gets one row that says why. */
async function fetchRows(
  { terminal }: CliContext,
  cluster: Cluster,
  { brokerId: broker, isFenced }: { readonly brokerId: number; readonly isFenced: boolean },
): Promise<Row[]> {
  const absent = (state: string): Row[] => [
    { broker, directory: null, state, partitions: null, sizeBytes: null, freeBytes: null },
  ]
  if (isFenced) {
    warn(terminal, `broker ${broker} is down or fenced, so its directories are unknown`)
    return absent('fenced')
  }
  try {
    return (await logDirectories(cluster, broker)).map((directory) => {
      const partitions = directory.topics.flatMap((topic) => topic.partitions)
      return {
        broker,
        directory: directory.logDir,
        state: stateOf(directory),
        partitions: partitions.length,
        sizeBytes: partitions.reduce((sum, { partitionSize }) => sum + Number(partitionSize), 0),
        freeBytes: Number(directory.usableBytes),
      }
    })
  } catch (error) {
    if (!(error instanceof ClientError && error.retriable)) throw error
    fail(terminal, `broker ${broker} does not respond: ${describeError(error)}`)
    return absent('unreachable')
  }
}

export function addLogDirsCommand(log: Command, context: CliContext): void {
  withClusterFlags(
    log.command('dirs').description("list each broker's log directories, size and free space"),
    context,
  ).action((flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const brokers = [...(await describeBrokers(cluster))].sort((a, b) => a.brokerId - b.brokerId)
      const rows = (await Promise.all(brokers.map((broker) => fetchRows(context, cluster, broker)))).flat()
      await printRows(context.terminal, flags.output, rows, DIRECTORY_COLUMNS)
    }),
  )
}
