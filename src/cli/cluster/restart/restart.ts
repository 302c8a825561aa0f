/** `sluice cluster restart`: a rolling restart that runs the operator's command for each node. */

import type { Command } from 'commander'
import {
  type Cluster,
  clusterHealth,
  describeBrokers,
  quorumOf,
  restartVerdict,
} from '../../../client/internal.ts'
import { formatAddress } from '../../../common/address.ts'
import type { Shell } from '../../../runtime/shell.ts'
import {
  type CliContext,
  type ClusterFlags,
  describeError,
  fail,
  stopOnSignal,
  withCluster,
} from '../../context.ts'
import { withClusterFlags, withPlanFlags } from '../../grammar/flags.ts'
import { collectNumbers } from '../../grammar/repetition.ts'
import { parsePositiveDuration } from '../../grammar/values.ts'
import { printResult, printRows, type Row } from '../../output.ts'
import { SIGNAL_EXIT_CODES, type StopSignal } from '../../unfinished-work.ts'
import { withQuorum } from '../quorum-watch.ts'
import { HEALTH_TIMEOUT_MS } from './node-watch.ts'
import { inRestartOrder, type NodeHealth, planRestart, type RestartStep } from './plan.ts'
import { RollingRestart } from './rolling-restart.ts'

interface RestartFlags extends ClusterFlags {
  readonly run: string
  readonly only?: readonly number[]
  readonly timeout?: number
  readonly dryRun?: boolean
}

const TIMEOUT_DEFAULT_MS = 600_000

async function fetchPlan(
  { terminal }: CliContext,
  cluster: Cluster,
  { run, only }: RestartFlags,
): Promise<{ steps: RestartStep[]; nodes: readonly NodeHealth[]; bootstrap: string }> {
  const health = await cluster.retrying(() => clusterHealth(cluster, HEALTH_TIMEOUT_MS, 'always'))
  const { nodes } = health
  const { quorum, nodes: voters } = await withQuorum(terminal, cluster, () => quorumOf(cluster))

  // A voter that is also a broker keeps the host that it advertises to this client.
  const hosts = new Map<number, string>()
  for (const {
    nodeId,
    listeners: [first],
  } of voters)
    if (first !== undefined) hosts.set(nodeId, first.host)
  const brokers = await describeBrokers(cluster)
  for (const { brokerId, host } of brokers) hosts.set(brokerId, host)

  const steps = inRestartOrder(planRestart(nodes, hosts, run, only), health, quorum.leaderId)
  const bootstrap = brokers.map(formatAddress).join()
  return { steps, nodes, bootstrap }
}

/** The command line that was given, for other nodes. It names all brokers, because the one that was given may be the one that is down. */
function continuationOf(
  { terminal }: CliContext,
  shell: Shell,
  bootstrap: string,
): (ids: readonly number[]) => string {
  const replaced = ['--only', '--bootstrap', '--bootstrap-server', '--brokers']
  const kept = terminal.arguments.filter(
    (word, index, words) =>
      !replaced.includes(word.split('=')[0] ?? '') && !replaced.includes(words[index - 1] ?? ''),
  )
  return (ids) => shell.shellCommand([...kept, '--bootstrap', bootstrap, '--only', ids.join()])
}

/** Where the restart stopped, why, and how to continue. */
function stopReport(
  commandFor: (ids: readonly number[]) => string,
  restart: RollingRestart,
  reason: string,
): string {
  const [current, ...untouched] = restart.pendingIds
  const lines = [
    `stopped at node ${current}: ${reason}`,
    `To continue with node ${current}, run:`,
    `  ${commandFor(restart.pendingIds)}`,
  ]
  if (restart.hasRunCommand && untouched.length > 0)
    lines.push(
      `If node ${current} is healthy and needs no further restart, run:`,
      `  ${commandFor(untouched)}`,
    )
  return lines.join('\n')
}

async function restartNodes(
  context: CliContext,
  shell: Shell,
  cluster: Cluster,
  flags: RestartFlags,
): Promise<void> {
  const { terminal } = context
  const { steps, nodes, bootstrap } = await fetchPlan(context, cluster, flags)
  if (flags.dryRun === true) {
    const rows = steps.map(({ id, nodeIds, command }) => {
      const verdicts = nodes.filter(({ nodeId }) => nodeIds.includes(nodeId)).map(restartVerdict)
      // "no" sorts before "yes".
      const safeToRestart = verdicts.sort().find((verdict) => verdict !== 'yes') ?? 'yes'
      return { node: id, nodeIds, command, safeToRestart }
    })
    return printRows(terminal, flags.output, rows, ['node', 'command', 'safeToRestart'])
  }

  const { signal } = stopOnSignal(context)
  const timeoutMs = flags.timeout ?? TIMEOUT_DEFAULT_MS
  const restart = new RollingRestart(context, cluster, steps, { shell, signal, timeoutMs })
  const rows: Row[] = []
  try {
    // The order can change on the way, so the plan only gives the number of steps.
    while (rows.length < steps.length) {
      const { step, wasDown } = await restart.restartNext()
      const row = { node: step.id, nodeIds: step.nodeIds, command: step.command, wasDown }
      rows.push(row)
      const outcome = wasDown ? 'was down, and is back in sync' : 'restarted, and is back in sync'
      const text = `Node ${step.id} ${outcome} (${rows.length} of ${steps.length})`
      if (flags.output !== 'json') await printResult(terminal, flags.output, text, row)
    }
  } catch (error) {
    const interrupted = `interrupted ${restart.hasRunCommand ? 'after its command had started' : 'before its command'}`
    fail(
      terminal,
      stopReport(
        continuationOf(context, shell, bootstrap),
        restart,
        signal.aborted ? interrupted : describeError(error),
      ),
    )
    if (signal.aborted) terminal.setExitCode(SIGNAL_EXIT_CODES[signal.reason as StopSignal])
  }
  if (flags.output === 'json' && rows.length > 0) await printRows(terminal, flags.output, rows, [])
}

export function addRestartCommand(parent: Command, context: CliContext, shell: Shell): void {
  const command = parent
    .command('restart')
    .description('restart the nodes one at a time with your command, each when it is safe to stop')
  withPlanFlags(withClusterFlags(command, context), 'restart the nodes, which is the default')
    .requiredOption('--run <command>', 'shell command that restarts one node; {id} and {host} are filled in')
    .option('--only <ids>', 'restart only these nodes, separated by commas; repeatable', collectNumbers)
    .option(
      '--timeout <duration>',
      'how long a node may take to be safe to stop, and to be back in sync (default: 10m)',
      parsePositiveDuration,
    )
    .action((flags: RestartFlags) =>
      withCluster(context, flags, (cluster) => restartNodes(context, shell, cluster, flags)),
    )
}
