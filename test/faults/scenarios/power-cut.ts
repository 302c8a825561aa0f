/**
 * Repeatedly cuts the power of a broker's disk and checks what it recovers.
 *
 *   npm run faults -- power-cut --rounds 50        (root, Linux: ext4 on a loop device)
 *
 * The workload is `ClusterLedger`, with rolling segments. Each round stops the disk at a random moment, kills
 * the broker, remounts and restarts. Every fourth round also cuts the power during startup. No acknowledged
 * write may be lost, duplicated, reordered or rolled back.
 */
import { join } from 'node:path'
import { type BrokerProcess, startBroker } from '../../cluster/support/broker-process.ts'
import { spawnSluice } from '../../support/sluice.ts'
import { ClusterLedger } from '../support/cluster-ledger.ts'
import { LoopDisk, whyNoDisks } from '../support/loop-disk.ts'
import { conclude, isProgram, numberArgument, pause } from '../support/script.ts'

const DISK_MIB = 4_096
const SETTINGS = { 'log.segment.bytes': '1048576', 'offsets.topic.num.partitions': '4' }
const LOAD_MS = [200, 1_200] as const

export interface PowerCutReport {
  readonly rounds: number
  readonly cutsWhileStarting: number
  readonly summary: string
  readonly violations: readonly string[]
}

function between(least: number, most: number): number {
  return least + Math.random() * (most - least)
}

function cut(disk: LoopDisk): void {
  disk.cutPower(Math.random() < 0.75 ? 'drop' : 'keep')
}

/** Cuts the power during or just after a broker's startup. */
async function cutWhileStarting(disk: LoopDisk, dataDirectory: string): Promise<void> {
  const broker = spawnSluice(['start', '--listen', '127.0.0.1:0', '--data-dir', dataDirectory])
  await pause(between(50, 900))
  cut(disk)
  await pause(between(0, 100))
  await broker.kill('SIGKILL')
  disk.unmount()
  disk.mount()
}

/** Runs the rounds on a temporary disk. */
export async function runPowerCuts(
  rounds: number,
  log: (line: string) => void = () => {},
): Promise<PowerCutReport> {
  const disk = new LoopDisk(DISK_MIB)
  const dataDirectory = join(disk.mountPoint, 'data')
  const violations: string[] = []
  let cutsWhileStarting = 0
  let broker: BrokerProcess | null = await startBroker({ dataDirectory, settings: SETTINGS })
  try {
    const { port } = broker
    const ledger = await ClusterLedger.open(broker.bootstrap)
    for (let round = 1; round <= rounds; round++) {
      await pause(between(...LOAD_MS))
      cut(disk)
      // Sometimes give the broker time to notice, and to send a wrong response.
      if (Math.random() < 0.5) await pause(between(0, 300))
      await broker.kill('SIGKILL')
      broker = null
      disk.unmount()
      disk.mount()
      if (round % 4 === 0) {
        cutsWhileStarting++
        await cutWhileStarting(disk, dataDirectory)
      }
      broker = await startBroker({ dataDirectory, port, settings: SETTINGS })
      await ledger.compare(violations)
      if (violations.length > 0) log(`round ${round}, broker log: ${broker.errors()}`)
      if (rounds <= 10 || round % 5 === 0)
        log(`round ${round}: ${ledger.summary()}; ${violations.length} violations`)
      ledger.resume()
      if (violations.length > 20) break
    }
    await ledger.close(violations)
    await broker.kill('SIGTERM')
    return { rounds, cutsWhileStarting, summary: ledger.summary(), violations }
  } finally {
    await broker?.kill('SIGKILL')
    disk.remove()
  }
}

if (isProgram(import.meta.url)) {
  const problem = whyNoDisks()
  if (problem !== null) {
    console.log(`Cannot test power cuts on this machine: ${problem}`)
    process.exit(2)
  }
  const report = await runPowerCuts(numberArgument('rounds', 50), (line) => console.log(line))
  console.log(
    `${report.rounds} power cuts under load, ${report.cutsWhileStarting} more while starting; ${report.summary}`,
  )
  conclude(report.violations, 'no acknowledged write was lost, duplicated, reordered or rolled back')
}
