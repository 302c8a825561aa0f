/** `sluice cluster …`: info, brokers, quorum, health, balance, describe, features, upgrade, restart. */

import type { Command } from 'commander'
import {
  Admin,
  type Cluster,
  describeBrokers,
  describeFeatures,
  describeTopics,
  isCordoned,
  quorumOf,
} from '../../client/internal.ts'
import type { Shell } from '../../runtime/shell.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { printRows, type Row } from '../output.ts'
import { addBalanceCommand } from './balance.ts'
import { addHealthCommand } from './health.ts'
import { healthIfServed, warnIfStale, withQuorum } from './quorum-watch.ts'
import { addRestartCommand } from './restart/restart.ts'

function command(
  parent: Command,
  context: CliContext,
  name: string,
  description: string,
  rowsOf: (cluster: Cluster, flags: ClusterFlags) => Promise<{ rows: Row[]; columns: readonly string[] }>,
): void {
  withClusterFlags(parent.command(name).description(description), context).action((flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const { rows, columns } = await rowsOf(cluster, flags)
      await printRows(context.terminal, flags.output, rows, columns)
    }),
  )
}

async function info(cluster: Cluster, context: CliContext, flags: ClusterFlags) {
  await cluster.refresh([])
  await warnIfStale(context.terminal, cluster)
  if (flags.output === 'table') await context.terminal.write(`cluster ${cluster.clusterId}\n\n`)
  const rows = cluster.nodes.map((node) => ({
    broker: node.nodeId,
    host: node.host,
    port: node.port,
    rack: node.rack,
    controller: node.nodeId === cluster.controllerId,
    clusterId: cluster.clusterId,
  }))
  return { rows, columns: ['broker', 'host', 'port', 'rack', 'controller'] }
}

async function brokers(cluster: Cluster, { terminal }: CliContext) {
  const registered = await describeBrokers(cluster)
  const topics = await describeTopics(cluster, null)
  const partitions = topics.flatMap((topic) => topic.partitions)
  const health = await healthIfServed(cluster)
  await warnIfStale(terminal, cluster)

  // Without the health report, only a running broker can tell whether it is cordoned.
  const cordons = await Promise.all(
    // A broker that cannot be asked shows as unknown.
    registered.map(
      ({ brokerId, isFenced }) =>
        health?.nodes.find(({ nodeId }) => nodeId === brokerId)?.isCordoned ??
        (isFenced ? null : isCordoned(cluster, brokerId).catch(() => null)),
    ),
  )

  const rows = registered.map((broker, index) => ({
    broker: broker.brokerId,
    host: broker.host,
    port: broker.port,
    rack: broker.rack,
    fenced: broker.isFenced,
    leads: partitions.filter(({ leaderId }) => leaderId === broker.brokerId).length,
    replicas: partitions.filter(({ replicaNodes }) => replicaNodes.includes(broker.brokerId)).length,
    outOfSync: partitions.filter(
      ({ replicaNodes, isrNodes }) =>
        replicaNodes.includes(broker.brokerId) && !isrNodes.includes(broker.brokerId),
    ).length,
    cordoned: cordons[index] ?? null,
  }))
  return {
    rows,
    columns: ['broker', 'host', 'port', 'rack', 'fenced', 'leads', 'replicas', 'outOfSync', 'cordoned'],
  }
}

async function quorum(cluster: Cluster) {
  const { quorum: described, nodes } = await quorumOf(cluster)
  const rowOf = (role: string) => (replica: (typeof described.currentVoters)[number]) => {
    const endpoint = nodes.find(({ nodeId }) => nodeId === replica.replicaId)?.listeners[0]
    return {
      node: replica.replicaId,
      role: replica.replicaId === described.leaderId ? 'leader' : role,
      endpoint: endpoint === undefined ? null : `${endpoint.host}:${endpoint.port}`,
      directory: replica.replicaDirectoryId,
      logEndOffset: Number(replica.logEndOffset),
      lag: Math.max(0, Number(described.highWatermark - replica.logEndOffset)),
    }
  }
  const rows = [...described.currentVoters.map(rowOf('voter')), ...described.observers.map(rowOf('observer'))]
  return { rows, columns: ['node', 'role', 'endpoint', 'directory', 'logEndOffset', 'lag'] }
}

/** Scripts read the `what` values, so they must not change. */
async function summary(cluster: Cluster) {
  const registered = await describeBrokers(cluster)
  const topics = await describeTopics(cluster, null)
  const { quorum: described } = await quorumOf(cluster)
  const partitions = topics.flatMap((topic) => topic.partitions)
  const rows = [
    { what: 'cluster', value: cluster.clusterId },
    { what: 'controller', value: described.leaderId },
    { what: 'controller epoch', value: described.leaderEpoch },
    { what: 'brokers', value: registered.length },
    { what: 'brokers fenced', value: registered.filter(({ isFenced }) => isFenced).length },
    { what: 'topics', value: topics.length },
    { what: 'partitions', value: partitions.length },
    { what: 'partitions without a leader', value: partitions.filter(({ leaderId }) => leaderId < 0).length },
    {
      what: 'partitions with replicas out of sync',
      value: partitions.filter(({ replicaNodes, isrNodes }) => isrNodes.length < replicaNodes.length).length,
    },
    {
      what: 'partitions not led by the preferred leader',
      value: partitions.filter(({ leaderId, replicaNodes }) => leaderId >= 0 && leaderId !== replicaNodes[0])
        .length,
    },
  ]
  return { rows, columns: ['what', 'value'] }
}

async function features(cluster: Cluster) {
  const rows = (await describeFeatures(cluster)).map(({ name, finalizedLevel, maxLevels }) => {
    const newest = Math.max(...maxLevels.values())
    const behind = [...maxLevels].filter(([, level]) => level < newest).map(([id]) => id)
    return {
      feature: name,
      finalized: finalizedLevel,
      newest,
      brokersBehind: behind.sort((a, b) => a - b).join(',') || null,
    }
  })
  return { rows, columns: ['feature', 'finalized', 'newest', 'brokersBehind'] }
}

/** Targets the newest level of any broker, so that the controller names a node that was not upgraded. */
export async function fetchUpgradePlan(
  cluster: Cluster,
): Promise<{ feature: string; finalized: number; target: number }[]> {
  // The quorum raises kraft.version by itself.
  const features = (await describeFeatures(cluster)).filter(({ name }) => name !== 'kraft.version')
  return features
    .map(({ name, finalizedLevel, maxLevels }) => ({
      feature: name,
      finalized: finalizedLevel,
      target: Math.max(...maxLevels.values()),
    }))
    .filter(({ finalized, target }) => target > finalized)
}

async function upgrade(
  cluster: Cluster,
  { terminal }: CliContext,
  flags: ClusterFlags & { readonly dryRun?: boolean },
): Promise<void> {
  const plan = await fetchUpgradePlan(cluster)
  const isTable = flags.output === 'table'
  if (plan.length === 0 && isTable)
    return terminal.write('Every feature is at the newest level that the brokers support\n')
  await printRows(terminal, flags.output, plan, ['feature', 'finalized', 'target'])
  const updates = plan.map(({ feature, target }) => ({ name: feature, level: target }))
  if (plan.length > 0)
    await new Admin(cluster).updateFeatures(updates, { validateOnly: flags.dryRun === true })
  if (!isTable) return
  await terminal.write(
    flags.dryRun === true
      ? '\nEvery node supports these levels. Nothing was changed; run without --dry-run to finalize them.\n'
      : '\nFinalized. Nodes can no longer roll back to a version that lacks these levels.\n',
  )
}

export function addClusterCommands(program: Command, context: CliContext, shell: Shell): void {
  const parent = program.command('cluster').description('inspect, restart or upgrade the cluster')
  command(parent, context, 'info', 'show the cluster id, controller and brokers', (cluster, flags) =>
    info(cluster, context, flags),
  )
  command(
    parent,
    context,
    'brokers',
    'list registered brokers with their leader and replica counts',
    (cluster) => brokers(cluster, context),
  )
  command(parent, context, 'quorum', 'list the voters and observers of the metadata quorum', (cluster) =>
    withQuorum(context.terminal, cluster, () => quorum(cluster)),
  )

  addHealthCommand(parent, context)
  addBalanceCommand(parent, context)
  command(parent, context, 'describe', 'count brokers, topics and partitions by state', (cluster) =>
    withQuorum(context.terminal, cluster, () => summary(cluster)),
  )
  command(
    parent,
    context,
    'features',
    'list the finalized and the newest supported level of each feature',
    features,
  )

  addRestartCommand(parent, context, shell)
  withClusterFlags(
    parent.command('upgrade').description('finalize the newest feature levels once every node is upgraded'),
    context,
  )
    .option('--dry-run', 'print and check the plan without finalizing it')
    .action((flags: ClusterFlags) =>
      withCluster(context, flags, (cluster) => upgrade(cluster, context, flags)),
    )
}
