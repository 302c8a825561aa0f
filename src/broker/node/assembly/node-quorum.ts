/** Opens this node's part of the metadata quorum from its config and its storage. */
import type { PeerTls } from '../../../runtime/peers.ts'
import type { World } from '../../../runtime/world.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { Settings } from '../../config/settings.ts'
import { controllerApis } from '../../controller/controller.ts'
import { controllerCommands } from '../../handlers/controller-commands.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'
import { openRaftQuorum } from '../../quorum/open-raft-quorum.ts'
import type { RaftQuorumOptions } from '../../quorum/raft-quorum-options.ts'
import type { ClockExchange } from '../../quorum/transport/peer-frames.ts'
import { ownVersions } from '../../quorum/transport/peer-versions.ts'
import type { BrokerStorage } from '../broker-storage.ts'
import { storedRecordsOf } from '../rejoin/holdings.ts'

/** Resolves when the node takes part in the quorum, which may have no leader yet. */
export async function openNodeQuorum(
  config: BrokerConfig,
  settings: Settings,
  storage: BrokerStorage,
  world: World,
  tls: PeerTls | null,
  isRejoining: boolean,
  clocks: ClockExchange,
): Promise<ClusterQuorum> {
  const { voters, bootstrapServers, listener, listenerName } = config.quorum
  const unconfiguredSource = isRejoining ? 'peer' : 'local'
  const options: RaftQuorumOptions = {
    clusterId: storage.clusterId,
    clusterIdSource: config.clusterId === null ? unconfiguredSource : 'configured',
    storedHistory: storage.history,
    storedRecords: (image) => storedRecordsOf(storage.manager, image),
    nodeId: config.nodeId,
    directoryId: storage.metadataDirectoryId,
    voters,
    bootstrapServers,
    listener: listener === null ? null : { host: listener.host, port: listener.port },
    listenerName,
    tls,
    clocks,
    timeouts: {
      electionTimeoutMs: settings.number('controller.quorum.election.timeout.ms'),
      fetchTimeoutMs: settings.number('controller.quorum.fetch.timeout.ms'),
    },
    versions: ownVersions(controllerApis(controllerCommands)),
    bytesBetweenSnapshots: () => settings.number('metadata.log.max.record.bytes.between.snapshots'),
    snapshotIntervalMs: () => settings.number('metadata.log.max.snapshot.interval.ms'),
  }
  const quorum = await openRaftQuorum(options, storage.metadata, world)
  await quorum.start()
  return quorum
}
