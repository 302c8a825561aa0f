/** DescribeHealth (1002): the health of the cluster as the broker sees it, also without a quorum. */

import { array, bool, float64, int16, int32, string, struct, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'
import { corruptionFields } from './verification.ts'

export const describeHealth = api({
  key: 1_002,
  name: 'DescribeHealth',
  versions: [4, 4],
  flexibleSince: 0,
  listeners: ['broker', 'controller'],
  request: {
    /** Requests only `reportingNodeId` and `quorumProblem`, which needs no right. */
    isQuorumOnly: bool({ tag: 0, default: false }),
  },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: true }),
    reportingNodeId: int32({ default: -1 }),
    quorumProblem: string({ nullable: true, default: null }),
    nodes: array(
      struct({
        nodeId: int32(),
        isBroker: bool(),
        isVoter: bool(),
        isUp: bool(),
        isCordoned: bool(),
        outOfSyncCount: int32(),
        restartObstacle: string({ nullable: true }),
        impairments: array(struct({ cause: string(), message: string() }), { default: [] }),
        /** Null if the node declares no host. */
        hostId: string({ nullable: true, default: null }),
        /** The node has a new disk, and cannot vote yet. */
        isRejoining: bool({ default: false }),
        /** The topics whose writes with acks=all would stop while the node's host is down. */
        interruptedTopics: array(string(), { default: [] }),
        /** Includes those that the list omits. */
        interruptedTopicCount: int32({ default: 0 }),
      }),
      { default: [] },
    ),
    // Each partition counts once, in its worst state. These also count the ones that the list omits.
    offlineCount: int32({ default: 0 }),
    underMinIsrCount: int32({ default: 0 }),
    underReplicatedCount: int32({ default: 0 }),
    unwritableCount: int32({ default: 0 }),
    partitions: array(
      struct({
        topic: string(),
        partition: int32(),
        state: string(),
        replicas: array(int32()),
        isr: array(int32()),
      }),
      { default: [] },
    ),
    /** What needs attention, but does not make the cluster unhealthy. */
    warnings: array(string(), { default: [] }),
    /** -1 if backups are off, or there is no restore point. */
    newestRestorePointAgeMs: float64({ default: -1 }),
    /** Each topic's partitions that are below min ISR or unwritable. Null with an error. */
    unwritableTopics: array(struct({ topic: string(), partitionCount: int32() }), {
      nullable: true,
      default: null,
    }),
    /** The first ranges of each broker with the impairment `log-corrupt`. */
    corruptions: array(struct({ brokerId: int32(), ...corruptionFields }), { tag: 0, default: [] }),
    /** The first partitions of each impairment that concerns single partitions. */
    impairedPartitions: array(
      struct({ brokerId: int32(), cause: string(), topic: string(), partition: int32() }),
      {
        tag: 1,
        default: [],
      },
    ),
    /** What is left of a restore or recovery, and conflicts with nodes of another history. */
    historyProblems: array(string(), { tag: 2, default: [] }),
    /** The ports that the reporting node has been failing to connect to, whether or not their nodes run. */
    brokenLinks: array(
      struct({ fromNodeId: int32(), toNodeId: int32(), port: string(), address: string(), reason: string() }),
      { tag: 3, default: [] },
    ),
    /** Addresses that several brokers advertise, and that are not served as shared addresses. */
    addressProblems: array(string(), { tag: 4, default: [] }),
    /** The brokers that are gateways of kafkajs clients. */
    gatewayIds: array(int32(), { tag: 5, default: [] }),
  },
})

export type DescribeHealthResponse = Value<typeof describeHealth.response>
