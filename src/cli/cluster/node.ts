/**
 * `sluice node …`: lists, adds, drains and removes nodes.
 *
 * `drain` cordons a broker and reassigns all its replicas. `remove` takes a drained, stopped node out of the quorum
 * and unregisters it. If that node returns with its old directory, it is cordoned.
 */

import { type Command, Option } from 'commander'
import { orUnknown } from '../../admin-tools/impact/record-counter.ts'
import { Refusal } from '../../admin-tools/refusal.ts'
import {
  addNode,
  awaitDrained,
  type Cluster,
  cordon,
  describeBrokers,
  describeTopics,
  drainPlan,
  quorumOf,
  removeNode,
} from '../../client/internal.ts'
import { formatAddress, splitAddress } from '../../common/address.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags } from '../grammar/flags.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { countOf, printResult, printRows, warn } from '../output.ts'
import { confirmChange, confirmPlan, type PlanFlags, withLossFlags } from '../safeguards.ts'
import {
  executeReassignmentPlan,
  type ReassignmentFlags,
  showReassignmentPlan,
  withReassignmentFlags,
} from '../topics/reassignments.ts'
import { withAccount } from '../unfinished-work.ts'

const LIST_COLUMNS = ['node', 'roles', 'address', 'rack', 'fenced', 'leads', 'replicas']

/** Unlike `cluster brokers`, it includes the dedicated controllers. */
async function list({ terminal }: CliContext, cluster: Cluster, { output }: ClusterFlags): Promise<void> {
  const brokers = await describeBrokers(cluster)
  const partitions = (await describeTopics(cluster, null)).flatMap((topic) => topic.partitions)
  const described = await orUnknown(cluster, quorumOf(cluster))
  if (described === null)
    warn(
      terminal,
      'the quorum could not be described, so the voters are unknown and the brokers may be stale',
    )
  const voterIds = described?.quorum.currentVoters.map(({ replicaId }) => replicaId) ?? []

  const ids = [...new Set([...brokers.map(({ brokerId }) => brokerId), ...voterIds])].sort((a, b) => a - b)
  const rows = ids.map((node) => {
    const broker = brokers.find(({ brokerId }) => brokerId === node)
    const address = broker ?? described?.nodes.find(({ nodeId }) => nodeId === node)?.listeners[0]
    const roles = [
      broker && 'broker',
      voterIds.includes(node) && 'voter',
      described?.quorum.leaderId === node && 'controller',
    ]
    return {
      node,
      roles: roles.filter(Boolean).join(),
      address: address === undefined ? null : formatAddress(address),
      rack: broker?.rack ?? null,
      fenced: broker?.isFenced ?? null,
      leads: partitions.filter(({ leaderId }) => leaderId === node).length,
      replicas: partitions.filter(({ replicaNodes }) => replicaNodes.includes(node)).length,
    }
  })
  await printRows(terminal, output, rows, LIST_COLUMNS)
}

function addList(parent: Command, context: CliContext): void {
  const command = parent.command('list').alias('ls').description('list the brokers and voters')
  withClusterFlags(command, context).action((flags: ClusterFlags) =>
    withCluster(context, flags, (cluster) => list(context, cluster, flags)),
  )
}

function addAddCommand(parent: Command, context: CliContext): void {
  withClusterFlags(
    parent
      .command('add')
      .argument('<id>', 'the node', parseWholeNumber)
      .argument('<host:port>', 'its controller listener')
      .description('add a running node to the quorum as a voter at this address'),
    context,
  ).action((node: number, address: string, flags: ClusterFlags) =>
    withCluster(context, flags, async (cluster) => {
      const listener = splitAddress(address)
      if (!listener?.host) throw new Error(`"${address}" is not HOST:PORT`)
      if (!(await addNode(cluster, { id: node, ...listener })))
        throw new Error(
          `node ${node} is not an observer of the quorum; start it with this cluster's voters first (--quorum, or SLUICE_CONTROLLER_QUORUM_VOTERS in a container)`,
        )
      await printResult(context.terminal, flags.output, `Added node ${node} to the quorum as a voter`, {
        node,
        added: true,
      })
    }),
  )
}

async function drain(
  context: CliContext,
  cluster: Cluster,
  node: number,
  flags: ClusterFlags & ReassignmentFlags,
): Promise<void> {
  const { terminal } = context
  // A drain that cannot be planned must not leave the broker cordoned.
  const preview = await drainPlan(cluster, node)
  if (!flags.execute) await showReassignmentPlan(cluster, context, flags, preview)
  if (!(await confirmPlan(terminal, flags))) return

  const notes = [
    `Broker ${node} is not drained yet, so keep it running. To continue, repeat the command. To lift its cordon, add --undo.`,
  ]
  const plan = await withAccount(
    terminal,
    () => notes,
    async () => {
      if ((await cordon(cluster, node, true)) !== 'applied')
        terminal.writeError(
          `Warning: broker ${node} is unavailable and was not cordoned. It may receive new replicas if it restarts.\n`,
        )
      return drainPlan(cluster, node)
    },
  )
  if (flags.execute) await showReassignmentPlan(cluster, context, flags, plan)
  await executeReassignmentPlan(cluster, context, flags, plan, true, notes)

  // Scripts stop the broker after an exit code of 0.
  if (
    flags.wait !== false &&
    !(await withAccount(
      terminal,
      () => notes,
      () => awaitDrained(cluster, node),
    ))
  )
    throw new Error(
      `broker ${node} still holds replicas, because a reassignment was cancelled or it received new ones; keep it running, and repeat the command`,
    )
}

function addDrain(parent: Command, context: CliContext): void {
  withReassignmentFlags(
    withClusterFlags(
      parent
        .command('drain')
        .argument('<id>', 'the broker', parseWholeNumber)
        .description('cordon a broker and reassign all its replicas, after you confirm the plan'),
      context,
    ),
  )
    .addOption(new Option('--undo', 'uncordon the broker; replicas are not moved back').conflicts('dryRun'))
    .action((node: number, flags: ClusterFlags & ReassignmentFlags & { readonly undo?: boolean }) =>
      withCluster(context, flags, async (cluster) => {
        if (!(await describeBrokers(cluster)).some(({ brokerId }) => brokerId === node))
          throw new Refusal(`broker ${node} is not registered`, 'missing')
        if (flags.undo === true) {
          if ((await cordon(cluster, node, false)) !== 'applied')
            throw new Error(`broker ${node} is unavailable; try again when it is back`)
          await printResult(context.terminal, flags.output, `Uncordoned broker ${node}`, {
            node,
            cordoned: false,
          })
          return
        }
        await drain(context, cluster, node, flags)
      }),
    )
}

/** A quorum of an even size survives no more failures than one with a voter less. */
function describeVoterLoss(voters: readonly number[], node: number): string[] {
  if (!voters.includes(node) || voters.length % 2 === 0) return []
  const left = voters.length - 1
  return [
    `the quorum shrinks to ${countOf(left, 'voter')}, and survives the loss of ${Math.max(0, left / 2 - 1)} instead of ${left / 2}; sluice node add makes another node a voter`,
  ]
}

async function remove(
  { terminal }: CliContext,
  cluster: Cluster,
  node: number,
  flags: ClusterFlags & PlanFlags,
): Promise<void> {
  const isBroker = (await describeBrokers(cluster)).some(({ brokerId }) => brokerId === node)
  const voters = (await cluster.retrying(() => quorumOf(cluster))).quorum.currentVoters.map(
    ({ replicaId }) => replicaId,
  )
  if (!isBroker && !voters.includes(node))
    throw new Refusal(`node ${node} is neither a registered broker nor a voter`, 'missing')
  if (!(await confirmChange(terminal, flags, describeVoterLoss(voters, node))))
    return printResult(terminal, flags.output, `Would remove node ${node}, if it is drained and stopped`, {
      node,
      removed: false,
      dryRun: true,
    })

  const outcome = await removeNode(cluster, node)
  if (outcome === 'running')
    throw new Error(`node ${node} is still running, and would register again; stop it first`)
  if (outcome === 'has-replicas')
    throw new Error(
      `broker ${node} still holds replicas; to reassign them, run: sluice node drain ${node} --execute`,
    )
  await printResult(terminal, flags.output, `Removed node ${node} from the cluster`, { node, removed: true })
}

function addRemove(parent: Command, context: CliContext): void {
  const command = parent
    .command('remove')
    .argument('<id>', 'the node', parseWholeNumber)
    .description('remove a drained, stopped node from the quorum and unregister it')
  withLossFlags(withClusterFlags(command, context)).action((node: number, flags: ClusterFlags & PlanFlags) =>
    withCluster(context, flags, (cluster) => remove(context, cluster, node, flags)),
  )
}

export function addNodeCommands(program: Command, context: CliContext): void {
  const parent = program.command('node').description('list, add, drain and remove nodes')
  addList(parent, context)
  addAddCommand(parent, context)
  addDrain(parent, context)
  addRemove(parent, context)
}
