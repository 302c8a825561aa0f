/** Continues the cluster with the data of the surviving voters, by running `sluice recover` beside one of them. It deletes nothing. */
import { type Cluster, partitionName } from '../../client/internal.ts'
import { listFirst } from '../../common/list-first.ts'
import { lacksVoters } from '../cluster/health-advice.ts'
import { printResult, warn } from '../output.ts'
import { confirmChange, type PlanFlags } from '../safeguards.ts'
import { OWNER_ONLY } from '../security/security-directory.ts'
import { withAccount } from '../unfinished-work.ts'
import { checkReachable, describeDisk, hasData, isQuorum, type NodeDisk, surveyDisks } from './disks.ts'
import { NodeBackup } from './node-backup.ts'
import { finishRecovery, newerPointAdvice, splitAdvice, startNodes } from './start.ts'
import { type Task, type TaskFlags, tryFetchHealth } from './task.ts'

export interface RecoverFlags extends TaskFlags, PlanFlags {
  readonly node?: number
  readonly acceptLoss?: boolean
}

interface Plan {
  readonly disks: readonly NodeDisk[]
  /** The voters whose data the cluster continues with. */
  readonly kept: readonly NodeDisk[]
  /** The disks with which a node could not join them. */
  readonly setAside: readonly NodeDisk[]
  /** Otherwise the kept voters are a quorum already. */
  readonly needsRecovery: boolean
  readonly advice: readonly string[]
}

/** What `sluice recover` reports for one voter. */
interface Report {
  readonly disk: NodeDisk
  readonly lastMetadataMs: number
  readonly losses: readonly string[]
}

const LISTED_MAX = 10
/** meta.properties comes last, so that a repeated command still finds the directory. */
const SET_ASIDE = `for d in "$@"; do
  [ -e "$d/meta.properties" ] || continue
  to=$d/set-aside.$(date -u +%Y%m%dT%H%M%SZ); mkdir "$to"
  for path in "$d"/*; do
    case \${path##*/} in set-aside.* | lost+found | reserved-space | meta.properties) ;; *) mv "$path" "$to" ;; esac
  done
  mv "$d/meta.properties" "$to"; sync "$to" "$d"
done`

const idsOf = (disks: readonly NodeDisk[]): string => disks.map(({ node }) => node.id).join(' and ')

async function plan(task: Task, cluster: Cluster, flags: RecoverFlags, signal: AbortSignal): Promise<Plan> {
  const machines = task.machines(signal)
  const { disks, verdict } = await surveyDisks(task, cluster, signal)
  checkReachable(disks)
  for (const disk of disks) task.note(describeDisk(disk))

  const refusal = (reason: string, ...advice: string[]): Error =>
    new Error([`nothing was changed, because ${reason}`, ...advice].join('\n'))
  const survivors = disks.filter((disk) => disk.isVoter && hasData(disk))
  const named = survivors.find(({ node }) => node.id === flags.node)
  if (verdict === 'restoring' || survivors.length === 0)
    throw refusal(
      'no voter has data to continue with. To restore the backup:',
      `  ${task.command('restore')}`,
    )
  if (flags.node !== undefined && named === undefined)
    throw refusal(`node ${flags.node} is no voter with data, unlike node ${idsOf(survivors)}`)
  if (verdict === 'split' && named === undefined)
    throw refusal('the nodes have data of different histories.', ...splitAdvice(task, disks))

  // A voter that was still copying to a new disk has data, but no vote. Only a running node knows that, or the operator.
  const health = verdict === 'whole' ? await tryFetchHealth(cluster) : null
  const isWanted = named !== undefined || survivors.some(({ state }) => state === 'prepared')
  const isStuck =
    health === null ? isWanted : lacksVoters(health) || (isWanted && health.quorumProblem !== null)
  if (verdict === 'whole' && !isStuck)
    throw refusal(
      'enough voters have their data. This starts the nodes, and loses nothing:',
      `  ${task.command('start')}`,
    )

  const { history } = named ?? (survivors[0] as NodeDisk)
  const kept = survivors.filter((disk) => disk.history === history)
  const setAside = disks.filter(
    (disk) =>
      disk.directories.length > 0 && !kept.includes(disk) && (disk.isVoter || disk.history !== history),
  )
  const advice = await newerPointAdvice(task, new NodeBackup(task, machines), kept)
  return { disks, kept, setAside, needsRecovery: verdict !== 'split' || !isQuorum(kept, disks), advice }
}

/** The node must be stopped. */
async function runRecover(
  task: Task,
  { kept }: Plan,
  disk: NodeDisk,
  execute: boolean,
  signal: AbortSignal,
): Promise<Report> {
  const words = [
    ...disk.directories.flatMap((path) => ['--data-dir', path]),
    ...kept.flatMap((other) => (other === disk ? [] : ['--keep', String(other.node.id)])),
    ...(execute ? ['--execute'] : []),
  ]
  // Its summary describes the steps that this command takes itself.
  const script = `out=$(sluice recover ${words.map(task.quote).join(' ')} --output jsonl 2>&1) || { echo "$out" >&2; exit 1; }; echo "$out"`
  const output = await task.machines(signal).runBeside(disk.node, 'recovering', script)
  const partitions = (output.match(/^\{.*/gm) ?? []).map(
    (line) => JSON.parse(line) as { topic: string; partition: number; outcome: string },
  )
  const loss = (outcome: string, text: string): string[] => {
    // The many partitions of the internal topics would hide those of the user.
    const names = partitions
      .filter((one) => one.outcome === outcome)
      .sort((a, b) => Number(a.topic.startsWith('_')) - Number(b.topic.startsWith('_')))
      .map(partitionName)
    return names.length === 0 ? [] : [`${text}: ${listFirst(names, LISTED_MAX)}.`]
  }
  return {
    disk,
    lastMetadataMs: Date.parse(/last metadata change is from (\S+)\./.exec(output)?.[1] ?? '') || 0,
    losses: [
      ...(output.match(/^The metadata log is corrupt.*/m) ?? []),
      ...loss('out-of-sync', 'These partitions were behind, and may lack acknowledged records'),
      ...loss(
        'lost',
        'These partitions have no replica left, and need "sluice topic restore". Those that had several replicas keep the cluster unhealthy until you run "sluice partition elect-leader --unclean"',
      ),
    ],
  }
}

/** The voter with the newest metadata, unless the operator or an earlier attempt has chosen one. */
async function chooseSurvivor(
  task: Task,
  planned: Plan,
  flags: RecoverFlags,
  signal: AbortSignal,
): Promise<Report> {
  const { kept } = planned
  const chosen =
    kept.find(({ state }) => state === 'prepared') ?? kept.find(({ node }) => node.id === flags.node)
  const reports: Report[] = []
  for (const disk of chosen === undefined ? kept : [chosen])
    reports.push(await runRecover(task, planned, disk, false, signal))
  return reports.reduce((best, one) => (one.lastMetadataMs > best.lastMetadataMs ? one : best))
}

export async function recover(task: Task, cluster: Cluster, flags: RecoverFlags): Promise<void> {
  const { deployment, context } = task
  const { terminal } = context
  const planned = await withAccount(
    terminal,
    () => [],
    (signal) => plan(task, cluster, flags, signal),
  )
  const { disks, kept, setAside, needsRecovery, advice } = planned
  const moved = setAside.filter(hasData)
  const aside = `The data of node ${idsOf(moved)} moves to the subdirectory set-aside.TIME on its disk, and is no longer served.`
  const lines = [
    `This stops all nodes, and continues with the data of node ${idsOf(kept)}. The others copy it.`,
    'Records that never reached that data are lost. If a partition lacks a complete replica, the command stops and lists it.',
    ...(moved.length > 0 ? [aside] : []),
    'Stop the applications that run elsewhere first: a consumer that keeps running can skip new records.',
    ...advice,
  ]
  for (const line of lines) task.note(line)
  const keptIds = kept.map(({ node }) => node.id)
  if (!(await confirmChange(terminal, flags, [], { command: task.repeat('--execute') })))
    return printResult(terminal, flags.output, 'Nothing was changed.', { keptIds, dryRun: true })

  let state = ['The nodes may be stopped, and no data was deleted. To continue, repeat the command.']
  await withAccount(
    terminal,
    () => state,
    async (signal) => {
      const machines = task.machines(signal)
      await machines.stopApplications()
      for (const { node } of disks) await machines.stop(node)
      const survivor = needsRecovery ? await chooseSurvivor(task, planned, flags, signal) : null
      for (const loss of survivor?.losses ?? []) warn(terminal, loss)
      if (survivor?.losses.length && !flags.acceptLoss) {
        state = ['To go on without those records:', `  ${task.repeat('--accept-loss')}`, ...advice]
        throw new Error('the nodes are stopped, and their data is unchanged')
      }

      if (!deployment.has(deployment.recoveryMarker))
        deployment.files.create(deployment.recoveryMarker, '', OWNER_ONLY.file)
      for (const { node } of setAside) await machines.runBeside(node, 'setting the data aside', SET_ASIDE)
      await machines.resetServices()
      if (survivor !== null) await runRecover(task, planned, survivor.disk, true, signal)

      state = [
        'The data is recovered. Keep the applications stopped until this has finished the recovery:',
        `  ${task.command('start')}`,
      ]
      await startNodes(task, cluster, signal)
      await finishRecovery(task, cluster, signal)
      await machines.startApplications(task.timeoutMs)
    },
  )

  const bootstrap = deployment.bootstrap()
  await printResult(
    terminal,
    flags.output,
    [
      `Recovered with the data of node ${idsOf(kept)}. The cluster is healthy, at ${bootstrap}`,
      'The backup may have records that this data lacks. "sluice bucket status" shows that.',
    ],
    { keptIds, bootstrap },
  )
}
