/** `sluice topic delete`, `sluice topic empty` and `sluice topic delete-records`. */

import { type Command, InvalidArgumentError } from 'commander'
import { describeRecordDeletion } from '../../admin-tools/impact/losses.ts'
import { withCounter } from '../../admin-tools/impact/record-counter.ts'
import { fetchPartitions } from '../../admin-tools/records/positions.ts'
import { Refusal } from '../../admin-tools/refusal.ts'
import { serviceOfTopic } from '../../admin-tools/service-state.ts'
import { watchForReturn } from '../../admin-tools/topics/auto-creation.ts'
import { emptyTopic, planDeletion, planEmptying } from '../../admin-tools/topics/changes.ts'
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
import { countOf, printEach, printResult, printRows, warn } from '../output.ts'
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

function checkNotInternal(names: readonly string[], flags: DeleteFlags): void {
  const internal = names.find(isInternalTopic)
  if (internal !== undefined && !flags.internal)
    throw new Error(
      `${internal} holds the state of all ${internal === '__transaction_state' ? 'transactions' : 'groups'}; to delete it anyway, add --internal`,
    )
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
  if (!flags.regex) checkNotInternal(given, flags)
  const existing = await (flags.regex ? fetchMatchingTopics : fetchExisting)(cluster, given, flags)
  const names = flags.regex ? existing : [...new Set(given)]
  if (names.length === 0) return printRows(terminal, flags.output, [], ['topic'])

  const candidates = existing.map((name) => ({ name, service: serviceOfTopic(name) }))
  const { losses, inUse } = await planDeletion(cluster, existing)
  const deletes = existing.length > 0 && (await confirmDeletion(terminal, flags, 'topic', candidates, losses))
  await printEach(terminal, flags.output, names, async (topic) => {
    if (!existing.includes(topic))
      return { text: `Topic ${topic} does not exist`, fields: { topic, deleted: false } }
    if (!deletes)
      return { text: `Would delete topic ${topic}`, fields: { topic, deleted: false, dryRun: true } }
    await new Admin(cluster).deleteTopics([topic], ONCE)
    return { text: `Deleted topic ${topic}`, fields: { topic, deleted: true } }
  })
  if (deletes) for (const warning of await watchForReturn(cluster, inUse)) warn(terminal, warning)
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

async function emptyTopics(
  { terminal }: CliContext,
  cluster: Cluster,
  given: string[],
  flags: DeleteFlags,
): Promise<void> {
  checkNotInternal(given, flags)
  const names = await fetchExisting(cluster, given, flags)
  const plans = new Map<string, Awaited<ReturnType<typeof planEmptying>>>()
  for (const name of names) plans.set(name, await planEmptying(cluster, name))

  const candidates = names.map((name) => ({ name, service: serviceOfTopic(name) }))
  const losses = [...plans.values()].flatMap((plan) => plan.losses)
  const empties = await confirmDeletion(terminal, flags, 'topic', candidates, losses, 'empty')
  await printEach(terminal, flags.output, names, async (topic) => {
    if (!empties) return { text: `Would empty topic ${topic}`, fields: { topic, dryRun: true } }
    const remaining = await emptyTopic(cluster, topic, plans.get(topic)?.ends ?? null)
    const exception =
      remaining > 0 ? `, except for ${countOf(remaining, 'record')} that arrived after the count` : ''
    return { text: `Emptied topic ${topic}${exception}`, fields: { topic, remaining } }
  })
}

export function addEmpty(topic: Command, context: CliContext): void {
  const command = topic
    .command('empty <name...>')
    .description('delete all records of topics, and keep their partitions and configs')
  withLossFlags(withClusterFlags(command, context))
    .option('--internal', "allow emptying a service's topic")
    .action((names: string[], flags: DeleteFlags) =>
      withCluster(context, flags, (cluster) => emptyTopics(context, cluster, names, flags)),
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
