/** Constructs the parts that watch the health of this node and of the cluster. */

import { healthLimits } from '../../../coordination/health/limits.ts'
import { addressProblems } from '../../../coordination/metadata/describe/shared-address.ts'
import type { ControllerLease } from '../../controller/broker-side/controller-lease.ts'
import { ClusterHealth } from '../../controller/cluster-health.ts'
import type { Controller } from '../../controller/controller.ts'
import { anyErrorResponse } from '../../handlers/any-error-response.ts'
import type { BrokerServices } from '../../handlers/common/services.ts'
import { AccessConfirmations, type ConfirmationServices } from '../../health/access-confirmations.ts'
import { DirectoryAssignments } from '../../health/directory-assignments.ts'
import { FencedProducers } from '../../health/fenced-producers.ts'
import { HealthMonitor } from '../../health/health-monitor.ts'
import type { LinkProbes } from '../../health/link-probes.ts'
import { NodeHealth } from '../../health/node-health.ts'
import { SelfCheck } from '../../health/self-check.ts'
import { StaleMetadataGuard } from '../../health/stale-metadata-guard.ts'
import type { PartitionRegistry } from '../../partitions/partition-registry.ts'
import type { MajorityContact } from '../../quorum/voters/majority-contact.ts'
import type { ReplicaFetchers } from '../../replication/replica-fetchers.ts'
import type { LeaderComparison } from '../../scrub/leader-comparison.ts'
import type { NodeContext } from './node-context.ts'

export interface HealthParts {
  readonly node: NodeHealth
  readonly cluster: ClusterHealth
  readonly monitor: HealthMonitor
}

export interface WatchedParts {
  readonly controller: Controller
  readonly lease: ControllerLease
  readonly majority: MajorityContact
  readonly partitions: PartitionRegistry
  readonly fetchers: ReplicaFetchers
  readonly probes: LinkProbes
  readonly comparison: LeaderComparison
}

export function assembleHealth(
  { config, world, metrics, settings, storage, volumes, quorum, clusterClock, security }: NodeContext,
  { controller, lease, majority, partitions, fetchers, probes, comparison }: WatchedParts,
  services: () => Pick<
    BrokerServices,
    'gateway' | 'producerConnections' | 'repairs' | 'groups' | 'transactions' | 'shares'
  > &
    ConfirmationServices,
): HealthParts {
  const { nodeId } = config
  const selfCheck = new SelfCheck({
    logs: storage.manager,
    volumes,
    links: () => {
      const probed = probes.unreachable.map(({ toNodeId }) => toNodeId)
      const unreachableBrokers = [
        ...new Set([...fetchers.failingLeaders(healthLimits.unreachableMs), ...probed]),
      ]
      return { unreachableBrokers, quorumCallers: quorum.callerIds }
    },
    clockProblem: () => clusterClock.problem,
    corruptions: () => services().repairs.corruptions,
    differingPartitions: () => comparison.differing,
    leaderWaits: () => partitions.leaderWaits,
    log: world.log,
  })
  const producers = new FencedProducers(services, anyErrorResponse)
  const coordinators = () => [services().groups, services().transactions, services().shares]
  const confirmations = new AccessConfirmations(services)
  const node = new NodeHealth({
    nodeId,
    clock: world.clock,
    metrics,
    quorum,
    selfCheck,
    probes,
    hurryRetention: () => storage.hurryRetention(),
    guard: new StaleMetadataGuard({
      nodeId,
      world,
      settings,
      partitions,
      lease,
      majority,
      producers,
      coordinators,
    }),
    checkAccess: (connections) =>
      security.access.check(
        (nowMs, withinMs) => lease.holds(nowMs, withinMs) || majority.wasFollowed(nowMs, withinMs),
        (nowMs, withinMs) => confirmations.check(nowMs, withinMs),
        connections,
      ),
    assignments: new DirectoryAssignments(nodeId, storage.manager, controller),
  })
  const cluster = new ClusterHealth(quorum, config, world, {
    impairments: () => node.impairments,
    brokenLinks: () => [...quorum.brokenLinks, ...probes.unreachable],
    addressProblems: () => addressProblems(quorum.image, config),
    leaderRebalancing: () => ({
      isEnabled: settings.boolean('auto.leader.rebalance.enable'),
      intervalMs: settings.number('leader.imbalance.check.interval.seconds') * 1_000,
    }),
  })
  const monitor = new HealthMonitor({
    quorum,
    node: config,
    world,
    stallTimeoutMs: () => settings.number('disk.stall.timeout.ms'),
    metadataStallMs: () => selfCheck.metadataStallMs,
  })
  return { node, cluster, monitor }
}
