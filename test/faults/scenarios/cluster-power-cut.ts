/**
 * Repeatedly cuts the power of three brokers at once and checks what they recover.
 *
 *   npm run faults -- cluster-power-cut --rounds 20 [--relaxed]     (root, Linux: ext4 on loop devices)
 *
 * Each node has its own disk. Under a replicated workload all disks stop at once, the processes are killed,
 * and the nodes restart on the remounted disks. No acknowledged write may be lost, duplicated, reordered or
 * rolled back. With `--relaxed` the brokers acknowledge before syncing, as Kafka does. Records are then lost,
 * which shows that the script detects loss.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { JOURNAL_FILE } from '../../../src/storage/journal/journal-format.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { ClusterLedger, LEDGER_PARTITIONS, LEDGER_TOPIC } from '../support/cluster-ledger.ts'
import { agreed, compareReplicas, healed } from '../support/healed-cluster.ts'
import { LoopDisk, whyNoDisks } from '../support/loop-disk.ts'
import { conclude, isProgram, numberArgument, pause } from '../support/script.ts'

const NODE_IDS = [1, 2, 3] as const
const DISK_MIB = 2_048
/** A small journal is created at once, and wraps around within a round. */
const SETTINGS = {
  'log.journal.bytes': '1048576',
  'log.segment.bytes': '1048576',
  'offsets.topic.num.partitions': '4',
}
const RELAXED = { 'log.flush.interval.messages': '1000000000' }
const LOAD_MS = [300, 1_500] as const

export interface ClusterPowerCutReport {
  readonly rounds: number
  readonly summary: string
  readonly violations: readonly string[]
}

function between(least: number, most: number): number {
  return least + Math.random() * (most - least)
}

/** Cuts the power of all nodes and restarts them. */
async function blackout(cluster: BrokerCluster, disks: readonly LoopDisk[]): Promise<void> {
  const [first, ...others] = disks
  first?.cutPower(Math.random() < 0.75 ? 'drop' : 'keep', others)
  // Sometimes give the brokers time to notice, and to send a wrong response.
  if (Math.random() < 0.5) await pause(between(0, 300))
  await Promise.all(cluster.runningNodes.map((node) => cluster.kill(node)))
  for (const disk of disks) {
    disk.unmount()
    disk.mount()
  }
  await Promise.all(NODE_IDS.map((node) => cluster.startNode(node)))
}

/** Runs the rounds on temporary disks. */
export async function runClusterPowerCuts(
  options: { readonly rounds: number; readonly relaxed: boolean },
  log: (line: string) => void = () => {},
): Promise<ClusterPowerCutReport> {
  const disks: LoopDisk[] = []
  const violations: string[] = []
  let cluster: BrokerCluster | null = null
  try {
    for (const _ of NODE_IDS) disks.push(new LoopDisk(DISK_MIB))
    cluster = await BrokerCluster.start({
      places: disks.map((disk) => ({ dataDirectory: join(disk.mountPoint, 'data') })),
      settings: options.relaxed ? { ...SETTINGS, ...RELAXED } : SETTINGS,
    })
    const running = cluster
    const ledger = await ClusterLedger.open(cluster.bootstrap, NODE_IDS.length)
    let round = 0
    while (round < options.rounds && violations.length === 0) {
      round++
      await pause(between(...LOAD_MS))
      const journals = disks.filter((disk) => existsSync(join(disk.mountPoint, 'data', JOURNAL_FILE))).length
      await blackout(cluster, disks)
      await healed(cluster)
      await ledger.compare(violations, () => agreed(running))
      log(`round ${round}, ${journals} journals: ${ledger.summary()}; ${violations.length} violations`)
      ledger.resume()
    }
    if (violations.length === 0) {
      await ledger.close(violations)
      await agreed(cluster)
      compareReplicas(cluster, new Map([[LEDGER_TOPIC, LEDGER_PARTITIONS]]), violations)
    }
    return { rounds: round, summary: ledger.summary(), violations }
  } catch (error) {
    for (const node of cluster?.runningNodes ?? [])
      log(`node ${node}: ${cluster?.node(node).errors().split('\n').slice(-12).join('\n')}`)
    throw error
  } finally {
    await cluster?.close()
    for (const disk of disks) disk.remove()
  }
}

if (isProgram(import.meta.url)) {
  const problem = whyNoDisks()
  if (problem !== null) {
    console.log(`Cannot test power cuts on this machine: ${problem}`)
    process.exit(2)
  }
  const options = { rounds: numberArgument('rounds', 20), relaxed: process.argv.includes('--relaxed') }
  const report = await runClusterPowerCuts(options, (line) => console.log(line))
  console.log(`${report.rounds} power cuts of all three nodes at once; ${report.summary}`)
  conclude(
    report.violations,
    'no acknowledged write was lost, duplicated, reordered or rolled back, and the replicas are equal',
  )
}
