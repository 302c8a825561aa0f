/** `sluice bucket`: shows what the cluster cannot account for or read in its object store, and lets the operator decide. */

import { type Command, InvalidArgumentError } from 'commander'
import { type Cluster, requestBucket } from '../../client/internal.ts'
import type { ManageBucketResponse } from '../../protocol/extensions/bucket.ts'
import { randomUuid } from '../../runtime/random.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { commandList, commandWords } from '../command-line.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags, withPlanFlags } from '../grammar/flags.ts'
import { collectText } from '../grammar/repetition.ts'
import { countOf, type Outcome, printEach, printResult, type Row, table } from '../output.ts'
import { dryRunField, type PlanFlags, runWithPlan } from '../safeguards.ts'
import { isRefusal, withAccount } from '../unfinished-work.ts'

interface Flags extends ClusterFlags, PlanFlags {
  readonly prefix?: readonly string[]
}

const NO_CHANGE = 'Nothing was changed. To do this, repeat the command with --execute.'
const NOTHING_TO_DISCARD = 'There is nothing to discard.'
const UNFINISHED_DISCARD =
  'Some objects may be deleted already. `sluice bucket status` counts those that are left. To delete them, repeat the command.'
const LISTED_POINTS_MAX = 5

function section(heading: string, rows: readonly Row[], columns: readonly string[]): string[] {
  return rows.length === 0 ? [] : [heading, ...table(rows, columns).trimEnd().split('\n'), '']
}

function withOffsets<T extends { readonly fromOffset: number; readonly toOffset: number }>(row: T): Row {
  return {
    ...row,
    offsets: row.toOffset > row.fromOffset ? `${row.fromOffset} to ${row.toOffset - 1}` : null,
  }
}

function directoryLines(heading: string, directories: ManageBucketResponse['unknown']): string[] {
  return section(heading, directories.map(withOffsets), [
    'topic',
    'topicId',
    'partition',
    'offsets',
    'objectCount',
  ])
}

function unknownLines({ unknown }: ManageBucketResponse): string[] {
  return directoryLines('Tiered objects that the cluster cannot account for:', unknown)
}

function damageLines({
  damagedCount,
  damagedObjects,
  unreadable,
  damagedPointIds: ids,
}: ManageBucketResponse): string[] {
  const listed =
    ids.length > LISTED_POINTS_MAX ? `${ids.length}, from ${ids[0]} to ${ids.at(-1)}` : ids.join(', ')
  return [
    ...section(`${countOf(damagedCount, 'damaged object')}:`, damagedObjects, ['fault', 'key']),
    ...section('Tiered records that cannot be read:', unreadable.map(withOffsets), [
      'topic',
      'partition',
      'offsets',
    ]),
    ...(ids.length === 0 ? [] : [`Points that do not restore completely: ${listed}`, '']),
  ]
}

function fieldsOf(response: ManageBucketResponse, ...names: (keyof ManageBucketResponse)[]): Row {
  return Object.fromEntries(names.map((name) => [name, response[name]]))
}

const DAMAGE_FIELDS = ['damagedCount', 'damagedObjects', 'unreadable', 'damagedPointIds'] as const

async function status({ terminal }: CliContext, cluster: Cluster, { output }: Flags): Promise<void> {
  const response = await requestBucket(cluster, 'status')
  const { url, conflict, verifiedMs, prefixes, unknown, unreadable, damagedPointIds } = response
  const verifiedTime = verifiedMs < 0 ? null : new Date(verifiedMs).toISOString()
  const advice = [
    conflict !== null && `${conflict}.`,
    unknown.length > 0 && 'To read the unknown objects, run `sluice bucket adopt TOPIC_ID --as NAME`.',
    (conflict !== null || unknown.length > 0) &&
      'When no other cluster uses these objects, `sluice bucket discard` gives up the unknown ones and resumes deleting.',
    unreadable.length + damagedPointIds.length > 0 &&
      'The cluster repairs what its replicas still have. Put the other objects back, or run `sluice bucket accept-loss`.',
  ].filter((line) => line !== false)

  const lines = [
    `Store: ${url}`,
    `Last complete verification: ${verifiedTime ?? 'none'}`,
    '',
    ...section('Prefixes:', prefixes, ['prefix', 'role', 'objectCount']),
    ...unknownLines(response),
    ...directoryLines(
      'Tiered objects that only an earlier backup knows, for `topic restore` or `bucket adopt`:',
      response.held,
    ),
    ...damageLines(response),
    ...(advice.length > 0 ? advice : ['Nothing needs a decision.']),
  ]
  const fields = fieldsOf(
    response,
    'url',
    'conflict',
    'prefixes',
    'unknown',
    'held',
    'expiredCount',
    ...DAMAGE_FIELDS,
  )
  await printResult(terminal, output, lines, { ...fields, verifiedTime })
  if (advice.length > 0) terminal.setExitCode(1)
}

async function discard({ terminal }: CliContext, cluster: Cluster, flags: Flags): Promise<void> {
  const prefixes = flags.prefix === undefined ? [null] : [...new Set(flags.prefix)]
  await runWithPlan(terminal, flags, async (execute) => {
    let hasChanges = false
    const discardAll = (): Promise<void> =>
      printEach(terminal, flags.output, prefixes, async (prefix) => {
        const outcome = await discardPrefix(terminal, cluster, prefix, { ...flags, execute })
        hasChanges ||= outcome.text !== NOTHING_TO_DISCARD
        return outcome
      })
    // `printEach` accounts for several prefixes itself.
    if (prefixes.length > 1 || !execute) await discardAll()
    else await withAccount(terminal, (cause) => (isRefusal(cause) ? [] : [UNFINISHED_DISCARD]), discardAll)
    return hasChanges
  })
}

/** A null prefix stands for the unknown objects of this cluster. */
async function discardPrefix(
  terminal: Terminal,
  cluster: Cluster,
  prefix: string | null,
  { execute = false, output }: Flags,
): Promise<Outcome> {
  const plan = await requestBucket(cluster, 'discard', { prefix, validateOnly: true })
  const listing = [
    ...section('To delete:', plan.prefixes, ['prefix', 'role', 'objectCount']),
    ...unknownLines(plan),
  ]
  if (output === 'table' && listing.length > 0) await printResult(terminal, output, listing, {})

  for (let isComplete = !execute; !isComplete;)
    isComplete = (await requestBucket(cluster, 'discard', { prefix })).isComplete

  const count = [...plan.prefixes, ...plan.unknown].reduce((sum, { objectCount }) => sum + objectCount, 0)
  const resumes = prefix === null && plan.conflict !== null
  const lines = [
    execute
      ? `Deleted ${countOf(count, 'object')}.`
      : `This deletes ${countOf(count, 'object')} for good. A stopped cluster may have its only copy there.`,
    resumes &&
      `Sweeps resume, and delete ${countOf(plan.expiredCount, 'tiered object')} at offsets that this cluster has deleted.`,
    resumes &&
      'The retention of tiered topics applies again, also to adopted records. Check it for each topic that was changed in a lost time.',
    !execute && NO_CHANGE,
  ].filter((line) => line !== false)
  const fields = { ...fieldsOf(plan, 'prefixes', 'unknown', 'expiredCount'), ...dryRunField(execute) }
  return { text: count === 0 && !resumes ? NOTHING_TO_DISCARD : lines, fields }
}

async function acceptLoss({ terminal }: CliContext, cluster: Cluster, flags: Flags): Promise<void> {
  const { output } = flags
  await runWithPlan(terminal, flags, async (execute) => {
    const response = await requestBucket(cluster, 'acceptLoss', { validateOnly: !execute })
    const isNeeded = response.unreadable.length + response.damagedPointIds.length > 0
    const effect = `Consumers ${execute ? 'now' : 'would'} skip the listed offsets, and the listed points ${execute ? '' : 'would '}no longer fail \`sluice backup status\`.`
    const lines = isNeeded
      ? [...damageLines(response), effect, ...(execute ? [] : [NO_CHANGE])]
      : 'There is no loss to accept.'
    await printResult(terminal, output, lines, {
      ...fieldsOf(response, ...DAMAGE_FIELDS),
      ...dryRunField(execute),
    })
    return isNeeded
  })
}

async function revokeLoss({ terminal }: CliContext, cluster: Cluster, { output }: Flags): Promise<void> {
  const response = await requestBucket(cluster, 'revokeLoss')
  const lines = [...damageLines(response), 'Consumers skip no offsets any more.']
  await printResult(terminal, output, lines, fieldsOf(response, ...DAMAGE_FIELDS))
}

async function adopt(
  { terminal }: CliContext,
  cluster: Cluster,
  topicId: string,
  flags: Flags & { as: string; copyId?: string },
): Promise<void> {
  const request = { topicId, newName: flags.as, copyId: flags.copyId ?? randomUuid(cluster.world.random) }
  // With another id, the objects that are already copied would stay behind as unknown ones.
  const account = (cause: unknown): string[] =>
    isRefusal(cause)
      ? []
      : commandList(
          `The adoption is complete only if the topic ${flags.as} exists. Otherwise, to continue it, run`,
          [commandWords('bucket adopt', [topicId], ['--as', flags.as, '--copy-id', request.copyId])],
          flags,
        )
  const response = await withAccount(terminal, account, async () => {
    for (;;) {
      const step = await requestBucket(cluster, 'adopt', request)
      if (step.isComplete) return step
    }
  })

  const { unknown } = response
  const lines = [
    ...section(`Created ${flags.as} from these objects:`, unknown.map(withOffsets), [
      'partition',
      'offsets',
      'objectCount',
    ]),
    'Its retention is unlimited. Set its configs, and add any later partitions that had uploaded nothing.',
  ]
  await printResult(terminal, flags.output, lines, {
    topic: flags.as,
    sourceId: topicId,
    partitions: unknown,
  })
}

function parseCopyId(text: string): string {
  if (!/^[\w-]{22}$/.test(text))
    throw new InvalidArgumentError('expected the id that bucket adopt has printed.')
  return text
}

export function addBucketCommands(program: Command, context: CliContext): void {
  const bucket = program
    .command('bucket')
    .description('check the object store, and decide on unknown or lost objects')
  const add = (name: string, description: string): Command =>
    withClusterFlags(bucket.command(name).description(description), context)
  const run = (work: typeof status) => (flags: Flags) =>
    withCluster(context, flags, (cluster) => work(context, cluster, flags))

  add('status', 'list prefixes, unknown and damaged objects; exits with 1 if any need a decision').action(
    run(status),
  )
  add('adopt <topic-id>', 'create a topic from the unknown tiered objects with that topic id')
    .requiredOption('--as <name>', 'the name of the topic')
    .option(
      '--copy-id <id>',
      'continue the adoption that printed this id when it was interrupted',
      parseCopyId,
    )
    .action((topicId: string, flags) =>
      withCluster(context, flags, (cluster) => adopt(context, cluster, topicId, flags)),
    )
  withPlanFlags(
    add('discard', 'delete the unknown objects, and resume sweeping'),
    'delete; without it, only list',
  )
    .option(
      '--prefix <prefix>',
      'instead, delete an earlier backup or the tiered objects of another cluster; repeatable',
      collectText,
    )
    .action(run(discard))
  withPlanFlags(
    add('accept-loss', 'skip unreadable tiered records, and acknowledge damaged restore points'),
    'accept; without it, only list',
  ).action(run(acceptLoss))
  add('revoke-loss', 'undo accept-loss, after objects were put back').action(run(revokeLoss))
}
