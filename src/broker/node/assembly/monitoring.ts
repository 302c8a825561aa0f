/** Connects a node's services to its metrics and to the log of changes. */

import { SOFTWARE_VERSION } from '../../../protocol/software-version.ts'
import type { Scrape } from '../../../runtime/metrics/metrics.ts'
import { runInSlices } from '../../../runtime/scheduling/slices.ts'
import type { World } from '../../../runtime/world.ts'
import { BackupWatch } from '../../backup/backup-watch.ts'
import type { BrokerServices } from '../../handlers/common/services.ts'
import { collectLag } from '../../monitoring/consumer-lag.ts'
import { collectCorruptRanges, registerCorruptionMetrics } from '../../monitoring/corruption-metrics.ts'
import { collectDeadLetters } from '../../monitoring/dead-letter-metrics.ts'
import { collectLeaderWaits } from '../../monitoring/leader-wait-metrics.ts'
import { MetadataChangeLog } from '../../monitoring/metadata-change-log.ts'
import { registerObjectStoreMetrics } from '../../monitoring/object-store-metrics.ts'
import {
  collectBrokers,
  collectDirectories,
  collectReplicas,
  collectStrays,
  collectTopics,
} from '../../monitoring/partition-metrics.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'

async function collect(scrape: Scrape, services: BrokerServices, quorum: ClusterQuorum): Promise<void> {
  const { world, config, settings, partitions, groups, traffic } = services
  const { clock } = world
  const { nodeId } = config
  const { image, isActive } = quorum
  collectDirectories(scrape, world.disk, config.logDirectories)
  collectStrays(scrape, world.disk, services.logs.directories)
  if (isActive) collectBrokers(scrape, image)
  collectLeaderWaits(scrape, partitions.leaderWaits)
  // Until the node has applied its metadata, a dynamic config that hides the names would not be in effect.
  if (partitions.image === null || !settings.boolean('observability.names.enable')) return
  collectCorruptRanges(scrape, nodeId, services.repairs.corruptions)
  if (isActive) await runInSlices(clock, collectTopics(scrape, image))
  await runInSlices(clock, traffic.collect(scrape))
  await runInSlices(clock, collectReplicas(scrape, nodeId, partitions.all()))
  await collectDeadLetters(scrape, partitions.all(), world.calendar.wallMs())
  const states = groups.running.filter((one) => one.unavailableCode === 0).map(({ state }) => state)
  await collectLag(scrape, services, states)
}

function logChanges(quorum: ClusterQuorum, { clock, log }: World): void {
  const changes = new MetadataChangeLog(clock, log)
  let before = quorum.image
  quorum.listen(async (image, delta) => {
    if (quorum.isActive) changes.onCommitted(before, image, delta)
    before = image
  })
  let lastLeaderId = -1
  const onLeaderKnown = (leaderId: number, leaderEpoch: number): void => {
    if (leaderId < 0) return
    const isSuccessor = lastLeaderId >= 0 && lastLeaderId !== leaderId
    const reason = isSuccessor
      ? `: it won the election after node ${lastLeaderId} resigned or became unreachable`
      : ''
    log.info(`Node ${leaderId} is the active controller in epoch ${leaderEpoch}${reason}`, {
      controllerId: leaderId,
    })
    lastLeaderId = leaderId
  }
  onLeaderKnown(quorum.status.leaderId, quorum.status.leaderEpoch)
  quorum.onLeaderKnown(onLeaderKnown)
}

export function startMonitoring(services: BrokerServices, quorum: ClusterQuorum): void {
  const { metrics, config, traffic, world } = services
  metrics.gauge('sluice_build_info', 'Always 1. The labels identify the node and its version.', () => 1, {
    version: SOFTWARE_VERSION,
    node_id: String(config.nodeId),
    cluster_id: quorum.clusterId,
  })
  registerObjectStoreMetrics(metrics, () => quorum.image, config, world.clock)
  registerCorruptionMetrics(metrics, () => services.repairs.corruptions)
  metrics.addCollector((scrape) => collect(scrape, services, quorum))
  quorum.listen(async (_image, { topicsDeleted }) => {
    for (const { name } of topicsDeleted) traffic.onTopicDeleted(name)
  })
  logChanges(quorum, world)

  const backups = new BackupWatch(services)
  quorum.listen(async () => backups.onMetadataChanged())
}
