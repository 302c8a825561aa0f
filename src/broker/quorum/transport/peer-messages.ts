/**
 * `quorum.proto` as data, so that nothing is parsed at runtime. A test compares the two.
 *
 * Messages generated for `@bufbuild/protobuf` would need no second library, but loading that one takes about four
 * times as long as protobufjs's light build, at every start of a node and of a test cluster.
 *
 * Field numbers are never changed or reused, because different versions communicate during a rolling upgrade.
 */
import type { INamespace } from 'protobufjs/light.js'

const int32 = (id: number) => ({ type: 'int32', id })
const fixed32 = (id: number) => ({ type: 'fixed32', id })
const int64 = (id: number) => ({ type: 'int64', id })
const bool = (id: number) => ({ type: 'bool', id })
const string = (id: number) => ({ type: 'string', id })
const message = (type: string, id: number) => ({ type, id })

export const PEER_PACKAGE = 'sluice.quorum.v1'

const service = {
  methods: {
    Exchange: {
      requestType: 'QuorumMessage',
      requestStream: true,
      responseType: 'QuorumMessage',
      responseStream: true,
    },
    Command: {
      requestType: 'CommandRequest',
      requestStream: true,
      responseType: 'CommandReply',
      responseStream: true,
    },
  },
}

const messages = {
  QuorumMessage: {
    oneofs: {
      message: {
        oneof: [
          'hello',
          'voteRequest',
          'voteResponse',
          'appendRequest',
          'appendResponse',
          'snapshotChunk',
          'snapshotResponse',
          'attach',
          'leaderHint',
          'takeOver',
          'clock',
        ],
      },
    },
    fields: {
      hello: message('Hello', 1),
      voteRequest: message('VoteRequest', 2),
      voteResponse: message('VoteResponse', 3),
      appendRequest: message('AppendRequest', 4),
      appendResponse: message('AppendResponse', 5),
      snapshotChunk: message('SnapshotChunk', 6),
      snapshotResponse: message('SnapshotResponse', 7),
      attach: message('Attach', 8),
      leaderHint: message('LeaderHint', 9),
      takeOver: message('TakeOver', 10),
      clock: message('ClockReading', 11),
      claim: message('HistoryClaim', 15),
    },
  },
  Hello: {
    fields: {
      clusterId: string(1),
      sender: message('ReplicaKey', 2),
      versions: message('NodeVersions', 3),
      clock: message('ClockReading', 4),
      holdings: message('Holdings', 5),
    },
  },
  Holdings: {
    fields: {
      partitionCount: int32(1),
      recordCount: int64(2),
      newestRecordMs: int64(3),
      isComplete: bool(4),
      awaitsVoters: bool(5),
    },
  },
  ClockReading: { fields: { wallMs: int64(1), isConfirmed: bool(2), jumpMs: int64(3) } },
  NodeVersions: {
    fields: {
      protocol: message('VersionRange', 1),
      apis: { rule: 'repeated', ...message('ApiRange', 2) },
      features: { rule: 'repeated', ...message('FeatureRange', 3) },
      release: string(4),
    },
  },
  VersionRange: { fields: { min: int32(1), max: int32(2) } },
  ApiRange: { fields: { key: int32(1), min: int32(2), max: int32(3) } },
  FeatureRange: { fields: { name: string(1), min: int32(2), max: int32(3) } },
  HistoryClaim: { fields: { history: string(1), isCommitted: bool(2), hasLeader: bool(3) } },
  ReplicaKey: { fields: { id: int32(1), directoryId: string(2) } },
  LogEnd: { fields: { endOffset: int64(1), epoch: int32(2) } },
  VoteRequest: {
    fields: {
      epoch: int32(1),
      isPreVote: bool(2),
      candidate: message('ReplicaKey', 3),
      voter: message('ReplicaKey', 4),
      log: message('LogEnd', 5),
      isTransfer: bool(6),
    },
  },
  VoteResponse: {
    fields: {
      epoch: int32(1),
      isPreVote: bool(2),
      voter: message('ReplicaKey', 3),
      granted: bool(4),
      leaderId: int32(5),
    },
  },
  AppendRequest: {
    fields: {
      epoch: int32(1),
      leaderId: int32(2),
      previous: message('LogEnd', 3),
      highWatermark: int64(4),
      round: int64(5),
      batches: { rule: 'repeated', type: 'bytes', id: 6 },
    },
  },
  AppendResponse: {
    oneofs: { outcome: { oneof: ['accepted', 'diverged'] } },
    fields: {
      epoch: int32(1),
      replica: message('ReplicaKey', 2),
      round: int64(3),
      accepted: message('Accepted', 4),
      diverged: message('Diverged', 5),
      appliedOffset: int64(6),
    },
  },
  Accepted: { fields: { endOffset: int64(1) } },
  Diverged: { fields: { log: message('LogEnd', 1) } },
  SnapshotChunk: {
    fields: {
      epoch: int32(1),
      leaderId: int32(2),
      snapshot: message('LogEnd', 3),
      position: int64(4),
      isLast: bool(5),
      bytes: { type: 'bytes', id: 6 },
    },
  },
  SnapshotResponse: {
    fields: {
      epoch: int32(1),
      replica: message('ReplicaKey', 2),
      snapshot: message('LogEnd', 3),
      nextPosition: int64(4),
      installed: bool(5),
    },
  },
  Attach: { fields: { epoch: int32(1), replica: message('ReplicaKey', 2), log: message('LogEnd', 3) } },
  LeaderHint: { fields: { epoch: int32(1), leaderId: int32(2), leaderAt: message('Address', 3) } },
  Address: { fields: { host: string(1), port: int32(2) } },
  TakeOver: { fields: { epoch: int32(1), leaderId: int32(2) } },
  CommandRequest: {
    fields: { sender: message('Hello', 1), payload: { type: 'bytes', id: 2 }, correlationId: fixed32(15) },
  },
  CommandReply: {
    oneofs: { outcome: { oneof: ['payload', 'notController', 'failed'] } },
    fields: {
      payload: { type: 'bytes', id: 1 },
      notController: message('LeaderHint', 2),
      failed: message('Failed', 3),
      failedCorrelationId: fixed32(14),
      correlationId: fixed32(15),
    },
  },
  Failed: { fields: { reason: string(1) } },
}

const nested = {
  SluiceQuorum: service,
  ...Object.fromEntries(
    Object.entries(messages).map(([name, type]) => [name, { edition: 'proto3', ...type }]),
  ),
}

/** protobufjs's JSON descriptor of `quorum.proto`. */
export const peerMessages: INamespace = {
  nested: { sluice: { nested: { quorum: { nested: { v1: { nested } } } } } },
}
