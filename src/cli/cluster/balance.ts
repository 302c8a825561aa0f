/** `sluice cluster balance`: shows the balancer's plan, runs it, and pauses or resumes the balancer. */

import { type Command, Option } from 'commander'
import { Admin, type Cluster, callBalancer, ONCE } from '../../client/internal.ts'
import { describeClientMoves, describePlaces } from '../../common/reports/topic-places.ts'
import type { BalanceResponse } from '../../protocol/extensions/balance.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags, withPlanFlags } from '../grammar/flags.ts'
import { CLEAR_LINE, countOf, sizeText, table } from '../output.ts'
import { confirmPlan } from '../safeguards.ts'
import { withAccount } from '../unfinished-work.ts'

interface BalanceFlags extends ClusterFlags {
  readonly execute?: true
  readonly dryRun?: true
  readonly wait: boolean
  readonly pause?: true
  readonly resume?: true
  readonly release?: string[]
}

const POLL_INTERVAL_MS = 1_000
/** How long `--execute` waits for a broker that is restarting, before it reports the obstacle. */
const OBSTACLE_MS_MAX = 60_000
const FAILOVER_MS = 30_000

function progressText({ runningCount, plannedCount, remainingBytes }: BalanceResponse): string {
  return `${countOf(runningCount, 'move')} running and ${plannedCount} planned, ${sizeText(remainingBytes)} to copy`
}

function statusText(status: BalanceResponse): string {
  const { brokers, moves, obstacles, manualTopics } = status
  const change = (before: unknown, after: unknown): string =>
    before === after ? `${before}` : `${before} -> ${after}`
  const brokerRows = brokers.map(({ brokerId, before, after, busyShare }) => ({
    broker: brokerId,
    replicas: change(before.replicas, after.replicas),
    leaders: change(before.leaders, after.leaders),
    size: change(sizeText(before.bytes), sizeText(after.bytes)),
    busy: busyShare < 0 ? '-' : `${Math.round(100 * busyShare)} %`,
  }))

  const moveRows = moves.map(({ topic, partition, before, after, reason, sizeBytes }) => ({
    topic,
    partition,
    before: before.join(),
    after: after.join(),
    reason,
    copy: sizeText(sizeBytes),
  }))

  const clientMoves = describeClientMoves(status)
  const isSettled = obstacles.length === 0 && clientMoves === null
  const summary = moves.length > 0 ? `${progressText(status)}.` : isSettled ? 'Nothing needs to move.' : ''
  const notes = [
    `The balancer is ${status.isEnabled ? 'on' : 'off'}. ${summary}`.trim(),
    ...obstacles,
    ...describePlaces(status),
    ...(clientMoves === null ? [] : [clientMoves]),
    ...(manualTopics.length > 0
      ? [`Manual assignments stay until --release: ${manualTopics.join(', ')}`]
      : []),
  ]

  return [
    table(brokerRows, ['broker', 'replicas', 'leaders', 'size', 'busy']),
    ...(moves.length > 0
      ? [table(moveRows, ['topic', 'partition', 'before', 'after', 'reason', 'copy'])]
      : []),
    `${notes.join('\n')}\n`,
  ].join('\n')
}

function print(terminal: Terminal, { output }: BalanceFlags, status: BalanceResponse): Promise<void> {
  if (output === 'table') return terminal.write(statusText(status))
  const { throttleTimeMs: _, errorCode: __, errorMessage: ___, spreadTopics: ____, ...fields } = status
  const json = JSON.stringify(
    fields,
    (_key, value) => (typeof value === 'bigint' ? Number(value) : value),
    output === 'json' ? 2 : 0,
  )
  return terminal.write(`${json}\n`)
}

async function awaitBalance(
  cluster: Cluster,
  terminal: Terminal,
  onStatus: (status: BalanceResponse) => void,
): Promise<void> {
  let blockedMs = 0
  let shown = ''
  for (;;) {
    const status = await cluster.retrying(() => callBalancer(cluster, 'describe'), FAILOVER_MS)
    onStatus(status)
    const isIdle = status.runningCount + status.plannedCount === 0
    if (!status.isRequested && !isIdle && !status.isEnabled)
      throw new Error('the balancer was paused before it was done')
    if (!status.isRequested && isIdle) break
    blockedMs = isIdle && status.obstacles.length > 0 ? blockedMs + POLL_INTERVAL_MS : 0
    if (blockedMs >= OBSTACLE_MS_MAX)
      throw new Error(`the balancer is waiting. ${status.obstacles.join(' ')}`)
    const text = blockedMs > 0 ? status.obstacles.join(' ') : progressText(status)
    if (text !== shown) terminal.writeError(terminal.errorIsTerminal ? CLEAR_LINE + text : `${text}\n`)
    shown = text
    await cluster.pause(POLL_INTERVAL_MS)
  }
  terminal.writeError(`${terminal.errorIsTerminal ? CLEAR_LINE : ''}The cluster is balanced\n`)
}

async function run(cluster: Cluster, { terminal }: CliContext, flags: BalanceFlags): Promise<void> {
  if (flags.dryRun && (flags.release ?? flags.pause ?? flags.resume) !== undefined)
    throw new Error('--dry-run cannot be combined with --pause, --resume or --release')
  if (flags.release !== undefined) await callBalancer(cluster, 'release', flags.release)
  if (flags.pause || flags.resume)
    await new Admin(cluster).alterConfigs(
      [{ type: 'broker', name: '', set: { 'balancer.enable': flags.resume === true } }],
      ONCE,
    )
  const status = await callBalancer(cluster, flags.pause ? 'stop' : 'describe')
  await print(terminal, flags, status)
  const isManual = !status.isEnabled && !status.isRequested && status.plannedCount > 0
  const awaitsRun = (isManual || describeClientMoves(status) !== null) && !flags.pause
  if ((flags.execute || awaitsRun) && (await confirmPlan(terminal, flags))) {
    let latest = status
    const account = (): string[] => [
      `The last status was: ${progressText(latest)}.`,
      'The balancer works without this command. To continue and follow it, repeat the command. `sluice cluster balance --pause` starts no further moves.',
    ]
    await withAccount(terminal, account, async () => {
      await callBalancer(cluster, 'run')
      if (flags.wait)
        await awaitBalance(cluster, terminal, (next) => {
          latest = next
        })
    })
  }
}

export function addBalanceCommand(parent: Command, context: CliContext): void {
  const command = withClusterFlags(
    parent.command('balance').description('show how the balancer would move replicas, leaders and clients'),
    context,
  )
  withPlanFlags(command, 'run the plan now, and show its progress until the cluster is balanced')
    .option('--no-wait', 'with --execute, do not wait')
    .addOption(new Option('--pause', 'start no further moves').conflicts(['execute', 'resume']))
    .option('--resume', 'turn automatic balancing on')
    .option('--release <topic...>', "let the balancer move these topics' manually assigned partitions")
    .action((flags: BalanceFlags) => withCluster(context, flags, (cluster) => run(cluster, context, flags)))
}
