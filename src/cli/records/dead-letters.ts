/** `sluice dlq list` and `sluice dlq resend`. */
import type { Command } from 'commander'
import {
  causeOf,
  describeLetterTopic,
  readLetters,
  unsentRanges,
} from '../../admin-tools/dead-letters/letters.ts'
import { describeResend, planResend, resend } from '../../admin-tools/dead-letters/resend.ts'
import type { RecordTexts } from '../../admin-tools/records/record-texts.ts'
import { Client } from '../../client/index.ts'
import type { Cluster } from '../../client/internal.ts'
import { DEAD_LETTER_TOPIC_PREFIX } from '../../common/dead-letter-topic.ts'
import { type CliContext, type ClusterFlags, stopOnSignal, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectNumbers } from '../grammar/repetition.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { countOf, printPages, printResult, type Row } from '../output.ts'
import { withProgress } from '../progress.ts'
import { confirmLosses, type PlanFlags, withLossFlags } from '../safeguards.ts'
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

async function list(
  context: CliContext,
  cluster: Cluster,
  named: readonly string[],
  flags: ListFlags,
): Promise<void> {
  const client = Client.untraced(cluster)
  const topics =
    named.length > 0
      ? named
      : (await client.admin.listTopics()).filter((name) => name.startsWith(DEAD_LETTER_TOPIC_PREFIX))
  const rows = letterRows(
    client,
    [...new Set(topics)],
    await recordTextsOf(context, flags),
    flags.all === true,
  )
  await printPages(
    context.terminal,
    flags.output,
    rows,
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
  const plannedCount = plan.targets.reduce((sum, { count }) => sum + count, 0)
  const executes = await confirmLosses(
    terminal,
    plannedCount === 0 ? { ...flags, execute: true } : flags,
    describeResend(plan),
  )

  let sentCount = 0
  if (executes && plannedCount > 0) {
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

  const text = `${executes ? 'Sent' : 'Would send'} ${countOf(executes ? sentCount : plannedCount, 'dead letter')} of ${topic} again`
  await printResult(terminal, flags.output, text, {
    topic,
    sent: sentCount,
    targets: plan.targets,
    unaddressed: plan.unaddressedCount,
  })
}

export function addDeadLetterCommands(program: Command, context: CliContext): void {
  const dlq = program.command('dlq').description('list dead letters, and send them again')
  const listing = dlq
    .command('list [topic...]')
    .alias('ls')
    .description('list dead letters with their causes (default: those of every topic dlq.*)')
  withRegistryFlags(withClusterFlags(listing, context))
    .option('--all', 'include the letters that were sent again')
    .action((topics: string[], flags: ListFlags) =>
      withCluster(context, flags, (cluster) => list(context, cluster, topics, flags)),
    )

  const sending = dlq
    .command('resend <topic>')
    .description('send the dead letters of a topic again, each once')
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
