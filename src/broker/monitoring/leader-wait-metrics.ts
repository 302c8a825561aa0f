/** The series of the partitions for which this broker is elected, but waits for another replica. */
import type { LeaderWait } from '../../common/reports/leader-wait.ts'
import type { Scrape } from '../../runtime/metrics/metrics.ts'
import { gauge } from './partition-metrics.ts'

const WAITING = gauge(
  'sluice_replication_waiting_leaders',
  'Partitions that serve nothing while this restarted broker waits for the awaited node.',
)

export function collectLeaderWaits(scrape: Scrape, waits: readonly LeaderWait[]): void {
  const awaited = waits.flatMap((wait) => wait.awaited)
  for (const [nodeId, { length }] of Map.groupBy(awaited, String))
    scrape.add(WAITING, { awaited_node: nodeId }, length)
}
