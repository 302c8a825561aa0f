/** A real broker under a memory cap, which reports the long turns of its event loop. */
import { type BrokerProcess, startBroker } from '../support/broker-process.ts'

const HEAP_MIB_MAX = 512
const PROBE = new URL('./stall-probe.mjs', import.meta.url)

export function startProbedBroker(settings: Readonly<Record<string, string>> = {}): Promise<BrokerProcess> {
  return startBroker({
    launcher: ['env', `NODE_OPTIONS=--max-old-space-size=${HEAP_MIB_MAX} --import=${PROBE}`],
    settings: {
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
      'share.coordinator.state.topic.num.partitions': '1',
      ...settings,
    },
  })
}

/** The CPU time of the longest turn in a part of the broker's log. */
export function longestStallMs(log: string): number {
  return Math.max(0, ...Array.from(log.matchAll(/^stall (\d+)$/gm), ([, ms]) => Number(ms)))
}

/** The most resident memory that the broker has had so far. */
export function peakMegabytes(broker: BrokerProcess): number {
  return Number([...broker.errors().matchAll(/^peak (\d+)$/gm)].at(-1)?.[1])
}
