/** Starts a deployment, unless its disks need a restore or a recovery first. It then names the command for that. */
import { type Cluster, clusterHealth, isLoginRefused } from '../../client/internal.ts'
import { isForeignBackup, lacksVoters } from '../cluster/health-advice.ts'
import { describeError } from '../context.ts'
import { rewindGroups } from '../groups/rewind.ts'
import { countOf, printResult, sizeText, warn } from '../output.ts'
import { withAccount } from '../unfinished-work.ts'
import { describeDisk, hasData, type NodeDisk, surveyDisks, type Verdict } from './disks.ts'
import type { Machines } from './machines.ts'
import { NodeBackup, type Point } from './node-backup.ts'
import { fetchHealth, fetchHealthProblem, type Task, type TaskFlags } from './task.ts'

export type StartFlags = TaskFlags & { readonly newCluster?: boolean }

/** A new cluster creates its first users shortly after it starts. */
const LOGIN_PATIENCE_MS = 15_000
/** Nodes with little data have elected a controller by then. */
const QUORUM_PATIENCE_MS = 8_000
const POLL_TIMEOUT_MS = 3_000
/** A node that takes part in the quorum writes each point's completion to its metadata log. */
const POINT_COMMIT_MS = 10_000

/** Repeating the command cannot help, so the message has the commands that do. */
class Refusal extends Error {}

export function describePoint({ id, time, topicCount, sizeBytes }: Point): string {
  return `${id} from ${time}, with ${countOf(topicCount, 'topic')} and ${sizeText(sizeBytes)}`
}

/** Compares the clocks of different machines, so it may only choose advice. */
export function isNewerThan(point: Point, disks: readonly NodeDisk[]): boolean {
  return disks
    .filter(hasData)
    .every(({ lastWriteMs }) => Date.parse(point.time) > lastWriteMs + POINT_COMMIT_MS)
}

/** Names the restore if the backup has more than the surviving disks. */
export async function newerPointAdvice(
  task: Task,
  backup: NodeBackup,
  survivors: readonly NodeDisk[],
): Promise<string[]> {
  // The failure has printed its reason.
  const point = await backup.fetchNewestPoint((survivors[0] as NodeDisk).node).catch(() => 'unread' as const)
  if (point === 'unread')
    return ['The backup could not be read. A recovery does not need it, but it may have newer records.']
  if (point === null || !isNewerThan(point, survivors)) return []
  return [
    `The restore point ${describePoint(point)}, is newer than that data, and loses less:`,
    `  ${task.command('restore', '--discard-data')}`,
  ]
}

/** The commands that continue with each of the histories on the voters' disks. */
export function splitAdvice(task: Task, disks: readonly NodeDisk[]): string[] {
  const sides = Map.groupBy(
    disks.filter((disk) => disk.isVoter && hasData(disk)),
    ({ history }) => history,
  )
  const sizeOf = (side: readonly NodeDisk[]): number => Math.max(...side.map(({ sizeBytes }) => sizeBytes))
  return [...sides.values()]
    .sort((a, b) => sizeOf(a) - sizeOf(b))
    .flatMap((side) => [
      `To continue with the data of node ${side.map(({ node }) => node.id).join(' and ')}, and set the rest aside:`,
      `  ${task.command('recover', '--node', String(side[0]?.node.id))}`,
    ])
}

/** Null if the nodes may start. */
async function findObstacle(
  task: Task,
  backup: NodeBackup,
  disks: readonly NodeDisk[],
  verdict: Exclude<Verdict, 'whole'>,
): Promise<string[] | null> {
  const found = disks.map(describeDisk)
  const restore = `  ${task.command('restore')}`
  if (verdict === 'restoring')
    return [
      'a restore has not finished, so nothing was started.',
      ...found,
      'To finish it, repeat its command with the same flags. Without any, it restores the newest point:',
      restore,
    ]
  if (verdict === 'split')
    return [
      'the nodes have data of different histories, so nothing was started.',
      ...found,
      ...splitAdvice(task, disks),
    ]

  const lost = 'have lost their data, so nothing was started. If a disk is merely not mounted, mount it.'
  if (verdict === 'minority')
    return [
      `most voters ${lost}`,
      ...found,
      'To continue with the data that is left:',
      `  ${task.command('recover')}`,
      ...(await newerPointAdvice(task, backup, disks.filter(hasData))),
    ]

  const { node } = disks.find(({ state }) => state !== 'unreachable') as NodeDisk
  const empty = ['To start an empty cluster instead, add --new-cluster.']
  const point = await backup.fetchNewestPoint(node).catch((error: unknown) => {
    throw new Refusal(
      [
        `no voter has data, and ${describeError(error)}, so nothing was started. Correct that, and repeat the command.`,
        ...empty,
      ].join('\n'),
    )
  })
  if (disks.some(({ state }) => state === 'unreachable') && point !== null)
    return [`most voters ${lost}`, ...found, 'Repeat the command when every machine can be reached.']
  if (point === null) return disks.some(hasData) ? [`all voters ${lost}`, ...found, ...empty] : null
  return [
    `all voters ${lost}`,
    ...found,
    ...empty,
    `The backup has the restore point ${describePoint(point)}. To restore it:`,
    restore,
  ]
}

/** Resolves to false if the cluster refuses the administrator's password. */
async function awaitQuorum(
  task: Task,
  cluster: Cluster,
  machines: Machines,
  signal: AbortSignal,
): Promise<boolean> {
  const { clock } = task.context.world
  const startMs = clock.monotonicMs()
  let firstRefusalMs: number | null = null
  let isExplained = false
  let outcome = 'quorum' as 'quorum' | 'locked-out' | 'lacks-voters' | 'exited'

  const fetchObstacle = async (): Promise<string | null> => {
    const health = await clusterHealth(cluster, POLL_TIMEOUT_MS).catch((error: unknown) => {
      if (isLoginRefused(error)) firstRefusalMs ??= clock.monotonicMs()
      return isLoginRefused(error) ? describeError(error) : 'no node serves clients yet'
    })
    const obstacle = typeof health === 'string' ? health : health.quorumProblem
    const nowMs = clock.monotonicMs()
    if (obstacle === null) return null

    if (firstRefusalMs !== null && nowMs - firstRefusalMs > LOGIN_PATIENCE_MS) outcome = 'locked-out'
    if (firstRefusalMs === null && nowMs - startMs > QUORUM_PATIENCE_MS) {
      if (typeof health !== 'string' && lacksVoters(health)) outcome = 'lacks-voters'
      else if (!isExplained) {
        isExplained = true
        task.note(`Waiting for a quorum: ${obstacle.replace(/\.$/, '')}. The nodes' logs end with:`)
        if (!(await machines.showLogs())) outcome = 'exited'
      }
    }
    return outcome === 'quorum' ? obstacle : null
  }
  await task.waitFor('the nodes have a quorum', signal, fetchObstacle)

  if (outcome === 'exited') throw new Error('a node has exited; its log above says why')
  if (outcome === 'lacks-voters')
    throw new Refusal(
      `most voters have new disks, and cannot form a quorum. To continue with the data that is left:\n  ${task.command('recover')}`,
    )
  return outcome === 'quorum'
}

/** Starts the nodes, and waits for a quorum. `onLockedOut` must make the administrator's password work, or throw. */
export async function startNodes(
  task: Task,
  cluster: Cluster,
  signal: AbortSignal,
  onLockedOut: () => Promise<void> = async () => {
    throw new Refusal(
      `the cluster runs, but refuses the password in admin.properties, as after the restore of an older point. Set a new one:\n  ${task.command('change-password', 'admin', '--execute')}`,
    )
  },
): Promise<void> {
  const machines = task.machines(signal)
  await machines.startNodes(task.deployment.nodes())
  if (!(await awaitQuorum(task, cluster, machines, signal))) await onLockedOut()
}

export function awaitHealthy(task: Task, cluster: Cluster, signal: AbortSignal): Promise<void> {
  const ids = task.deployment.nodes().map(({ id }) => id)
  return task.waitFor('the cluster is healthy', signal, () => fetchHealthProblem(cluster, ids))
}

/** Must end before the applications start, because new records would hide which groups are ahead. */
export async function finishRecovery(task: Task, cluster: Cluster, signal: AbortSignal): Promise<void> {
  const { context, deployment } = task
  await awaitHealthy(task, cluster, signal)
  await rewindGroups(context, cluster, deployment.login, signal)
  deployment.files.remove(deployment.recoveryMarker)
}

export async function start(task: Task, cluster: Cluster, { output, newCluster }: StartFlags): Promise<void> {
  const { deployment, context } = task
  const account = (cause: unknown): string[] =>
    cause instanceof Refusal ? [] : ['To continue, repeat the command.']
  await withAccount(context.terminal, account, async (signal) => {
    const machines = task.machines(signal)
    const backup = new NodeBackup(task, machines)
    const { disks, verdict } = await surveyDisks(task, cluster, signal)
    const mayStart = verdict === 'whole' || (verdict === 'lost' && newCluster)
    const obstacle = mayStart ? null : await findObstacle(task, backup, disks, verdict)
    if (obstacle !== null) throw new Refusal(obstacle.join('\n'))

    await startNodes(task, cluster, signal)
    if (deployment.has(deployment.recoveryMarker)) await finishRecovery(task, cluster, signal)
    await machines.startApplications(task.timeoutMs)
    await awaitHealthy(task, cluster, signal)
    await backup.probe(deployment.nodes())
  })

  const { warnings } = await fetchHealth(cluster)
  for (const warning of warnings) warn(context.terminal, warning)
  if (warnings.some(isForeignBackup) && !newCluster)
    throw new Error(
      `the cluster runs, but writes no backups, because it began empty beside the backup of another. To replace it with that one:\n  ${task.command('restore')}`,
    )
  const bootstrap = deployment.bootstrap()
  await printResult(context.terminal, output, `The cluster is healthy, at ${bootstrap}`, {
    nodeIds: deployment.nodes().map(({ id }) => id),
    bootstrap,
  })
}
