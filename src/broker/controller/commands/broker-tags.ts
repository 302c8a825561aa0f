/** The tagged fields that Sluice adds to a broker's requests to the controller. */

import { relaxesFlushing } from '../../../coordination/configs/flush-policy.ts'
import { type ConfigLookup, emptyLayers } from '../../../coordination/configs/resolve.ts'
import type { BrokerReport } from '../../../coordination/health/broker-report.ts'
import { impairmentCauses } from '../../../coordination/health/impairments.ts'
import { compile, encodeToBuffer } from '../../../protocol/codec/compile.ts'
import { corruptionFields } from '../../../protocol/extensions/verification.ts'
import { PRIVATE_TAGS } from '../../../protocol/private-tags.ts'
import {
  array,
  hasTag,
  int32,
  string,
  struct,
  type UnknownTaggedField,
  uuid,
} from '../../../protocol/schema/field.ts'
import { message } from '../../../protocol/schema/message.ts'

const brokerReport = message({
  name: 'BrokerReport',
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    problems: array(
      struct({
        cause: string(),
        message: string(),
        directoryIds: array(uuid(), { nullable: true }),
        corruptions: array(struct(corruptionFields), { tag: 0, default: [] }),
        partitions: array(struct({ topic: string(), partition: int32() }), { tag: 1, default: [] }),
      }),
    ),
    diskStalledMs: int32(),
    diskDelayMs: int32(),
    unreachableBrokers: array(int32()),
    quorumCallers: array(int32(), { tag: 0, default: [] }),
  },
})

const INT32_MAX = 2 ** 31 - 1

/** In BrokerHeartbeat: the broker's report on its own health. */
export function writeBrokerReport(report: BrokerReport): readonly UnknownTaggedField[] {
  const diskStalledMs = Math.min(report.diskStalledMs, INT32_MAX)
  const diskDelayMs = Math.min(report.diskDelayMs, INT32_MAX)
  return [
    {
      tag: PRIVATE_TAGS.brokerHeartbeatRequest.report,
      data: encodeToBuffer(brokerReport, 0, { ...report, diskStalledMs, diskDelayMs }),
    },
  ]
}

/** Null if the broker sent none. Causes that only a later version knows are dropped. */
export function readBrokerReport(fields: readonly UnknownTaggedField[] | undefined): BrokerReport | null {
  const data = fields?.find(({ tag }) => tag === PRIVATE_TAGS.brokerHeartbeatRequest.report)?.data
  const decoded = data === undefined ? null : compile(brokerReport, 0).decode(data)
  if (decoded?.ok !== true) return null
  const problems = decoded.value.problems.flatMap(
    ({ cause: name, message: text, directoryIds, corruptions, partitions }) =>
      impairmentCauses
        .filter((cause) => cause === name)
        .map((cause) => ({
          cause,
          message: text,
          directoryIds,
          ...(corruptions.length > 0 && { corruptions }),
          ...(partitions.length > 0 && { partitions }),
        })),
  )
  return { ...decoded.value, problems }
}

const ID_BYTES = 4

/**
 * In AlterPartition: the followers that have lost committed records.
 *
 * A replica that leaves the ISR normally stays eligible for election (KIP-966). The leader lists the replicas whose
 * logs end below the high watermark, so that the controller does not elect them. Returns undefined for an empty list.
 */
export function writeLostReplicas(brokerIds: readonly number[]): readonly UnknownTaggedField[] | undefined {
  if (brokerIds.length === 0) return undefined
  const data = Buffer.alloc(brokerIds.length * ID_BYTES)
  for (const [index, id] of brokerIds.entries()) data.writeInt32BE(id, index * ID_BYTES)
  return [{ tag: PRIVATE_TAGS.alterPartitionPartition.lostReplicas, data }]
}

export function readLostReplicas(fields: readonly UnknownTaggedField[] | undefined): readonly number[] {
  const data =
    fields?.find(({ tag }) => tag === PRIVATE_TAGS.alterPartitionPartition.lostReplicas)?.data ??
    Buffer.alloc(0)
  const ids: number[] = []
  for (let at = 0; at + ID_BYTES <= data.length; at += ID_BYTES) ids.push(data.readInt32BE(at))
  return ids
}

/** In AlterPartition: the leader hands over to a replica that is ahead, and stays eligible. Earlier releases ignore it. */
export const HAND_OVER: UnknownTaggedField = {
  tag: PRIVATE_TAGS.alterPartitionPartition.handOver,
  data: Buffer.alloc(0),
}

export function isHandOver(fields: readonly UnknownTaggedField[] | undefined): boolean {
  return hasTag(fields, HAND_OVER.tag)
}

const NO_TOPIC_CONFIGS: ConfigLookup = new Map<string, string>()

/**
 * In BrokerRegistration: the broker's static config relaxes flushing.
 *
 * The controller needs this to judge whether an unclean shutdown may have lost data, and sees only dynamic configs.
 * Returns undefined if the static config keeps the default flush policy.
 */
export function writeRelaxedFlush(statics: ConfigLookup): readonly UnknownTaggedField[] | undefined {
  return relaxesFlushing(NO_TOPIC_CONFIGS, { ...emptyLayers, static: statics })
    ? [{ tag: PRIVATE_TAGS.brokerRegistrationRequest.relaxedFlush, data: Buffer.alloc(0) }]
    : undefined
}

export function readRelaxedFlush(fields: readonly UnknownTaggedField[] | undefined): boolean {
  return hasTag(fields, PRIVATE_TAGS.brokerRegistrationRequest.relaxedFlush)
}
