/** `sluice topic delete` and `sluice topic delete-records`. */

import { type Command, InvalidArgumentError } from 'commander'
import { describeRecordDeletion, describeTopicDeletion } from '../../admin-tools/impact/losses.ts'
import { withCounter } from '../../admin-tools/impact/record-counter.ts'
import { fetchPartitions } from '../../admin-tools/records/positions.ts'
import { Refusal } from '../../admin-tools/refusal.ts'
import { serviceOfTopic } from '../../admin-tools/service-state.ts'
import type { PartitionOffset } from '../../client/index.ts'
import {
  Admin,
  type Cluster,
  deleteRecords,
  describeTopics,
  existingOnly,
  ONCE,
} from '../../client/internal.ts'
import { nameMatcher } from '../../common/config/name-patterns.ts'
import { isInternalTopic } from '../../coordination/metadata/topic-name.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { printEach, printResult, printRows } from '../output.ts'
import { confirmChange, type PlanFlags, withLossFlags } from '../safeguards.ts'
import { confirmDeletion } from '../service-state.ts'

interface DeleteFlags extends ClusterFlags, PlanFlags {
  readonly internal?: boolean
  readonly regex?: boolean
  readonly ifExists?: boolean
}

/** The offset with which DeleteRecords deletes every record. */
const HIGH_WATERMARK = -1

async function fetchMatchingTopics(
  cluster: Cluster,
  patterns: string[],
  flags: DeleteFlags,
): Promise<string[]> {
  const matches = nameMatcher(patterns, true)
  const names = (await describeTopics(cluster, null))
    .filter(({ name, isInternal }) => flags.internal || !(isInternal || serviceOfTopic(name ?? '')))
    .flatMap(({ name }) => name ?? [])
    .filter(matches)
  if (names.length === 0 && !flags.ifExists)
    throw new Refusal(
      `no topic's whole name matches ${patterns.join(' or ')}${flags.internal ? '' : '; --internal includes those of the services'}`,
      'missing',
    )
  return names
}

/** A missing topic fails before the question. */
async function fetchExisting(cluster: Cluster, names: string[], flags: DeleteFlags): Promise<string[]> {
  const admin = new Admin(cluster)
  const described = admin.describeTopics([...new Set(names)])
  return (await (flags.ifExists ? existingOnly(described) : described)).map(({ name }) => name)
}

async function deleteTopics(
  { terminal }: CliContext,
  cluster: Cluster,
  given: string[],
  flags: DeleteFlags,
): Promise<void> {
  const internal = flags.regex ? undefined : given.find(isInternalTopic)
  if (internal !== undefined && !flags.internal)
    throw new Error(
      `${internal} holds the state of all ${internal === '__transaction_state' ? 'transactions' : 'groups'}; to delete it anyway, add --internal`,
    )
  const existing = await (flags.regex ? fetchMatchingTopics : fetchExisting)(cluster, given, flags)
  const names = flags.regex ? existing : [...new Set(given)]
  if (names.length === 0) return printRows(terminal, flags.output, [], ['topic'])

  const candidates = existing.map((name) => ({ name, service: serviceOfTopic(name) }))
  const losses = await withCounter(cluster, (counter) => describeTopicDeletion(counter, existing))
  const deletes = existing.length > 0 && (await confirmDeletion(terminal, flags, 'topic', candidates, losses))
  await printEach(terminal, flags.output, names, async (topic) => {
    if (!existing.includes(topic))
      return { text: `Topic ${topic} does not exist`, fields: { topic, deleted: false } }
    if (!deletes)
      return { text: `Would delete topic ${topic}`, fields: { topic, deleted: false, dryRun: true } }
    await new Admin(cluster).deleteTopics([topic], ONCE)
    return { text: `Deleted topic ${topic}`, fields: { topic, deleted: true } }
  })
}

export function addDelete(topic: Command, context: CliContext): void {
  const command = topic.command('delete <name...>').description('delete topics and their records')
  withLossFlags(withClusterFlags(command, context))
    .option('-r, --regex', 'the names are regular expressions for whole names')
    .option('--if-exists', 'succeed if a topic does not exist')
    .option('--internal', 'allow deleting the state of all groups, of all transactions or of a service')
    .action((given: string[], flags: DeleteFlags) =>
      withCluster(context, flags, (cluster) => deleteTopics(context, cluster, given, flags)),
    )
}

function parseDeletionOffset(text: string): number {
  if (['-1', 'end', 'latest'].includes(text)) return HIGH_WATERMARK
  if (!/^\d+$/.test(text)) throw new InvalidArgumentError('expected an offset, or -1 for the end.')
  return parseWholeNumber(text)
}

async function deleteFirstRecords(
  { terminal }: CliContext,
  cluster: Cluster,
  before: PartitionOffset,
  flags: ClusterFlags & PlanFlags,
): Promise<void> {
  const { topic, partition, offset } = before
  const range = { topic, partition, to: offset === HIGH_WATERMARK ? undefined : offset }
  await fetchPartitions(cluster, [topic], [partition])
  if (
    !(await confirmChange(
      terminal,
      flags,
      await withCounter(cluster, (counter) => describeRecordDeletion(counter, range)),
    ))
  ) {
    const which = offset === HIGH_WATERMARK ? 'all records' : `the records before offset ${offset}`
    const text = `Would delete ${which} of partition ${topic}-${partition}`
    return printResult(terminal, flags.output, text, { topic, partition, dryRun: true })
  }

  // Unlike `Admin`, the command accepts the protocol's offset -1.
  const [{ offset: startOffset }] = (await deleteRecords(cluster, [before])) as [PartitionOffset]
  const text = `Partition ${topic}-${partition} now starts at offset ${startOffset}`
  await printResult(terminal, flags.output, text, { topic, partition, startOffset })
}

export function addDeleteRecords(topic: Command, context: CliContext): void {
  const command = topic.command('delete-records').description('delete the records before an offset')
  withLossFlags(withClusterFlags(command, context))
    .argument('<name>', 'the topic')
    .argument('<partition>', 'the partition', parseWholeNumber)
    .argument('<offset>', 'the first offset to keep; -1 deletes all records', parseDeletionOffset)
    .action((name: string, partition: number, offset: number, flags: ClusterFlags & PlanFlags) =>
      withCluster(context, flags, (cluster) =>
        deleteFirstRecords(context, cluster, { topic: name, partition, offset }, flags),
      ),
    )
}
