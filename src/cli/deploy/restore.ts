/**
 * Replaces the data of all nodes with a restore point, by running `sluice restore` beside one of them.
 *
 * It keeps no state but the marker of `sluice restore`, which every disk gets before any is emptied. So no node can start
 * on a half-deleted disk, and a repeated command knows which data has been given up.
 */
import { type Cluster, createRestorePoint } from '../../client/internal.ts'
import { listFirst } from '../../common/list-first.ts'
import type { PointFlags } from '../backup/bucket.ts'
import { isForeignBackup } from '../cluster/health-advice.ts'
import { describeError } from '../context.ts'
import { countOf, printResult, sizeText, warn } from '../output.ts'
import { withProgress } from '../progress.ts'
import { confirmChange, type PlanFlags } from '../safeguards.ts'
import { withAccount } from '../unfinished-work.ts'
import type { DeployedNode } from './deployment.ts'
import {
  checkReachable,
  describeDisk,
  hasData,
  isQuorum,
  RESTORE_MARKER,
  type Survey,
  surveyDisks,
} from './disks.ts'
import { BUCKET_FLAGS, NodeBackup, type Point } from './node-backup.ts'
import { findRefusedLogins, restorePasswords } from './passwords.ts'
import { awaitHealthy, describePoint, isNewerThan, splitAdvice, startNodes } from './start.ts'
import { type Task, type TaskFlags, tryFetchHealth } from './task.ts'

export interface RestoreFlags extends TaskFlags, PlanFlags, PointFlags {
  readonly config?: readonly string[]
  readonly acceptLoss?: boolean
  readonly restart?: boolean
  readonly discardData?: boolean
}

interface Plan extends Survey {
  /** The voter that gets the restored data, and from which the others copy. */
  readonly target: DeployedNode
  readonly point: Point
  /** The topics of `backup.exclude.topics`. */
  readonly emptyTopics: readonly string[]
  /** What becomes of the data on the disks. */
  readonly oldData: 'none' | 'saved' | 'discarded'
}

/** The fields of the JSON of `sluice restore`. */
interface RestoreOutput {
  readonly point: Point
  readonly topics: readonly { readonly topic: string; readonly isExcluded: boolean }[]
  readonly writerAgeMs: number | null
  readonly reportFile: string | null
}

/** The operator waits for the plan, and loses no work by repeating it. */
const PLAN_STORE_TIMEOUT_MS = 10_000
const LISTED_MAX = 10

/** The scripts get the node's data directories as their arguments. */
const MARK = `for d in "$@"; do [ ! -d "$d" ] || [ -e "$d/${RESTORE_MARKER}" ] || : >"$d/${RESTORE_MARKER}"; done; sync "$1"`
const EMPTY = `for d in "$@"; do
  [ -d "$d" ] || continue
  find "$d/" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name ${RESTORE_MARKER} -exec rm -rf --one-file-system {} +
  sync "$d"
  rm -f "$d/${RESTORE_MARKER}"
done`

function restoreCommand(
  task: Task,
  { id }: DeployedNode,
  flags: RestoreFlags,
  words: readonly string[],
  storeTimeoutMs: number,
): string {
  const options = [
    ...['--node-id', String(id), '--output', 'json', '--store-timeout', `${storeTimeoutMs}ms`, ...words],
    ...(flags.config ?? []).flatMap((config) => ['--config', config]),
    ...(flags.acceptLoss ? ['--accept-loss'] : []),
  ]
  // Its warning about a cluster that may still run would mean this one.
  return `SLUICE_NODES_SURVEYED=true sluice restore ${BUCKET_FLAGS} ${options.map(task.quote).join(' ')}`
}

async function plan(task: Task, cluster: Cluster, flags: RestoreFlags, signal: AbortSignal): Promise<Plan> {
  const machines = task.machines(signal)
  const { disks, verdict } = await surveyDisks(task, cluster, signal)
  checkReachable(disks)

  const target = disks.find(({ isVoter }) => isVoter)?.node as DeployedNode
  const choice = [
    ...(flags.point === undefined ? [] : ['--point', flags.point]),
    ...(flags.at === undefined ? [] : ['--at', flags.at]),
  ]
  const script = `d=$(mktemp -d); trap 'rmdir "$d"' EXIT; ${restoreCommand(task, target, flags, choice, PLAN_STORE_TIMEOUT_MS)} --data-dir "$d"`
  const output = await new NodeBackup(task, machines)
    .run(target, 'planning the restore', script)
    .catch((error: unknown) => {
      signal.throwIfAborted()
      throw new Error(
        `${describeError(error)}, so nothing was changed. Correct that, and repeat the command.`,
      )
    })
  if (output === '') throw new Error('the nodes have no object.store.url, so there is no backup to restore')
  const { point, topics, writerAgeMs } = JSON.parse(output) as RestoreOutput
  if (writerAgeMs !== null && verdict === 'lost')
    warn(
      task.context.terminal,
      `A cluster wrote to the backup ${Math.round(writerAgeMs / 1_000)} s ago. If that one still runs elsewhere, stop it first.`,
    )

  // With a marker on most voters, no cluster has run since an earlier attempt gave up the data.
  const isGivenUp = isQuorum(
    disks.filter(({ state }) => state === 'restoring'),
    disks,
  )
  const held = isGivenUp ? [] : disks.filter(hasData)
  const canRun = verdict === 'whole' || (verdict === 'restoring' && isQuorum(held, disks))
  const canSave = canRun && !flags.discardData
  // A cluster that began empty beside this backup cannot write to it.
  const isForeign = canSave && (await tryFetchHealth(cluster))?.warnings.some(isForeignBackup)
  const oldData = canSave && !isForeign ? 'saved' : 'discarded'
  const emptyTopics = topics.filter(({ isExcluded }) => isExcluded).map(({ topic }) => topic)
  return { disks, verdict, target, point, emptyTopics, oldData: held.length === 0 ? 'none' : oldData }
}

/** What no restore point has, so that no undo returns it. */
function describeUnsaved({ disks, emptyTopics }: Plan): string[] {
  const ids = disks.filter(({ hasSetAside }) => hasSetAside).map(({ node }) => node.id)
  return [
    ...(emptyTopics.length > 0
      ? [
          `The backup excludes these topics, so they lose all records for good: ${listFirst(emptyTopics, LISTED_MAX)}.`,
        ]
      : []),
    ...(ids.length > 0
      ? [
          `The set-aside and stray directories on node ${ids.join(' and ')} are in no backup, and are deleted for good.`,
        ]
      : []),
  ]
}

function describePlan(task: Task, planned: Plan, flags: RestoreFlags): string[] {
  const { disks, verdict, point, oldData } = planned
  const isChosen = (flags.point ?? flags.at) !== undefined
  const restored = `This restores the point ${describePoint(point)}.`
  const elsewhere = task.deployment.isCompose ? ' that run outside this Compose project' : ''
  const found = [
    ...disks.map(describeDisk),
    ...describeUnsaved(planned),
    `First stop the applications${elsewhere}: a consumer that keeps running can skip records, and what a producer writes during the restore is lost.`,
  ]
  if (oldData === 'none') return [...found, restored, 'Whatever was written after that time is lost.']
  if (oldData === 'saved')
    return [
      ...found,
      isChosen
        ? `${restored} It first writes a last point, with which you can undo that.`
        : 'This writes a last restore point, deletes the data on all nodes, and restores that point.',
      'If you only need the cluster back as it is, this restores nothing and loses nothing:',
      `  ${task.command('start')}`,
    ]

  const held = disks.filter(hasData)
  const sizeBytes = held.reduce((sum, disk) => sum + disk.sizeBytes, 0)
  const recover = ['This keeps that data, and loses less:', `  ${task.command('recover')}`]
  return [
    ...found,
    restored,
    `It deletes ${sizeText(sizeBytes)} on ${countOf(held.length, 'node')} for good, with every record that the point lacks.`,
    ...(verdict === 'minority' && !isNewerThan(point, disks) ? recover : []),
    ...(verdict === 'split' ? splitAdvice(task, disks) : []),
  ]
}

async function writeLastPoint(task: Task, cluster: Cluster, signal: AbortSignal): Promise<string> {
  const { context } = task
  const deadlineMs = context.world.clock.monotonicMs() + task.timeoutMs
  const onStatus = ({ problem }: { readonly problem: string | null }): void => {
    signal.throwIfAborted()
    if (context.world.clock.monotonicMs() > deadlineMs || isForeignBackup(problem ?? ''))
      throw new Error(problem ?? 'it took too long')
  }
  try {
    await startNodes(task, cluster, signal)
    const { id, staleCount, isDamaged } = await withProgress(
      context,
      () => 'Writing a last restore point',
      () => createRestorePoint(cluster, onStatus),
    )
    if (staleCount > 0 || isDamaged)
      throw new Error(`the point ${id} is ${isDamaged ? 'damaged' : 'partial'}`)
    return id
  } catch (error) {
    signal.throwIfAborted()
    throw new Error(
      `no last restore point was written: ${describeError(error)}\nTo restore without one, and lose what is newer than the backup:\n  ${task.repeat('--discard-data')}`,
    )
  }
}

async function replaceData(
  task: Task,
  { disks, target }: Plan,
  pointId: string,
  flags: RestoreFlags,
  signal: AbortSignal,
): Promise<void> {
  const machines = task.machines(signal)
  const nodes = disks.toSorted((a, b) => Number(b.isVoter) - Number(a.isVoter)).map(({ node }) => node)
  for (const node of nodes) await machines.runBeside(node, 'marking the disk', MARK)
  for (const node of nodes) if (node !== target) await machines.runBeside(node, 'emptying the disk', EMPTY)
  await machines.resetServices()

  // `sluice restore` empties a directory with a marker itself, or resumes there.
  task.note(`Restoring ${pointId} on node ${target.id}.`)
  const words = ['--point', pointId, '--execute', ...(flags.restart ? ['--restart'] : [])]
  const command = restoreCommand(task, target, flags, words, task.timeoutMs)
  const script = `first=$1; shift; ${EMPTY}
restart=--restart; if grep -qF ${task.quote(pointId)} "$first/${RESTORE_MARKER}"; then restart=; fi
${command} --data-dir "$first" $restart`
  const output = await new NodeBackup(task, machines).run(target, 'restoring', script)
  const { reportFile } = JSON.parse(output) as RestoreOutput
  if (reportFile !== null)
    warn(task.context.terminal, `${reportFile} on node ${target.id} lists what the backup could not supply.`)
}

export async function restore(task: Task, cluster: Cluster, flags: RestoreFlags): Promise<void> {
  const { deployment, context } = task
  const { terminal } = context
  const planned = await withAccount(
    terminal,
    () => [],
    (signal) => plan(task, cluster, flags, signal),
  )
  const { disks, target, point, oldData } = planned
  for (const line of describePlan(task, planned, flags)) task.note(line)
  if (oldData === 'discarded' && !flags.discardData && !flags.dryRun)
    throw new Error(
      `nothing was changed, because the backup cannot save that data first. To delete it anyway:\n  ${task.repeat('--discard-data')}`,
    )
  if (!(await confirmChange(terminal, flags, [], { command: task.repeat('--execute') })))
    return printResult(terminal, flags.output, 'Nothing was changed.', { pointId: point.id, dryRun: true })

  let state = `No data was deleted. Repeat the command, or start the cluster as it is:\n  ${task.command('start')}`
  let lastPointId: string | null = null
  const undo = (): string[] =>
    lastPointId === null
      ? []
      : ['To undo the restore:', `  ${task.command('restore', '--point', lastPointId)}`]
  const pointId = await withAccount(
    terminal,
    () => [state],
    async (signal) => {
      const machines = task.machines(signal)
      await machines.stopApplications()
      if (oldData === 'saved') lastPointId = await writeLastPoint(task, cluster, signal)
      const chosenId = (flags.point ?? flags.at) === undefined ? (lastPointId ?? point.id) : point.id
      for (const { node } of disks) await machines.stop(node)

      // The running cluster could have expired a point after its verification.
      const needed = oldData === 'none' ? [] : [lastPointId, flags.acceptLoss ? null : chosenId]
      for (const id of new Set(needed.filter((one) => one !== null))) {
        task.note(`Verifying ${id}.`)
        const script = `sluice backup verify ${BUCKET_FLAGS} --point ${task.quote(id)} >&2`
        await new NodeBackup(task, machines).run(target, `verifying ${id}`, script)
      }

      if (lastPointId !== null) task.note(`The point ${lastPointId} has the old data.`)
      state = 'The nodes are stopped, and their data may be deleted. To continue, repeat the command.'
      await replaceData(task, planned, chosenId, flags, signal)

      state = `The data is restored. To finish, run:\n  ${task.command('start')}`
      await startNodes(task, cluster, signal, () => restorePasswords(task, signal))
      await awaitHealthy(task, cluster, signal)
      await restorePasswords(task, signal)
      await machines.startApplications(task.timeoutMs)
      return chosenId
    },
  )

  for (const name of await findRefusedLogins(task))
    warn(terminal, `The login ${name} is newer than the point. Repeat its "deploy add-login".`)
  const bootstrap = deployment.bootstrap()
  await printResult(
    terminal,
    flags.output,
    [
      `Restored the point ${pointId}. The cluster is healthy, at ${bootstrap}`,
      'Restart your consumers, and first delete the local state of Streams applications.',
      ...(pointId === lastPointId ? [] : undo()),
    ],
    { pointId, lastPointId, bootstrap },
  )
}
