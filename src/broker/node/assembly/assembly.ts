/** Constructs a node's services and wires them together. */

import { limits } from '../../../runtime/limits.ts'
import { RateLimitedWarning } from '../../../runtime/rate-limited-warning.ts'
import { Semaphore } from '../../../storage/semaphore.ts'
import { AbsentBrokers } from '../../controller/active/absent-brokers.ts'
import { Balancer } from '../../controller/active/balancer.ts'
import { ControllerDuties } from '../../controller/active/controller-duties.ts'
import { DelegationTokenManager } from '../../controller/active/delegation-token-manager.ts'
import { RestartReservations } from '../../controller/active/restart-reservations.ts'
import { VoterRepairer } from '../../controller/active/voter-repairer.ts'
import { AlterPartitionManager } from '../../controller/broker-side/alter-partition-manager.ts'
import { ControllerLease, ownControllerLeaseMs } from '../../controller/broker-side/controller-lease.ts'
import { IsrChangeLog } from '../../controller/broker-side/isr-change-log.ts'
import { LoadReporter } from '../../controller/broker-side/load-reporter.ts'
import { ProducerIdManager } from '../../controller/broker-side/producer-id-manager.ts'
import { WorkReporter } from '../../controller/broker-side/work-reporter.ts'
import { Controller } from '../../controller/controller.ts'
import { AbsentMembers } from '../../coordinators/groups/absent-member-lists.ts'
import { GroupCoordinators } from '../../coordinators/groups/group-coordinators.ts'
import { BOUNDS_TIMEOUT_MS } from '../../coordinators/groups/partition-bounds.ts'
import { ShareCoordinators } from '../../coordinators/share/share-coordinators.ts'
import { TransactionCoordinators } from '../../coordinators/transactions/transaction-coordinators.ts'
import { FetchSessions } from '../../fetch/fetch-sessions.ts'
import { MissedRecords } from '../../fetch/missed-records.ts'
import { Refetches } from '../../fetch/refetches.ts'
import { Gateway } from '../../forwarding/gateway.ts'
import { LateCopies } from '../../forwarding/late-copies.ts'
import { ProducerConnections } from '../../forwarding/producer-connections.ts'
import { Router } from '../../forwarding/router.ts'
import { createDeadLetterTopic, ensureShareStateTopic } from '../../handlers/common/auto-topic-creation.ts'
import { LoopbackHint } from '../../handlers/common/loopback-hint.ts'
import type { BrokerServices } from '../../handlers/common/services.ts'
import { CommitlessProofs } from '../../handlers/consumers/commitless-proofs.ts'
import { LogStartResets } from '../../handlers/consumers/log-start-resets.ts'
import { MemberRedirect } from '../../handlers/consumers/member-redirect.ts'
import { StartTickets } from '../../handlers/consumers/start-tickets.ts'
import { controllerCommands } from '../../handlers/controller-commands.ts'
import { handlers } from '../../handlers/index.ts'
import { LinkProbes } from '../../health/link-probes.ts'
import type { NodeHealth } from '../../health/node-health.ts'
import { burstLimitedLog } from '../../monitoring/burst-limited-log.ts'
import { TopicTraffic } from '../../monitoring/topic-traffic.ts'
import { SlabPool } from '../../network/slab-pool.ts'
import { dueClockOf } from '../../partitions/due-timer.ts'
import { LogDirectoryMoves } from '../../partitions/log-directory-moves.ts'
import { PartitionRegistry, type PartitionReplication } from '../../partitions/partition-registry.ts'
import { ProducerAdmission } from '../../partitions/producer-admission.ts'
import { PeerConnection } from '../../peers/peer-connection.ts'
import { ReusedConnections } from '../../peers/reused-connections.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'
import { MajorityContact } from '../../quorum/voters/majority-contact.ts'
import { MutationQuotas } from '../../quotas/mutation-quotas.ts'
import { LogRepairs } from '../../repair/log-repairs.ts'
import { ReplicaFetchers } from '../../replication/replica-fetchers.ts'
import { SuspectedLeaders } from '../../replication/suspected-leaders.ts'
import { SchemaValidation } from '../../schemas/schema-validation.ts'
import { LeaderComparison } from '../../scrub/leader-comparison.ts'
import { scrubLimits } from '../../scrub/limits.ts'
import { ShareLeaders } from '../../share/share-leaders.ts'
import { ShareSessions } from '../../share/share-sessions.ts'
import { logConfigWarnings } from '../config-warning-log.ts'
import { assembleHealth, type HealthParts } from './health-assembly.ts'
import { createMetering } from './metering.ts'
import { startMonitoring } from './monitoring.ts'
import type { NodeContext } from './node-context.ts'

/** The connect timeout for the check that a new voter is reachable. */
const VOTER_PROBE_TIMEOUT_MS = 3_000

export interface BrokerParts {
  readonly services: BrokerServices
  readonly health: NodeHealth
  /** Stops the replica fetchers, the partition ticks and the AlterPartition requests. */
  close(): void
}

/** `brokerEpoch` returns -1 until the broker is registered. */
export function assembleParts(context: NodeContext, brokerEpoch: () => bigint): BrokerParts {
  const { config, world, metrics, settings, storage, quorum } = context
  const controller = createController(context, () => health)
  const access = followAccessChanges(context)
  logConfigWarnings(quorum, config, brokerEpoch, world.log)

  const isrChanges = createIsrChangeLog(context)
  const proposals = createAlterPartitionManager(context, controller, isrChanges, brokerEpoch)
  const suspectedLeaders = suspectLostPeers(context)
  const fetchers = createFetchers(context, suspectedLeaders, brokerEpoch)
  const partitions = createPartitions(context, { controller: proposals, following: fetchers })

  const reporter = reportLoad(context, controller, partitions, brokerEpoch)
  const majority = new MajorityContact(config.nodeId, quorum, world.clock)
  const lease = createControllerLease(quorum, majority)
  const { connectToBroker, probes } = createProbedConnector(context, fetchers)
  const comparison: LeaderComparison = new LeaderComparison(() => services)
  const watched = { controller, lease, majority, partitions, fetchers, probes, comparison }
  const health: HealthParts = assembleHealth(context, watched, () => services)
  const forwarding = createForwarding(context, () => services)

  const services: BrokerServices = {
    world,
    config,
    metrics,
    ...access,
    settings,
    handlers,
    quorum,
    controller,
    controllerLease: lease,
    health: health.cluster,
    clusterClock: context.clusterClock,
    isrChanges,
    partitions,
    logs: storage.manager,
    logDirectoryMoves: new LogDirectoryMoves(storage.manager, partitions, world),
    producerIds: new ProducerIdManager(config.nodeId, controller, quorum),
    producerAdmission: new ProducerAdmission(storage.manager.producerBudget, world.clock, metrics),
    connectToBroker,
    ...forwarding,
    repairs: new LogRepairs(() => services, metrics),
    ...createGroupServices(context, () => services, forwarding.gateway),
    transactions: new TransactionCoordinators(() => services, metrics),
    ...createShareServices(context, () => services),
    schemas: new SchemaValidation(() => services),
    suspectedLeaders,
    fetchSessions: createFetchSessions(context),
    usage: createMetering(context, partitions, () => services),
    backups: null,
    bucketAdmin: null,
    comparison,
    verificationSlots: new Semaphore(scrubLimits.requestsAtOnce),
    traffic: new TopicTraffic(metrics, () => quorum.image),
    work: new WorkReporter(context, controller),
    loopbackHint: new LoopbackHint(config, world),
    rejectedBatches: new RateLimitedWarning(world.clock, world.log, 'Rejected a record batch'),
  }

  services.repairs.start()
  startMonitoring(services, quorum)
  return {
    services,
    health: health.node,
    close() {
      closeServices(services)
      for (const part of [reporter, proposals]) part.close()
      health.node.stop()
      fetchers.stop()
      partitions.stop()
    },
  }
}

function followAccessChanges({
  quorum,
  audit,
  authorizer,
  security: { tls, logins },
}: NodeContext): Pick<BrokerServices, 'audit' | 'authorizer' | 'tls' | 'logins'> {
  // The broker's registration is a change too, so the ACLs are indexed before the first client is admitted.
  quorum.listen(async () => {
    authorizer.refresh()
    logins.onMetadataChanged()
  })
  return { audit, authorizer, tls, logins }
}

function suspectLostPeers({ world, quorum }: NodeContext): SuspectedLeaders {
  const suspectedLeaders = new SuspectedLeaders(world.clock)
  quorum.onPeerLost((nodeId) => suspectedLeaders.suspectBriefly(nodeId))
  return suspectedLeaders
}

/** A failed connection to a broker starts a probe of the links. */
function createProbedConnector(
  context: NodeContext,
  fetchers: ReplicaFetchers,
): Pick<BrokerServices, 'connectToBroker'> & { readonly probes: LinkProbes } {
  const { world, config, quorum } = context
  const connectToBroker = peerConnector(context, (host, port) => probes.onConnectFailed(host, port))
  const isFetchingFrom = (brokerId: number): boolean => fetchers.isFetchingFrom(brokerId)
  const probes: LinkProbes = new LinkProbes({ world, config, quorum, connectToBroker, isFetchingFrom })
  return { connectToBroker, probes }
}

function createPartitions(
  { config, storage, settings, world, metrics, quorum }: NodeContext,
  replication: PartitionReplication,
): PartitionRegistry {
  const partitions = new PartitionRegistry(
    config.nodeId,
    storage.logs,
    settings,
    world.clock,
    metrics,
    replication,
    world.log,
    dueClockOf(world),
  )
  partitions.awaitsVoters = () => quorum.awaitsVoters
  return partitions
}

function closeServices(services: BrokerServices): void {
  const parts = [
    services.absentMembers,
    services.commitlessProofs,
    services.router,
    services.work,
    services.shareLeaders,
    services.shares,
    services.transactions,
    services.groups,
    services.health,
    services.repairs,
    services.producerAdmission,
    services.boundsConnections,
    services.comparison,
  ]
  for (const part of parts) part.close()
}

/** Connects to other brokers. The connections share their receive buffers. */
function peerConnector(
  { world, security, quorum }: NodeContext,
  onFailed: (host: string, port: number) => void,
): BrokerServices['connectToBroker'] {
  const slabs = new SlabPool()
  return (host, port, options) => {
    const withCluster = { ...options, clusterId: quorum.clusterId }
    const opening = PeerConnection.open(world, slabs, host, port, withCluster, security.interBroker)
    opening.catch(() => onFailed(host, port))
    return opening
  }
}

function createForwarding(
  { world, metrics }: NodeContext,
  services: () => BrokerServices,
): Pick<BrokerServices, 'router' | 'lateCopies' | 'gateway' | 'producerConnections'> {
  return {
    router: new Router(services),
    lateCopies: new LateCopies(world.clock),
    gateway: new Gateway(services),
    producerConnections: new ProducerConnections(services, world, metrics),
  }
}

function createGroupServices(
  { config, world, metrics }: NodeContext,
  services: () => BrokerServices,
  gateway: Gateway,
): Pick<
  BrokerServices,
  | 'groups'
  | 'absentMembers'
  | 'memberRedirect'
  | 'boundsConnections'
  | 'logStartResets'
  | 'commitlessProofs'
  | 'startTickets'
  | 'missedRecords'
  | 'refetches'
> {
  const absentMembers = new AbsentMembers(services)
  return {
    groups: new GroupCoordinators(services),
    absentMembers,
    memberRedirect: new MemberRedirect({ world, gateway, absentMembers }),
    boundsConnections: new ReusedConnections(services, 'start-offsets', BOUNDS_TIMEOUT_MS),
    logStartResets: new LogStartResets(),
    commitlessProofs: new CommitlessProofs(services),
    startTickets: new StartTickets(config.nodeId, world.clock),
    missedRecords: new MissedRecords(world, metrics),
    refetches: new Refetches(world.clock),
  }
}

function createShareServices(
  { metrics, settings }: NodeContext,
  services: () => BrokerServices,
): Pick<BrokerServices, 'shares' | 'shareLeaders' | 'shareSessions'> {
  return {
    shares: new ShareCoordinators(services, () => ensureShareStateTopic(services())),
    shareLeaders: new ShareLeaders(services, metrics, (name) => createDeadLetterTopic(services(), name)),
    shareSessions: new ShareSessions(metrics, () => settings.number('group.share.max.share.sessions')),
  }
}

function createIsrChangeLog({ config, world }: NodeContext): IsrChangeLog {
  return new IsrChangeLog(config.nodeId, {
    ...world,
    log: burstLimitedLog(world.clock, world.log, 'ISR changes'),
  })
}

function createFetchers(
  { config, world, settings, metrics, security, quorum }: NodeContext,
  suspectedLeaders: SuspectedLeaders,
  brokerEpoch: () => bigint,
): ReplicaFetchers {
  return new ReplicaFetchers({
    nodeId: config.nodeId,
    world,
    settings,
    metrics,
    brokerEpoch,
    clusterId: () => quorum.clusterId,
    interBrokerListener: () => config.interBrokerListener,
    security: security.interBroker,
    suspectedLeaders,
  })
}

function createControllerLease(quorum: ClusterQuorum, majority: MajorityContact): ControllerLease {
  return new ControllerLease(
    () => quorum.appliedOffset,
    (nowMs, sessionMs) => majority.hasRecentMajority(nowMs, ownControllerLeaseMs(sessionMs)),
  )
}

function createFetchSessions({ world, settings }: NodeContext): FetchSessions {
  return new FetchSessions(world.random, () =>
    Math.min(limits.fetchSessionsMax, settings.number('max.incremental.fetch.session.cache.slots')),
  )
}

/** A controller needs a report from each broker when either of them is new. */
function reportLoad(
  { config, world, settings, storage, quorum }: NodeContext,
  controller: Controller,
  partitions: PartitionRegistry,
  brokerEpoch: () => bigint,
): LoadReporter {
  const { nodeId } = config
  const reporter = new LoadReporter({
    nodeId,
    clock: world.clock,
    settings,
    controller,
    partitions,
    logs: storage.manager,
  })
  const reportIfRegistered = (): void => {
    if (brokerEpoch() >= 0n) reporter.reportSoon()
  }
  quorum.onLeaderKnown((leaderId) => {
    if (leaderId >= 0) reportIfRegistered()
  })
  quorum.listen(async (_image, { brokersChanged }) => {
    if (brokersChanged.some(({ id, after }) => id === nodeId && after?.fenced === false)) reportIfRegistered()
  })
  return reporter
}

function createAlterPartitionManager(
  { config, world, quorum }: NodeContext,
  controller: Controller,
  isrChanges: IsrChangeLog,
  brokerEpoch: () => bigint,
): AlterPartitionManager {
  quorum.listen(async (image, delta) => {
    // Until the broker is registered it replays old changes.
    if (brokerEpoch() >= 0n) isrChanges.onCommitted(image, delta)
  })
  const manager = new AlterPartitionManager({
    onProposed: (proposal) => isrChanges.onProposed(proposal),
    controller,
    image: () => quorum.image,
    brokerId: config.nodeId,
    brokerEpoch,
    clock: world.clock,
    log: world.log,
  })
  quorum.onLeaderKnown((leaderId) => {
    if (leaderId >= 0) manager.onControllerChanged()
  })
  return manager
}

function createController(
  { security, config, world, metrics, settings, quorum }: NodeContext,
  health: () => HealthParts,
): Controller {
  const node = { nodeId: config.nodeId, statics: config.statics }
  const duties = new ControllerDuties(quorum, node, world, {
    sessionTimeoutMs: () => settings.number('broker.session.timeout.ms'),
    heartbeatIntervalMs: () => settings.number('broker.heartbeat.interval.ms'),
    rebalances: () => settings.boolean('auto.leader.rebalance.enable'),
    rebalanceIntervalMs: () => settings.number('leader.imbalance.check.interval.seconds') * 1_000,
    interBrokerListener: config.interBrokerListener,
    initialUsers: security.initialUsers,
  })
  const { voters, listener, listenerName } = config.quorum
  // A quorum that started with one voter may have grown since.
  if (listener !== null) new VoterRepairer(quorum, world, voters, listenerName).start()
  quorum.onPeerLost((nodeId) => duties.onDisconnected(nodeId))
  return new Controller(
    {
      quorum,
      node,
      random: world.random,
      balancer: new Balancer(quorum, node, world, settings),
      tokens: new DelegationTokenManager(quorum, node, world),
      restarts: new RestartReservations(quorum, world.clock),
      mutationQuotas: new MutationQuotas(world.clock, metrics, settings),
      absentBrokers: config.quorum.roles.includes('broker')
        ? new AbsentBrokers(quorum, world.clock)
        : undefined,
      canReach: async (host, port) =>
        (await world.peers.probe({ host, port }, VOTER_PROBE_TIMEOUT_MS)) === 'listening',
      hasLiveSession: (brokerId) => duties.hasLiveSession(brokerId),
      renewSession: (brokerId, brokerEpoch) => duties.renewSession({ brokerId, brokerEpoch }),
      onBrokerReport: (brokerId, brokerEpoch, report) =>
        health().monitor.onReport(brokerId, brokerEpoch, report),
      describeHealth: () => health().cluster.report(),
    },
    controllerCommands,
    world.log,
  )
}
