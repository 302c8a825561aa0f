/** `sluice dlq list` and `sluice dlq resend`. */
import type { Command } from 'commander'
import {
  causeOf,
  describeLetterTopic,
  readLetters,
  unsentRanges,
} from '../../admin-tools/dead-letters/letters.ts'
import { resend } from '../../admin-tools/dead-letters/resend.ts'
import {
  describeResend,
  planResend,
  sendCountOf,
  settledCountOf,
} from '../../admin-tools/dead-letters/resend-plan.ts'
import type { RecordTexts } from '../../admin-tools/records/record-texts.ts'
import { Client } from '../../client/index.ts'
import type { Cluster } from '../../client/internal.ts'
import { isDeadLetterTopic } from '../../common/dead-letter-topic.ts'
import { type CliContext, type ClusterFlags, stopOnSignal, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectNumbers } from '../grammar/repetition.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { countOf, printPages, printResult, type Row, warn } from '../output.ts'
import { withProgress } from '../progress.ts'
import { confirmChange, dryRunField, type PlanFlags, promptOf, withLossFlags } from '../safeguards.ts'
import { type RegistryFlags, withRegistryFlags } from '../schema/registry-flags.ts'
import { Stopped, UnfinishedWork } from '../unfinished-work.ts'
import { recordTextsOf } from './texts.ts'

interface ListFlags extends ClusterFlags, RegistryFlags {
  readonly all?: boolean
}

interface ResendFlags extends ClusterFlags, PlanFlags {
  readonly to?: string
  readonly partition?: number
  readonly offset?: number[]
}

const ALIGNED_ROWS = 10_000
const COLUMNS = ['topic', 'partition', 'offset', 'time', 'source', 'group', 'key', 'cause']

async function* letterRows(
  client: Client,
  topics: readonly string[],
  texts: RecordTexts,
  includesSent: boolean,
): AsyncGenerator<Row[]> {
  for (const topic of topics) {
    const letters = await describeLetterTopic(client, topic)
    for await (const batch of readLetters(
      client,
      letters,
      includesSent ? letters.ranges : unsentRanges(letters),
    )) {
      const shown = batch.filter(({ isSent }) => includesSent || !isSent)
      const keys = await texts.texts(
        shown.map(({ record }) => record),
        'key',
      )
      yield shown.map(({ record: { partition, offset, timestampMs }, failure, isSent }, index) => ({
        topic,
        partition,
        offset,
        time: new Date(timestampMs).toJSON(),
        source: failure?.offset == null ? null : `${failure.topic}-${failure.partition}@${failure.offset}`,
        group: failure?.groupId ?? null,
        attempts: failure?.attempts ?? null,
        key: keys[index],
        cause: failure && causeOf(failure),
        sent: isSent,
      }))
    }
  }
}

/** Joins the first pages, so that they share the widths of a table's columns. */
async function* withLongFirstPage(pages: AsyncIterable<Row[]>): AsyncGenerator<readonly Row[]> {
  let first: Row[] | null = []
  try {
    for await (const rows of pages) {
      if (first === null) yield rows
      else first = first.concat(rows)
      if (first === null || first.length < ALIGNED_ROWS) continue
      const full = first
      first = null
      yield full
    }
  } catch (error) {
    // The rows before a failure are still printed.
    if (first !== null) yield first
    throw error
  }
  if (first !== null) yield first
}

async function list(
  context: CliContext,
  cluster: Cluster,
  named: readonly string[],
  flags: ListFlags,
): Promise<void> {
  const client = Client.untraced(cluster)
  const topics = named.length > 0 ? named : (await client.admin.listTopics()).filter(isDeadLetterTopic)
  const rows = letterRows(
    client,
    [...new Set(topics)],
    await recordTextsOf(context, flags),
    flags.all === true,
  )
  await printPages(
    context.terminal,
    flags.output,
    withLongFirstPage(rows),
    flags.all ? COLUMNS.toSpliced(-2, 0, 'sent') : COLUMNS,
  )
}

async function sendAgain(
  context: CliContext,
  cluster: Cluster,
  topic: string,
  flags: ResendFlags,
): Promise<void> {
  const { terminal } = context
  const { to, partition = 0, offset: offsets } = flags
  if (flags.partition !== undefined && offsets === undefined) throw new Error('--partition needs --offset')
  const client = Client.untraced(cluster)
  const request = { topic, to, positions: offsets?.map((offset) => ({ partition, offset })) }
  const plan = await planResend(client, cluster, request)
  const plannedCount = sendCountOf(plan)
  for (const line of describeResend(plan)) warn(terminal, line)
  const hasWork = settledCountOf(plan) > 0
  if (!hasWork && plan.unaddressedCount > 0)
    throw new Error(`no letter of ${topic} can return to its source; name a topic with --to`)
  // A script may give a group its own records back.
  const needsConsent = plan.reachesOthers || promptOf(terminal) !== undefined
  const executes = hasWork && (needsConsent ? await confirmChange(terminal, flags) : !flags.dryRun)

  let sentCount = 0
  if (executes) {
    const account = (): string[] => [
      `At least ${sentCount} of ${plannedCount} were sent. Repeat the command for the rest: it sends none twice.`,
    ]
    const { signal } = stopOnSignal(context, account)
    await withProgress(
      context,
      () => `${sentCount} of ${plannedCount} sent`,
      () => resend(client, { ...request, ends: plan.ends, signal }, (count) => (sentCount += count)),
    ).catch((error: unknown) => {
      throw new UnfinishedWork(signal.aborted ? new Stopped(signal.reason) : error, account())
    })
  }

  const text = `${flags.dryRun ? 'Would send' : 'Sent'} ${countOf(flags.dryRun ? plannedCount : sentCount, 'dead letter')} of ${topic} again`
  await printResult(terminal, flags.output, text, {
    topic,
    sent: sentCount,
    targets: plan.targets,
    repeated: plan.repeatedCount,
    outdated: plan.outdatedCount,
    unaddressed: plan.unaddressedCount,
    ...dryRunField(!flags.dryRun),
  })
}

export function addDeadLetterCommands(program: Command, context: CliContext): void {
  const dlq = program.command('dlq').description('list dead letters, and send them again')
  const listing = dlq
    .command('list [topic...]')
    .alias('ls')
    .description('list dead letters with their causes (default: those of the topics dlq.*, *-dlt and *.DLT)')
  withRegistryFlags(withClusterFlags(listing, context))
    .option('--all', 'include the letters that were sent again')
    .action((topics: string[], flags: ListFlags) =>
      withCluster(context, flags, (cluster) => list(context, cluster, topics, flags)),
    )

  const sending = dlq
    .command('resend <topic>')
    .description('send the dead letters of a topic again, each source record once')
  withLossFlags(withClusterFlags(sending, context))
    .option('--to <topic>', "send them to this topic (default: each letter's source)")
    .option(
      '--offset <offsets>',
      'only the letters at these offsets, separated by commas; repeatable',
      collectNumbers,
    )
    .option('-p, --partition <number>', 'the partition of those offsets (default: 0)', parseWholeNumber)
    .action((topic: string, flags: ResendFlags) =>
      withCluster(context, flags, (cluster) => sendAgain(context, cluster, topic, flags)),
    )
}
