/** `sluice group skip`: copies the record at which a group fails to its dead letter topic, and moves the running group past it. */
import type { Command } from 'commander'
import {
  applySkip,
  approachFailures,
  describeSkip,
  type PlannedSkip,
  planSkip,
} from '../../admin-tools/groups/skip.ts'
import { Client } from '../../client/index.ts'
import { type Cluster, partitionName } from '../../client/internal.ts'
import { deadLetterTopicOf } from '../../common/dead-letter-topic.ts'
import { commandList, commandWords } from '../command-line.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { countOf, type Outcome, printEach, printNotes } from '../output.ts'
import { withProgress } from '../progress.ts'
import { recordTextsOf } from '../records/texts.ts'
import { confirmLosses, dryRunField, type PlanFlags, promptOf, withLossFlags } from '../safeguards.ts'

interface SkipFlags extends ClusterFlags, PlanFlags {
  readonly topic?: string
  readonly partition?: number
  readonly offset?: number
}

function outcomeOf(skip: PlannedSkip, isDone: boolean): Outcome {
  const { groupId: group, topic, partition, offset, records } = skip
  const place = `${countOf(records.length, 'record')} of ${partitionName(skip)}, up to offset ${offset}`
  return {
    text:
      records.length === 0
        ? `Group ${group} is already past offset ${offset} of ${partitionName(skip)}`
        : `${isDone ? 'Skipped' : 'Would skip'} ${place}`,
    fields: {
      group,
      topic,
      partition,
      offset,
      records: records.length,
      deadLetterTopic: deadLetterTopicOf(group),
      skipped: isDone,
      ...dryRunField(isDone),
    },
  }
}

async function skip(context: CliContext, cluster: Cluster, groupId: string, flags: SkipFlags): Promise<void> {
  const { terminal } = context
  const client = Client.untraced(cluster)
  const request = { ...flags, groupId }
  const status = (): string => 'Serving the group one record at a time, to find the one that fails'
  if (flags.execute || (!flags.dryRun && promptOf(terminal) !== undefined))
    await withProgress(context, status, () => approachFailures(client, cluster, request))
  const skips = await planSkip(client, cluster, request)
  const texts = await recordTextsOf(context, flags)
  const previews = await Promise.all(
    skips.filter(({ records }) => records.length > 0).map((one) => describeSkip(one, texts)),
  )

  const executes = await confirmLosses(terminal, flags, previews)
  const skipOne = async (one: PlannedSkip): Promise<Outcome> => {
    if (executes) await applySkip(client, cluster, one)
    return outcomeOf(one, executes)
  }
  await printEach(terminal, flags.output, skips, skipOne, partitionName)
  if (executes && previews.length > 0)
    printNotes(
      terminal,
      commandList(
        'Once the application can handle it, send it again',
        [commandWords('dlq resend', [deadLetterTopicOf(groupId)])],
        flags,
      ),
    )
}

export function addSkipCommand(group: Command, context: CliContext): void {
  const command = group
    .command('skip <group>')
    .description('move a running group past the record at which it fails, and keep a copy in dlq.GROUP')
  withLossFlags(withClusterFlags(command, context))
    .option('-t, --topic <name>', 'skip only in this topic')
    .option('-p, --partition <number>', 'skip only in this partition', parseWholeNumber)
    .option(
      '--offset <offset>',
      'skip up to and including this offset (default: the record at which the group fails)',
      parseWholeNumber,
    )
    .action((groupId: string, flags: SkipFlags) =>
      withCluster(context, flags, (cluster) => skip(context, cluster, groupId, flags)),
    )
}
