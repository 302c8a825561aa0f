/** `sluice partition …`: reassign, list-reassignments and cancel. */

import { type Command, Option } from 'commander'
import { Refusal } from '../../admin-tools/refusal.ts'
import {
  Admin,
  type Cluster,
  describeBrokers,
  describedHosts,
  describeTopics,
  listReassignments,
  ONCE,
  type PartitionMove,
  type PlacedPartition,
  parseReassignments,
  partitionName,
  pendingMoves,
  placesOf,
  planMoves,
} from '../../client/internal.ts'
import { messageOf } from '../../common/errors.ts'
import { decodeText } from '../../common/text-file.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectNumbers, collectText } from '../grammar/repetition.ts'
import { countOf, escapeControls, printNotes, printResult, printRows } from '../output.ts'
import { addDiscardCorrupt, addVerify } from './corruption.ts'
import { addElect } from './elect.ts'
import { addMoveLeader } from './move-leader.ts'
import { type ReassignmentFlags, runReassignmentPlan, withReassignmentFlags } from './reassignments.ts'
import { fetchLeftoverLines } from './throttle-configs.ts'

const FILE_MIB_MAX = 64

interface ReassignFlags extends ClusterFlags, ReassignmentFlags {
  readonly to?: number[]
  readonly file?: readonly string[]
  readonly partitions?: number[]
  readonly exactly?: boolean
}

async function requireBrokers(cluster: Cluster, brokers: readonly number[]): Promise<void> {
  const registered = new Set((await describeBrokers(cluster)).map(({ brokerId }) => brokerId))
  const unknown = [...new Set(brokers)].filter((broker) => !registered.has(broker))
  if (unknown.length > 0)
    throw new Error(
      `${unknown.length === 1 ? `broker ${unknown} is` : `brokers ${unknown.join(', ')} are`} not registered`,
    )
}

async function buildPlan(
  cluster: Cluster,
  topics: readonly string[],
  flags: ReassignFlags,
): Promise<PartitionMove[]> {
  const { to } = flags
  if (topics.length === 0 || to === undefined) throw new Error('name the topics and --to, or use --file')
  const repeated = to.find((broker, index) => to.indexOf(broker) !== index)
  if (repeated !== undefined) throw new Error(`--to names broker ${repeated} twice`)
  await requireBrokers(cluster, to)
  // Listed first. If one completes in between, the metadata already has its target.
  const pending = new Map((await pendingMoves(cluster)).map((move) => [partitionName(move), move]))
  const all = await describeTopics(cluster, null)
  const named = await describeTopics(cluster, topics)
  for (const { name, partitions } of named)
    for (const wanted of flags.partitions ?? [])
      if (!partitions.some(({ partitionIndex }) => partitionIndex === wanted))
        throw new Refusal(`topic ${name} has no partition ${wanted}`, 'missing')
  const chosen = placesOf(named).filter(({ partition }) => flags.partitions?.includes(partition) ?? true)
  if (flags.exactly === true) return chosen.map((placed) => ({ ...placed, target: to }))
  const hosts = describedHosts(await describeBrokers(cluster))

  // A partition that is being reassigned has its old and new replicas, which is not its replication factor.
  const atTarget = (place: PlacedPartition): PlacedPartition => ({
    ...place,
    replicas: pending.get(partitionName(place))?.target ?? place.replicas,
  })
  const mayStay = (broker: number): boolean => to.includes(broker)
  const moves = planMoves(chosen.map(atTarget), to, mayStay, placesOf(all).map(atTarget), hosts)
  const planned = new Map(moves.map((move) => [partitionName(move), move]))
  return chosen.map(partitionName).flatMap((name) => planned.get(name) ?? pending.get(name) ?? [])
}

async function fetchPendingPlan(cluster: Cluster, topics: readonly string[]): Promise<PartitionMove[]> {
  // Throws for an unknown topic.
  if (topics.length > 0) await describeTopics(cluster, topics)
  return (await pendingMoves(cluster)).filter(({ topic }) => topics.length === 0 || topics.includes(topic))
}

async function readPlan(cluster: Cluster, { terminal }: CliContext, path: string): Promise<PartitionMove[]> {
  let wanted: PlacedPartition[]
  try {
    const chunks: Buffer[] = []
    let size = 0
    for await (const chunk of path === '-' ? terminal.readInput() : terminal.readFile(path)) {
      size += chunk.length
      if (size > FILE_MIB_MAX * 1024 ** 2) throw new Error(`it is larger than ${FILE_MIB_MAX} MiB`)
      chunks.push(chunk)
    }
    wanted = parseReassignments(decodeText(Buffer.concat(chunks)))
  } catch (error) {
    throw new Error(escapeControls(`cannot use ${path}: ${messageOf(error)}`))
  }
  const topics = await describeTopics(cluster, [...new Set(wanted.map(({ topic }) => topic))])
  const current = new Map(placesOf(topics).map((place) => [`${place.partition} ${place.topic}`, place]))
  // Checked here, because the controller would start the valid entries of a file and refuse only the others.
  await requireBrokers(
    cluster,
    wanted.flatMap(({ replicas }) => replicas),
  )
  return wanted.map(({ topic, partition, replicas }) => {
    const place = current.get(`${partition} ${topic}`)
    if (place === undefined) throw new Refusal(`topic ${topic} has no partition ${partition}`, 'missing')
    return { ...place, target: replicas }
  })
}

async function readPlans(
  cluster: Cluster,
  context: CliContext,
  paths: readonly string[],
): Promise<PartitionMove[]> {
  const plan: PartitionMove[] = []
  const sources = new Map<string, string>()
  for (const path of new Set(paths))
    for (const move of await readPlan(cluster, context, path)) {
      const name = partitionName(move)
      if (sources.has(name)) throw new Error(`both ${sources.get(name)} and ${path} reassign ${name}`)
      sources.set(name, path)
      plan.push(move)
    }
  return plan
}

function addReassign(parent: Command, context: CliContext): void {
  const described = parent
    .command('reassign [topic...]')
    .description('reassign replicas to other brokers, after you confirm the plan')
    .option('--to <brokers>', 'target broker ids, separated by commas; repeatable', collectNumbers)
    .option('--partitions <numbers>', 'only these partitions; repeatable', collectNumbers)
    .option('--exactly', 'assign every partition to exactly these brokers, in this order')
    .addOption(
      new Option(
        '--file <path>',
        "take the plan from Kafka's reassignment JSON; - is standard input; repeatable",
      )
        .argParser(collectText)
        .conflicts(['to', 'partitions', 'exactly']),
    )
    .addOption(
      new Option(
        '--pending',
        'take the plan from the reassignments in progress, to wait for them or to change their --throttle',
      ).conflicts(['to', 'partitions', 'exactly', 'file']),
    )
  withReassignmentFlags(withClusterFlags(described, context)).action(
    (topics: string[], flags: ReassignFlags) =>
      withCluster(context, flags, async (cluster) => {
        if (flags.pending === true)
          return runReassignmentPlan(cluster, context, flags, await fetchPendingPlan(cluster, topics), true)
        if (flags.file !== undefined && topics.length > 0) throw new Error('--file names the topics itself')
        const plan = await (flags.file === undefined
          ? buildPlan(cluster, topics, flags)
          : readPlans(cluster, context, flags.file))
        await runReassignmentPlan(cluster, context, flags, plan)
      }),
  )
}

function addList(parent: Command, context: CliContext): void {
  withClusterFlags(
    parent.command('list-reassignments').description('list reassignments in progress'),
    context,
  ).action((flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const rows = (await listReassignments(cluster)).flatMap(({ name, partitions }) =>
        partitions.map((reassignment) => ({
          topic: name,
          partition: reassignment.partitionIndex,
          replicas: reassignment.replicas.join(','),
          adding: reassignment.addingReplicas.join(','),
          removing: reassignment.removingReplicas.join(','),
          replicaIds: reassignment.replicas,
          addingIds: reassignment.addingReplicas,
          removingIds: reassignment.removingReplicas,
        })),
      )
      await printRows(context.terminal, flags.output, rows, [
        'topic',
        'partition',
        'replicas',
        'adding',
        'removing',
      ])
    }),
  )
}

function addCancel(parent: Command, context: CliContext): void {
  withClusterFlags(
    parent.command('cancel [topic...]').description('cancel all reassignments, or those of the given topics'),
    context,
  ).action((topics: string[], flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const cancellations = (await fetchPendingPlan(cluster, topics)).map(({ topic, partition }) => ({
        topic,
        partition,
        replicas: null,
      }))
      if (cancellations.length > 0) await new Admin(cluster).alterReassignments(cancellations, ONCE)
      await printResult(
        context.terminal,
        flags.output,
        `Cancelled ${countOf(cancellations.length, 'reassignment')}`,
        {
          cancelled: cancellations.map(({ topic, partition }) => ({ topic, partition })),
        },
      )
      // The cancellation has succeeded, also for a user who may not describe configs.
      if (cancellations.length > 0)
        printNotes(context.terminal, await fetchLeftoverLines(cluster, flags).catch(() => []))
    }),
  )
}

export function addPartitionCommands(program: Command, context: CliContext): void {
  const parent = program.command('partition').description('reassign and verify replicas, and elect leaders')
  addReassign(parent, context)
  addList(parent, context)
  addCancel(parent, context)
  addElect(parent, context)
  addMoveLeader(parent, context)
  addVerify(parent, context)
  addDiscardCorrupt(parent, context)
}
