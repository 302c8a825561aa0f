/**
 * `npm run bench -- broker --cluster`: the cost of three replicas relative to one, and end-to-end latency with
 * acks=all.
 */
import { clusterLatencies, type Latencies, latencyFigures } from './latency.ts'
import type { Measurable } from './servers.ts'
import { type Measured, measureReplication } from './throughput.ts'

const KIB = 1024

export interface Printers {
  /** Whether the command line selected this benchmark. */
  readonly wanted: (name: string) => boolean
  readonly row: (name: string, result: string, bound: string, met: boolean) => void
  readonly figures: (measured: Measured) => string
}

export async function benchCluster(
  rounds: number,
  other: Measurable | undefined,
  { wanted, row, figures }: Printers,
): Promise<void> {
  for (const [recordsPerSecond, p99MsMax] of [
    [1_000, 3],
    [10_000, 10],
  ] as const) {
    const name = `end to end on three, ${recordsPerSecond}/s`
    if (!wanted(name)) continue
    const latencies = await clusterLatencies(recordsPerSecond, rounds, other)
    const latencyRow = (whose: string, reported: Latencies, bound: string): void =>
      row(`${name}, ${whose}`, latencyFigures(reported), bound, reported.p99Ms <= p99MsMax)
    latencyRow('on disk', latencies.onDisk, `p99 ≤ ${p99MsMax} ms`)
    latencyRow("Kafka's own promise", latencies.unflushed, `p99 ≤ ${p99MsMax} ms`)
    if (latencies.other === undefined) continue
    latencyRow('other', latencies.other, '')
    const ratio = latencies.unflushed.p99Ms / latencies.other.p99Ms
    row(`${name}, against the other`, `p99 ×${ratio.toFixed(2)} with the same promise`, '≤ 1 ×', ratio <= 1)
  }
  for (const sizeBytes of [16 * KIB, 64 * KIB]) {
    const name = `produce ${sizeBytes / KIB} KiB, acks=all on three`
    if (!wanted(name)) continue
    const { cluster, single, ratio } = await measureReplication(sizeBytes, rounds)
    row(name, `×${ratio.toFixed(2)} of one node`, '≤ 4 ×', ratio <= 4)
    console.log(`    three     ${figures(cluster)}`)
    console.log(`    one       ${figures(single)}`)
  }
}
