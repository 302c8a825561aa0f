/** Lets a request see the records that `delivery.delay.ms` still holds back. */
import { INCLUDES_DELAYED } from '../protocol/delayed-records.ts'
import { describeHealth } from '../protocol/extensions/describe-health.ts'
import type { BrokerConnection } from './network/connection.ts'

const CONSUMER = -1

/** The replica id for Fetch and ListOffsets. Only Sluice delays records, and only it serves DescribeHealth. */
export function replicaIdFor(
  connection: Pick<BrokerConnection, 'versionOf'>,
  includeDelayed = false,
): number {
  return includeDelayed && connection.versionOf(describeHealth) !== null ? INCLUDES_DELAYED : CONSUMER
}
