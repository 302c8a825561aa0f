/** `sluice transaction …`: list, describe, describe-producers, find-hanging, abort. Modelled on kafka-transactions. */

import type { Command } from 'commander'
import {
  abortOngoing,
  fetchOngoing,
  OPEN_STATES,
  planPartitionAbort,
} from '../../admin-tools/transactions.ts'
import type { ActiveProducer, TopicPartition, TransactionDescription } from '../../client/index.ts'
import {
  Admin,
  brokerError,
  type Cluster,
  findHangingTransactions,
  listAllTransactions,
} from '../../client/internal.ts'
import { partitionName } from '../../common/partitions.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { collectNumbers, collectText } from '../grammar/repetition.ts'
import { durationIn, parseWholeNumber } from '../grammar/values.ts'
import { type Cell, countOf, printResult, printRows, type Row } from '../output.ts'
import { confirmLosses, type PlanFlags, withLossFlags } from '../safeguards.ts'

interface ListFlags extends ClusterFlags {
  readonly state?: readonly string[]
  readonly durationFilter?: number
  readonly transactionalIdPattern?: string
}

interface ProducersFlags extends ClusterFlags {
  readonly topic: readonly string[]
  readonly partition: readonly number[]
  readonly brokerId?: number
}

interface FindFlags extends ClusterFlags {
  readonly topic?: readonly string[]
  readonly partition?: readonly number[]
  readonly brokerId?: number
  readonly maxTransactionTimeout: number
}

interface AbortFlags extends ClusterFlags, PlanFlags, Partial<TopicPartition> {
  readonly startOffset?: number
}

const MINUTE_MS = 60_000
/** The default of `transaction.max.timeout.ms`. */
const TIMEOUT_MINUTES_MAX = 15

/** A client can choose any int64 as its producer id, and a JSON number would round a large one. */
function idCell(producerId: bigint): Cell {
  return Number.isSafeInteger(Number(producerId)) ? Number(producerId) : String(producerId)
}

function producerRow({ lastTimestampMs, ...producer }: ActiveProducer): Row {
  return { ...producer, producerId: idCell(producer.producerId), lastTimestamp: lastTimestampMs }
}

async function list({ terminal }: CliContext, cluster: Cluster, flags: ListFlags): Promise<void> {
  const listings = await listAllTransactions(cluster, {
    states: flags.state ?? [],
    ...(flags.durationFilter !== undefined && { durationMs: flags.durationFilter }),
    ...(flags.transactionalIdPattern !== undefined && { pattern: flags.transactionalIdPattern }),
  })
  const rows = listings.map((listing) => ({ ...listing, producerId: idCell(listing.producerId) }))
  await printRows(terminal, flags.output, rows, ['transactionalId', 'coordinator', 'producerId', 'state'])
}

async function describe(
  { terminal, world }: CliContext,
  cluster: Cluster,
  transactionalId: string,
  flags: ClusterFlags,
): Promise<void> {
  const [{ partitions, ...described }] = (await new Admin(cluster).describeTransactions([
    transactionalId,
  ])) as [TransactionDescription]
  // The coordinator keeps the start time after the transaction has completed.
  const runningSinceMs = OPEN_STATES.includes(described.state) ? described.startTimeMs : null
  const row = {
    ...described,
    producerId: idCell(described.producerId),
    durationMs: runningSinceMs === null ? null : world.clock.wallMs() - runningSinceMs,
    partitions: partitions.map(partitionName).join(','),
  }
  await printRows(terminal, flags.output, [row], Object.keys(row))
}

function combine(topics: readonly string[], partitions: readonly number[]): TopicPartition[] {
  return [...new Set(topics)].flatMap((topic) =>
    [...new Set(partitions)].map((partition) => ({ topic, partition })),
  )
}

async function describeProducers(
  { terminal }: CliContext,
  cluster: Cluster,
  flags: ProducersFlags,
): Promise<void> {
  const partitions = combine(flags.topic, flags.partition)
  const producers = await new Admin(cluster).describeProducers(partitions, { brokerId: flags.brokerId })
  await printRows(terminal, flags.output, producers.map(producerRow), [
    ...(partitions.length > 1 ? ['topic', 'partition'] : []),
    'producerId',
    'producerEpoch',
    'coordinatorEpoch',
    'lastSequence',
    'lastTimestamp',
    'startOffset',
  ])
}

async function partitionsToSearch(
  cluster: Cluster,
  { topic, partition, brokerId }: FindFlags,
): Promise<TopicPartition[]> {
  if (partition !== undefined) {
    if (topic === undefined) throw new Error('--partition requires --topic')
    return combine(topic, partition)
  }
  const topics =
    topic === undefined
      ? (await cluster.retrying(() => cluster.refresh(null))).topics
      : await Promise.all([...new Set(topic)].map((name) => cluster.topic(name)))
  // A mistyped id must not look like a broker without hanging transactions.
  if (brokerId !== undefined && !cluster.nodes.some(({ nodeId }) => nodeId === brokerId))
    throw new Error(`broker ${brokerId} is not in the cluster metadata`)
  return topics.flatMap(({ name, errorCode, partitions }) => {
    if (errorCode !== 0) throw brokerError(errorCode, `topic ${name}`)
    return partitions
      .filter(({ replicaNodes }) => brokerId === undefined || replicaNodes.includes(brokerId))
      .map(({ partitionIndex }) => ({ topic: name ?? '', partition: partitionIndex }))
  })
}

async function findHanging(
  { terminal, world }: CliContext,
  cluster: Cluster,
  flags: FindFlags,
): Promise<void> {
  const hanging = await findHangingTransactions(cluster, await partitionsToSearch(cluster, flags), {
    idleMs: flags.maxTransactionTimeout * MINUTE_MS,
    brokerId: flags.brokerId,
  })
  const rows = hanging.map((producer) => ({
    ...producerRow(producer),
    durationMinutes: Math.floor((world.clock.wallMs() - producer.lastTimestampMs) / MINUTE_MS),
  }))
  await printRows(terminal, flags.output, rows, [
    'topic',
    'partition',
    'producerId',
    'producerEpoch',
    'coordinatorEpoch',
    'startOffset',
    'lastTimestamp',
    'durationMinutes',
  ])
}

async function abortById(
  { terminal }: CliContext,
  cluster: Cluster,
  id: string,
  flags: AbortFlags,
): Promise<void> {
  if ((flags.topic ?? flags.partition ?? flags.startOffset) !== undefined)
    throw new Error('name either a transactional id, or a partition and --start-offset')
  const admin = new Admin(cluster)
  const seen = await fetchOngoing(admin, id)

  const loss = `this discards what the transaction wrote to ${countOf(seen.partitions.length, 'partition')}, and fences its producer`
  const aborts = await confirmLosses(terminal, flags, [loss])
  if (aborts) await abortOngoing(admin, seen)
  await printResult(
    terminal,
    flags.output,
    [`${aborts ? 'Aborted' : 'Would abort'} the transaction of ${id}`],
    { transactionalId: id, dryRun: flags.dryRun },
  )
}

async function abortHanging({ terminal }: CliContext, cluster: Cluster, flags: AbortFlags): Promise<void> {
  const { topic, partition, startOffset: from } = flags
  if (topic === undefined || partition === undefined || from === undefined)
    throw new Error('name a transactional id, or give --topic, --partition and --start-offset')
  const where = `offset ${from} of ${topic}-${partition}`
  const { producer, losses, execute } = await planPartitionAbort(cluster, {
    topic,
    partition,
    startOffset: from,
  })
  const aborts = await confirmLosses(terminal, flags, losses)
  if (aborts) await execute()
  if (flags.output === 'table')
    await terminal.write(
      `${aborts ? 'Aborted the transaction' : 'Would abort the transaction'} of producer ${producer.producerId} at ${where}\n`,
    )
  else await printRows(terminal, flags.output, [producerRow(producer)], [])
}

export function addTransactionCommands(program: Command, context: CliContext): void {
  const transaction = program
    .command('transaction')
    .description('inspect transactions and abort hanging ones')
  const command = (usage: string, description: string): Command =>
    withClusterFlags(transaction.command(usage).description(description), context)
  const action =
    <Flags extends ClusterFlags>(
      run: (context: CliContext, cluster: Cluster, flags: Flags) => Promise<void>,
    ) =>
    (flags: Flags) =>
      withCluster(context, flags, (cluster) => run(context, cluster, flags))

  command('list', 'list transactional ids')
    .option('--state <name>', 'only ids in this state, such as Ongoing (repeatable)', collectText)
    .option('--duration-filter <ms>', 'only transactions that have been running for longer', durationIn(1))
    .option('--transactional-id-pattern <regex>', 'only ids that match this regular expression')
    .action(action(list))

  command('describe <transactional-id>', 'show the state and partitions of a transactional id').action(
    (id: string, flags: ClusterFlags) =>
      withCluster(context, flags, (cluster) => describe(context, cluster, id, flags)),
  )

  command('describe-producers', 'show the active producers of partitions')
    .requiredOption('-t, --topic <name>', 'topic of the partitions, repeatable', collectText)
    .requiredOption('-p, --partition <numbers>', 'partition number, repeatable', collectNumbers)
    .option('--broker-id <id>', "inspect this broker's replica instead of the leader", parseWholeNumber)
    .action(action(describeProducers))

  command('find-hanging', 'find open transactions that no coordinator will end')
    .option('-t, --topic <name>', 'search only this topic, repeatable', collectText)
    .option('-p, --partition <numbers>', 'search only this partition of --topic, repeatable', collectNumbers)
    .option('--broker-id <id>', "search this broker's replicas instead of the leaders", parseWholeNumber)
    .option(
      '--max-transaction-timeout <minutes>',
      'skip transactions with a more recent write',
      durationIn(MINUTE_MS),
      TIMEOUT_MINUTES_MAX,
    )
    .action(action(findHanging))

  withLossFlags(
    command('abort [transactional-id]', "abort an id's open transaction, or a hanging one in a partition"),
  )
    .option('-t, --topic <name>', 'topic of the partition')
    .option('-p, --partition <n>', 'partition number', parseWholeNumber)
    .option(
      '--start-offset <n>',
      'first offset of the transaction, as shown by find-hanging',
      parseWholeNumber,
    )
    .action((id: string | undefined, flags: AbortFlags) =>
      withCluster(context, flags, (cluster) =>
        id === undefined ? abortHanging(context, cluster, flags) : abortById(context, cluster, id, flags),
      ),
    )
}
