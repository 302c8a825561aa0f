/**
 * What the nodes' disks hold, and whether they can form the cluster.
 *
 * It uses only the shell, so it works while a node runs, and beside a node of any release.
 */
import type { Cluster } from '../../client/internal.ts'
import { describeError } from '../context.ts'
import { countOf, sizeText } from '../output.ts'
import type { DeployedNode } from './deployment.ts'
import type { Machines } from './machines.ts'
import { type Task, tryFetchHealth } from './task.ts'

/** No node starts on a directory that has this file. `sluice restore` keeps its progress in it. */
export const RESTORE_MARKER = 'restore-in-progress'
const METADATA_LOG = '__cluster_metadata-0'

export interface NodeDisk {
  readonly node: DeployedNode
  readonly isVoter: boolean
  /**
   * - `blank`: it is empty, or has only the metadata that a node on a new disk copies while it waits to join.
   * - `prepared`: `sluice restore` or `sluice recover` has written it, and the node has not run since.
   * - `restoring`: an unfinished restore has given it up, or is writing it.
   */
  readonly state: 'data' | 'blank' | 'prepared' | 'restoring' | 'unreachable'
  /** Those that have a meta.properties. */
  readonly directories: readonly string[]
  /** Its id. Data from before a restore or a recovery has another one. */
  readonly history: string | undefined
  /** It has logs that the node no longer serves, and that may be the last copy of some records. */
  readonly hasSetAside: boolean
  readonly partitionCount: number
  readonly sizeBytes: number
  /** Of any log, including the metadata. */
  readonly lastWriteMs: number
}

/**
 * - `whole`: nothing keeps the voters from forming the cluster, though it may be a new one.
 * - `minority`: some voters have their data, but too few for a quorum.
 * - `split`: the disks have different histories, and their nodes refuse each other.
 * - `lost`: no voter is known to have data.
 */
export type Verdict = 'whole' | 'minority' | 'split' | 'lost' | 'restoring'

const SURVEY = `for d in "$@"; do
  if [ -e "$d/${RESTORE_MARKER}" ]; then echo restoring=true; fi
  if [ -e "$d/meta.properties" ]; then echo "directory=$d"; cat "$d/meta.properties"; fi
  for path in "$d"/set-aside.* "$d"/*-stray; do
    case $path in */${METADATA_LOG}.*) ;; *) if [ -d "$path" ]; then echo aside=true; fi ;; esac
  done
  if [ -d "$d" ]; then
    find "$d/" -maxdepth 2 -ignore_readdir_race -name lost+found -prune -o \\( -name '*.log' -o -name '*.checkpoint' \\) -printf 'file %s %T@ %P\\n'
  fi
done`

/** A node records its security when its start has succeeded. */
const SECURITY = /^sluice\.security=/m

/** Without `isSecured`, as in a project that `init` has just taken over, a node that has served looks like one that waits. */
function parseSurvey(text: string, isSecured: boolean): Omit<NodeDisk, 'node' | 'isVoter'> {
  const values = (key: string): string[] =>
    text.split('\n').flatMap((line) => (line.startsWith(`${key}=`) ? line.slice(key.length + 1) : []))
  const files = Array.from(
    text.matchAll(/^file (\d+) ([\d.]+) ([\w.-]+-\d+)\/(\d{20})\S*\.(log|checkpoint)$/gm),
    ([, size, seconds, log, offset, kind]) => ({
      log,
      isSegment: kind === 'log',
      sizeBytes: Number(size),
      writeMs: Number(seconds) * 1_000,
      offset: Number(offset),
    }),
  )
  const metadata = files.filter(({ log, sizeBytes }) => log === METADATA_LOG && sizeBytes > 0)
  // An empty segment above offset 0 shows that the log has had records.
  const records = files.filter(({ log, sizeBytes, offset }) => log !== METADATA_LOG && sizeBytes + offset > 0)
  const [history, previousHistory] = values('sluice.history')[0]?.split(',') ?? []
  const hasServed = isSecured ? SECURITY.test(text) : metadata.length > 0
  const isSnapshotOnly = metadata.length > 0 && !metadata.some(({ isSegment }) => isSegment)

  let state: NodeDisk['state'] = hasServed || records.length > 0 ? 'data' : 'blank'
  if (isSnapshotOnly && (hasServed || previousHistory !== undefined)) state = 'prepared'
  if (values('restoring').length > 0) state = 'restoring'
  return {
    state,
    directories: values('directory'),
    history,
    hasSetAside: values('aside').length > 0,
    partitionCount: new Set(records.map(({ log }) => log)).size,
    sizeBytes: records.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    lastWriteMs: [...metadata, ...records].reduce((newest, { writeMs }) => Math.max(newest, writeMs), 0),
  }
}

async function readDisks(task: Task, machines: Machines, signal: AbortSignal): Promise<NodeDisk[]> {
  const { deployment } = task
  const texts = new Map<DeployedNode, string | null>()
  for (const node of deployment.nodes()) {
    const text = await machines
      .prepare(node)
      .then(() => machines.runBeside(node, 'reading the disk', SURVEY))
      .catch((error: unknown) => {
        signal.throwIfAborted()
        task.note(`Node ${node.id}: ${describeError(error)}`)
        return null
      })
    texts.set(node, text)
  }

  const isSecured = [...texts.values()].some((text) => SECURITY.test(text ?? ''))
  return Array.from(texts, ([node, text]) => ({
    ...parseSurvey(text ?? '', isSecured),
    ...(text === null && { state: 'unreachable' as const }),
    node,
    isVoter: deployment.voterIds().includes(node.id),
  }))
}

export function hasData({ state }: NodeDisk): boolean {
  return state === 'data' || state === 'prepared'
}

/** Whether these disks are those of most voters. */
export function isQuorum(some: readonly NodeDisk[], all: readonly NodeDisk[]): boolean {
  const countVoters = (disks: readonly NodeDisk[]): number => disks.filter(({ isVoter }) => isVoter).length
  return 2 * countVoters(some) > countVoters(all)
}

export function judgeDisks(disks: readonly NodeDisk[]): Verdict {
  if (disks.some(({ state }) => state === 'restoring')) return 'restoring'
  // Such a node is the only voter until the others have joined it.
  if (disks.some(({ state }) => state === 'prepared')) return 'whole'

  const survivors = disks.filter((disk) => disk.isVoter && hasData(disk))
  if (new Set(survivors.flatMap(({ history }) => history ?? [])).size > 1) return 'split'
  // A host that is away may well have its data.
  if (
    isQuorum(
      disks.filter(({ state }) => state !== 'blank'),
      disks,
    )
  )
    return 'whole'
  return survivors.length > 0 ? 'minority' : 'lost'
}

export interface Survey {
  readonly disks: readonly NodeDisk[]
  readonly verdict: Verdict
}

/** Changes no data. It installs the nodes' files, and starts the object store if that belongs to the deployment. */
export async function surveyDisks(task: Task, cluster: Cluster, signal: AbortSignal): Promise<Survey> {
  const machines = task.machines(signal)
  await machines.startStore()
  const disks = await readDisks(task, machines, signal)
  const verdict = judgeDisks(disks)
  const health = verdict === 'minority' || verdict === 'lost' ? await tryFetchHealth(cluster) : null
  if (health === null) return { disks, verdict }

  // The cluster responds, so empty volumes may be those of another Compose project.
  await machines.check()
  // After a restore or a recovery, one node is the only voter until the others have joined it.
  const voterIds = health.nodes.filter(({ isVoter }) => isVoter).map(({ nodeId }) => nodeId)
  const actual = disks.map((disk) => ({ ...disk, isVoter: voterIds.includes(disk.node.id) }))
  const isServing = health.quorumProblem === null && isQuorum(actual.filter(hasData), actual)
  return { disks, verdict: isServing ? 'whole' : verdict }
}

export function describeDisk({ node, state, partitionCount, sizeBytes, lastWriteMs }: NodeDisk): string {
  const amount = `${sizeText(sizeBytes)} in ${countOf(partitionCount, 'partition')}`
  const texts = {
    data: `has ${amount}, last written at ${new Date(lastWriteMs).toISOString()}`,
    prepared: `has ${amount}, and has not run since its restore or recovery`,
    blank: 'has no data',
    restoring: 'is part of a restore that has not finished',
    unreachable: 'could not be inspected',
  }
  return `Node ${node.id} ${texts[state]}.`
}

/** A node that cannot be stopped may go on with the old data, beside the new. */
export function checkReachable(disks: readonly NodeDisk[]): void {
  const away = disks.find(({ state }) => state === 'unreachable')
  if (away !== undefined)
    throw new Error(
      `node ${away.node.id} could not be inspected, and nothing was changed. If its machine is gone, give a new one the address ${away.node.host}, and install Sluice there`,
    )
}
