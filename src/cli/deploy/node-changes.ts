/**
 * Adds and removes a broker, and replaces a node by one with another id and address.
 *
 * Each step looks at the cluster first, so that a repeated command continues where the last one stopped.
 */
import {
  addNode,
  alterReassignments,
  awaitDrained,
  type Cluster,
  cordon,
  describeTopics,
  drainPlan,
  ONCE,
  removeNode,
} from '../../client/internal.ts'
import { formatAddress } from '../../common/address.ts'
import { countOf, printResult, warn } from '../output.ts'
import { confirmLosses, type PlanFlags } from '../safeguards.ts'
import { withAccount } from '../unfinished-work.ts'
import { type DeployedNode, type NewNode, VOTERS } from './deployment.ts'
import { fetchHealth, type Task, type TaskFlags } from './task.ts'

export type NodeFlags = TaskFlags & Omit<NewNode, 'id'>

const REPEAT = (): string[] => ['To continue, repeat the command.']

async function fetchNode(
  cluster: Cluster,
  id: number,
): Promise<Awaited<ReturnType<typeof fetchHealth>>['nodes'][number] | undefined> {
  return (await fetchHealth(cluster)).nodes.find(({ nodeId }) => nodeId === id)
}

function isConfiguredVoter({ configs }: DeployedNode, id: number): boolean {
  return (configs[VOTERS] ?? '').split(',').some((entry) => entry.trim().startsWith(`${id}@`))
}

/** Throws, before anything is written, if the id or the host is taken. */
async function checkNewNode({ deployment }: Task, cluster: Cluster, wanted: NewNode): Promise<string> {
  const host = deployment.checkNewNode(wanted)
  const isKnown = (await fetchNode(cluster, wanted.id)) !== undefined
  if (isKnown && !deployment.nodes().some(({ id }) => id === wanted.id))
    throw new Error(
      `the cluster has a node ${wanted.id} that ${deployment.path} lacks; choose another id, or use the newest copy of that directory`,
    )
  return host
}

async function joinNode(
  task: Task,
  cluster: Cluster,
  wanted: NewNode,
  template: DeployedNode,
  signal: AbortSignal,
): Promise<DeployedNode> {
  const machines = task.machines(signal)
  const node = task.deployment.writeNode(wanted, template)
  machines.define(node, template)

  const isUp = async (): Promise<boolean> => (await fetchNode(cluster, node.id))?.isUp === true
  if (!(await isUp())) await machines.start(node)
  await task.waitFor(`node ${node.id} has joined`, signal, async () =>
    (await isUp()) ? null : `see its log on ${node.host}`,
  )
  return node
}

export async function addBroker(task: Task, cluster: Cluster, id: number, flags: NodeFlags): Promise<void> {
  const { deployment, context } = task
  const wanted = { id, host: flags.host, rack: flags.rack }
  await task.machines().check()
  await checkNewNode(task, cluster, wanted)

  const template = deployment.nodes().find((node) => node.id !== id) as DeployedNode
  const node = await withAccount(context.terminal, REPEAT, (signal) =>
    joinNode(task, cluster, wanted, template, signal),
  )
  deployment.writeBootstrap(deployment.nodes())
  const address = formatAddress(node.address)
  await printResult(
    context.terminal,
    flags.output,
    [
      `Broker ${id} runs at ${address}.`,
      'The balancer moves replicas to it. To do that now: sluice cluster balance --execute',
      ...deployment.balancerSteps(),
    ],
    { node: id, address },
  )
}

/** Throws if the removal could not finish, or if stopping the node could cost the quorum. Returns its number of replicas. */
async function checkRemovable(cluster: Cluster, id: number, successorId?: number): Promise<number> {
  const { nodes } = await fetchHealth(cluster)
  const down = nodes.find(
    ({ nodeId, isUp, isVoter }) => isVoter && !isUp && nodeId !== id && nodeId !== successorId,
  )
  if (down !== undefined && nodes.some(({ nodeId, isUp }) => nodeId === id && isUp))
    throw new Error(`node ${down.nodeId} is down; start or replace that one first`)

  const held = (await describeTopics(cluster, null)).flatMap(({ name, partitions }) =>
    partitions.filter(({ replicaNodes }) => replicaNodes.includes(id)).map((one) => ({ ...one, name })),
  )
  const offline = new Set(held.filter(({ leaderId }) => leaderId < 0).map(({ name }) => name))
  if (offline.size > 0)
    throw new Error(
      `node ${id} may hold the only copy of partitions of ${[...offline].join(', ')}. Start it. If it is lost, delete those topics, repeat this command, and then run "sluice topic restore" for each`,
    )
  return held.length
}

/** Runs before the old node stops, so that the quorum never has fewer voters than before. */
function addVoter(task: Task, cluster: Cluster, node: DeployedNode, signal: AbortSignal): Promise<void> {
  return task.waitFor(`node ${node.id} votes`, signal, async () => {
    if ((await fetchNode(cluster, node.id))?.isVoter) return null
    await addNode(cluster, { id: node.id, ...task.deployment.controllerAddress(node) })
    return 'it is catching up'
  })
}

async function drainAndRemove(
  task: Task,
  cluster: Cluster,
  old: DeployedNode,
  signal: AbortSignal,
): Promise<void> {
  const { id } = old
  if ((await fetchNode(cluster, id)) === undefined) return

  task.note(`Moving the replicas of node ${id}. "sluice partition list-reassignments" shows the progress.`)
  await cordon(cluster, id, true)
  const moves = (await drainPlan(cluster, id)).map((move) => ({ ...move, replicas: move.target }))
  signal.throwIfAborted()
  await alterReassignments(cluster, moves, { ...ONCE, ignoreDeleted: true, isComputed: true })
  if (!(await awaitDrained(cluster, id))) throw new Error(`node ${id} still holds replicas`)

  await task.waitFor(`node ${id} is safe to stop`, signal, async () => {
    const node = await fetchNode(cluster, id)
    return node?.isUp ? node.restartObstacle : null
  })
  await task
    .machines(signal)
    .disable(old)
    .catch(async (error: unknown) => {
      if (signal.aborted || (await fetchNode(cluster, id))?.isUp) throw error
      warn(
        task.context.terminal,
        `Node ${id} is down, but could not be disabled. If ${old.host} returns, stop the node there.`,
      )
    })
  const outcome = await removeNode(cluster, id)
  if (outcome !== 'removed')
    throw new Error(`node ${id} ${outcome === 'running' ? 'is still running' : 'has received new replicas'}`)
}

/** A running node follows the voters in the metadata log. One with an empty disk, or a restored one, needs them in its config. */
async function saveVoters(
  task: Task,
  cluster: Cluster,
  old: DeployedNode,
  successor: DeployedNode,
  signal: AbortSignal,
): Promise<void> {
  const { deployment } = task
  const entries = (old.configs[VOTERS] ?? '').split(',').map((entry) => entry.trim())
  const kept = entries.filter((entry) => !entry.startsWith(`${old.id}@`))
  if (kept.length === entries.length) return
  const voters = [
    ...new Set([...kept, `${successor.id}@${formatAddress(deployment.controllerAddress(successor))}`]),
  ].join()

  const others = deployment.nodes().filter(({ id }) => id !== old.id)
  for (const { directory } of others)
    deployment.editConfigs(`${directory}/server.properties`, { [VOTERS]: voters })
  for (const node of others)
    await task
      .machines(signal)
      .saveVoters(node, voters)
      .catch(async (error: unknown) => {
        if (signal.aborted || (await fetchNode(cluster, node.id))?.isUp) throw error
        warn(
          task.context.terminal,
          `Node ${node.id} is down. If it returns, set ${VOTERS}=${voters} in its config.`,
        )
      })
}

export async function replaceNode(
  task: Task,
  cluster: Cluster,
  id: number,
  flags: NodeFlags & PlanFlags & { readonly with: number },
): Promise<void> {
  const { deployment, context } = task
  const { terminal } = context
  const old = deployment.node(id)
  const wanted = { id: flags.with, host: flags.host, rack: flags.rack ?? old.configs['broker.rack'] }
  if (wanted.id === id)
    throw new Error(
      `the new node needs a new id. To keep the id and the address, run:\n  ${task.command('replace-disk', String(id))}`,
    )
  await task.machines().check()
  const host = await checkNewNode(task, cluster, wanted)
  const replicaCount = await checkRemovable(cluster, id, wanted.id)
  if (isConfiguredVoter(old, wanted.id))
    throw new Error(`node ${wanted.id} is a voter already, so the quorum would shrink; choose a new id`)

  const loss = `node ${id} on ${old.host} leaves the cluster for good, after the copy of its ${countOf(replicaCount, 'replica')}; node ${wanted.id} on ${host} takes its place`
  const fields = { node: id, replacement: wanted.id }
  if (!(await confirmLosses(terminal, flags, [loss])))
    return printResult(terminal, flags.output, 'Nothing was changed.', { ...fields, dryRun: true })

  const remaining = (): DeployedNode[] => deployment.nodes().filter((node) => node.id !== id)
  const data = task.machines().describeData(old)
  await withAccount(terminal, REPEAT, async (signal) => {
    const successor = await joinNode(task, cluster, wanted, old, signal)
    deployment.writeBootstrap(remaining())
    if ((await fetchNode(cluster, id))?.isVoter) await addVoter(task, cluster, successor, signal)
    await drainAndRemove(task, cluster, old, signal)

    await saveVoters(task, cluster, old, successor, signal)
    task.machines(signal).forget(old)
    deployment.retire(old)
  })
  const bootstrap = deployment.bootstrap()
  const inside = deployment.isCompose ? `, or ${deployment.insideBootstrap()} in containers` : ''
  await printResult(
    terminal,
    flags.output,
    [
      `Node ${wanted.id} has replaced node ${id}. The old data is still in ${data}, and you may delete it.`,
      `Give your ${deployment.sharedAddress() === null ? 'applications and ' : ''}saved profiles the new brokers: ${bootstrap}${inside}`,
      ...deployment.balancerSteps(),
    ],
    { ...fields, bootstrap },
  )
}

export async function removeBroker(
  task: Task,
  cluster: Cluster,
  id: number,
  flags: TaskFlags & PlanFlags,
): Promise<void> {
  const { deployment, context } = task
  const { terminal } = context
  const old = deployment.node(id)
  await task.machines().check()
  if ((await fetchNode(cluster, id))?.isVoter || isConfiguredVoter(old, id))
    throw new Error(`node ${id} is a voter, and needs a successor; use "deploy replace-node"`)
  const replicaCount = await checkRemovable(cluster, id)
  // Throws if too few brokers would remain.
  await drainPlan(cluster, id)

  const loss = `broker ${id} on ${old.host} leaves the cluster for good, after the copy of its ${countOf(replicaCount, 'replica')}`
  if (!(await confirmLosses(terminal, flags, [loss])))
    return printResult(terminal, flags.output, 'Nothing was changed.', { node: id, dryRun: true })

  const data = task.machines().describeData(old)
  await withAccount(terminal, REPEAT, async (signal) => {
    await drainAndRemove(task, cluster, old, signal)
    deployment.writeBootstrap(deployment.nodes().filter((node) => node.id !== id))
    task.machines(signal).forget(old)
    deployment.retire(old)
  })
  await printResult(
    terminal,
    flags.output,
    [
      `Removed broker ${id}. Its old data is still in ${data}, and you may delete it.`,
      ...deployment.balancerSteps(),
    ],
    { node: id },
  )
}
