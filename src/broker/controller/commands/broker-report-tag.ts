/** A Sluice-specific tagged field in BrokerHeartbeat: the broker's report on its own health. */

import type { BrokerReport } from '../../../coordination/health/broker-report.ts'
import { impairmentCauses } from '../../../coordination/health/impairments.ts'
import { compile, encodeToBuffer } from '../../../protocol/codec/compile.ts'
import { corruptionFields } from '../../../protocol/extensions/verification.ts'
import {
  array,
  int32,
  string,
  struct,
  type UnknownTaggedField,
  uuid,
} from '../../../protocol/schema/field.ts'
import { message } from '../../../protocol/schema/message.ts'

const TAG = 10_001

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
      }),
    ),
    diskStalledMs: int32(),
    diskDelayMs: int32(),
    unreachableBrokers: array(int32()),
  },
})

const INT32_MAX = 2 ** 31 - 1

export function writeBrokerReport(report: BrokerReport): readonly UnknownTaggedField[] {
  const diskStalledMs = Math.min(report.diskStalledMs, INT32_MAX)
  const diskDelayMs = Math.min(report.diskDelayMs, INT32_MAX)
  return [{ tag: TAG, data: encodeToBuffer(brokerReport, 0, { ...report, diskStalledMs, diskDelayMs }) }]
}

/** Null if the broker sent none. Causes that only a later version knows are dropped. */
export function readBrokerReport(fields: readonly UnknownTaggedField[] | undefined): BrokerReport | null {
  const data = fields?.find(({ tag }) => tag === TAG)?.data
  const decoded = data === undefined ? null : compile(brokerReport, 0).decode(data)
  if (decoded?.ok !== true) return null
  const problems = decoded.value.problems.flatMap(
    ({ cause: name, message: text, directoryIds, corruptions }) =>
      impairmentCauses
        .filter((cause) => cause === name)
        .map((cause) => ({
          cause,
          message: text,
          directoryIds,
          ...(corruptions.length > 0 && { corruptions }),
        })),
  )
  return { ...decoded.value, problems }
}
