/** Empties one node's data, once the other nodes are known to have all of it, and waits until the node has copied it back. */
import { type Cluster, describeTopics, healthProblems } from '../../client/internal.ts'
import { listFirst } from '../../common/list-first.ts'
import { RollingRestart } from '../cluster/restart/rolling-restart.ts'
import { countOf, printResult } from '../output.ts'
import { confirmLosses, type PlanFlags } from '../safeguards.ts'
import { withAccount } from '../unfinished-work.ts'
import { fetchHealth, type Task, type TaskFlags } from './task.ts'

export type DiskFlags = TaskFlags & PlanFlags & { readonly acceptLoss?: boolean }

interface Holdings {
  readonly isUp: boolean
  readonly replicaCount: number
  /** The partitions that no other running node has in sync, as TOPIC-N. */
  readonly lastCopies: readonly string[]
  /** What is wrong with the cluster as a whole. While that lasts, its ISRs do not prove what a node holds. */
  readonly clusterProblems: readonly string[]
}

const LISTED_MAX = 10
const NO_NODES_OR_PARTITIONS = {
  nodes: [],
  corruptions: [],
  offlineCount: 0,
  underMinIsrCount: 0,
  unwritableCount: 0,
  underReplicatedCount: 0,
}

const listed = (names: readonly string[]): string => listFirst(names, LISTED_MAX)

async function fetchHoldings(cluster: Cluster, id: number): Promise<Holdings> {
  const health = await fetchHealth(cluster)
  const { nodes, corruptions } = health
  // Such a node may have records that this cluster never had, as after a restore.
  if (!nodes.some(({ nodeId }) => nodeId === id))
    throw new Error(
      `node ${id} has not joined this cluster, so nothing is known of its data; its log says what to do`,
    )
  const running = nodes.filter(({ isUp }) => isUp).map(({ nodeId }) => nodeId)
  const isCorrupt = (broker: number, name: string | null, index: number): boolean =>
    corruptions.some(
      ({ brokerId, topic, partition }) => brokerId === broker && topic === name && partition === index,
    )

  const held = (await describeTopics(cluster, null)).flatMap(({ name, partitions }) =>
    partitions.filter(({ replicaNodes }) => replicaNodes.includes(id)).map((one) => ({ ...one, name })),
  )
  const lastCopies = held.filter(
    ({ name, partitionIndex, leaderId, isrNodes }) =>
      leaderId < 0 ||
      !isrNodes.some(
        (other) => other !== id && running.includes(other) && !isCorrupt(other, name, partitionIndex),
      ),
  )
  return {
    isUp: running.includes(id),
    replicaCount: held.length,
    clusterProblems: healthProblems({ ...health, ...NO_NODES_OR_PARTITIONS }),
    lastCopies: lastCopies.map(({ name, partitionIndex }) => `${name}-${partitionIndex}`),
  }
}

export async function replaceDisk(task: Task, cluster: Cluster, id: number, flags: DiskFlags): Promise<void> {
  const { context, deployment, timeoutMs } = task
  const { terminal } = context
  const node = deployment.node(id)
  const data = task.machines().describeData(node)
  await task.machines().check()

  const { isUp, replicaCount, lastCopies, clusterProblems } = await fetchHoldings(cluster, id)
  if (clusterProblems.length > 0 && !flags.acceptLoss)
    throw new Error(
      [
        `nothing was changed, because node ${id} may hold records that the others lack:`,
        ...clusterProblems,
        'To delete its data anyway, add --accept-loss.',
      ].join('\n'),
    )
  if (lastCopies.length > 0 && !flags.acceptLoss)
    throw new Error(
      `node ${id} may hold the only complete copy of ${listed(lastCopies)}, and nothing was changed. ${
        isUp
          ? 'Bring their other replicas back in sync, or give them some: sluice topic alter TOPIC --replication-factor 3 --execute'
          : 'Start the other nodes, and this one if its disk works. If that is lost, add --accept-loss, and then see "sluice topic restore"'
      }`,
    )
  const losses = [
    `this deletes everything in ${data}, with ${countOf(replicaCount, 'replica')}; the node then copies them from the others`,
    ...(lastCopies.length > 0
      ? [`records of ${listed(lastCopies)} are lost, because no other running node has them all`]
      : []),
    ...clusterProblems.map((problem) => `records that only node ${id} holds are lost. ${problem}`),
  ]
  const fields = { node: id, replicaCount, lostPartitions: lastCopies }
  if (!(await confirmLosses(terminal, flags, losses)))
    return printResult(terminal, flags.output, 'Nothing was changed.', { ...fields, dryRun: true })

  let state = `Node ${id} still has its data.`
  const account = (): string[] => [state]
  await withAccount(terminal, account, async (signal) => {
    const machines = task.machines(signal)
    const run = async (): Promise<null> => {
      state = `Node ${id} still has its data, but may be stopped. Repeat the command, or start the node as it is:\n  ${task.command('start')}`
      await machines.stop(node)
      // Since the first look, another replica may have failed or another history appeared. Only a stopped node takes no further record.
      await task.waitFor(`the other nodes have all records of node ${id}`, signal, async () => {
        const now = await fetchHoldings(cluster, id)
        const added = now.lastCopies.filter((name) => !lastCopies.includes(name))
        if (now.isUp) return 'it is still running'
        if (clusterProblems.length === 0 && now.clusterProblems.length > 0)
          return now.clusterProblems.join(' ')
        return added.length === 0 ? null : `no other running node has ${listed(added)}`
      })

      state = `Node ${id} is stopped, and its data may be partly deleted. To continue, repeat the command.`
      await machines.emptyData(node)
      await machines.start(node)
      state = `Node ${id} is copying its replicas. Stop no other node until "sluice cluster health" passes.`
      return null
    }

    // The rolling restart waits until the node is safe to stop, keeps other restarts away, and waits until it is in sync.
    const step = { id, nodeIds: [id], command: `stop it, empty ${data}, and start it` }
    await new RollingRestart(context, cluster, [step], { shell: { run }, signal, timeoutMs }).restartNext()
  })
  await printResult(terminal, flags.output, `Node ${id} has copied its replicas, and is back in sync`, fields)
}
