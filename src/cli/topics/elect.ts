/** `sluice partition elect-leader`. */

import type { Command } from 'commander'
import { topicsText } from '../../admin-tools/impact/losses.ts'
import type { TopicPartition } from '../../client/index.ts'
import { type Cluster, describeTopics, requestElections } from '../../client/internal.ts'
import { errorName } from '../../protocol/errors.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectNumbers } from '../grammar/repetition.ts'
import { countOf, printRows } from '../output.ts'
import { confirmChange, confirmLosses, type PlanFlags, withLossFlags } from '../safeguards.ts'

interface ElectFlags extends ClusterFlags, PlanFlags {
  readonly partitions?: number[]
  readonly unclean?: boolean
}

const ELECTION_COLUMNS = ['topic', 'partition', 'result']

/** The partitions that lack a leader, or with a clean election their preferred one. */
async function findElectable(
  cluster: Cluster,
  topics: readonly string[],
  flags: ElectFlags,
): Promise<TopicPartition[]> {
  const described = await describeTopics(cluster, topics.length === 0 ? null : topics)
  return described.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ partitionIndex }) => flags.partitions?.includes(partitionIndex) ?? true)
      .filter(({ leaderId, replicaNodes }) => (flags.unclean ? leaderId < 0 : leaderId !== replicaNodes[0]))
      .map(({ partitionIndex }) => ({ topic: name ?? '', partition: partitionIndex })),
  )
}

/** Resolves to false in a dry run, which prints the partitions. */
async function confirmElections(
  { terminal }: CliContext,
  cluster: Cluster,
  topics: readonly string[],
  flags: ElectFlags,
): Promise<boolean> {
  const partitions = flags.unclean || flags.dryRun ? await findElectable(cluster, topics, flags) : []
  const names = topicsText([...new Set(partitions.map(({ topic }) => topic))])
  const loss = `${countOf(partitions.length, 'partition')} of ${names} can lose the acknowledged records that the first running replica lacks, even if another running replica has them`
  if (
    await (flags.unclean ? confirmChange : confirmLosses)(
      terminal,
      flags,
      flags.unclean && partitions.length > 0 ? [loss] : [],
    )
  )
    return true

  const rows = partitions.map((partition) => ({ ...partition, result: 'would be elected', dryRun: true }))
  await printRows(terminal, flags.output, rows, ELECTION_COLUMNS)
  return false
}

export function addElect(parent: Command, context: CliContext): void {
  const command = parent
    .command('elect-leader [topic...]')
    .description('elect the preferred leaders of all partitions, or of the given topics')
  withLossFlags(withClusterFlags(command, context))
    .option('--partitions <numbers>', 'only these partitions; repeatable', collectNumbers)
    .option('--unclean', 'elect an out-of-sync replica for partitions without a leader; may lose records')
    .action((topics: string[], flags: ElectFlags) =>
      withCluster(context, flags, async (cluster) => {
        // Without a topic the request covers every partition, and an unclean election could lose their
        // records.
        if (topics.length === 0 && flags.partitions !== undefined)
          throw new Error('--partitions requires a topic')
        if (!(await confirmElections(context, cluster, topics, flags))) return

        const requested =
          topics.length === 0
            ? null
            : (await describeTopics(cluster, topics)).map(({ name, partitions }) => ({
                topic: name ?? '',
                partitions: [
                  ...new Set(flags.partitions ?? partitions.map(({ partitionIndex }) => partitionIndex)),
                ],
              }))
        const results = await requestElections(cluster, requested, flags.unclean === true)
        const rows = results.map((result) => ({
          topic: result.topic,
          partition: result.partition,
          result: result.errorCode === 0 ? 'elected' : errorName(result.errorCode),
        }))
        await printRows(context.terminal, flags.output, rows, ELECTION_COLUMNS)
        if (rows.length === 0)
          context.terminal.writeError(
            `No election was needed: every partition has ${flags.unclean ? 'a' : 'its preferred'} leader.\n`,
          )
        if (
          results.some(({ errorCode }) => errorCode !== 0 && errorName(errorCode) !== 'ELECTION_NOT_NEEDED')
        )
          context.terminal.setExitCode(1)
      }),
    )
}
