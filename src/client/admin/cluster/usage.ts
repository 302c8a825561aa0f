/** Reads the usage that a Sluice cluster has metered. */
import { errorCode } from '../../../protocol/errors.ts'
import { type UsageResponse, usage, usageAction } from '../../../protocol/extensions/usage.ts'
import { brokerError, ClientError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'
import { checkOptions, invalidOption } from '../../options.ts'

/** Usage is kept per hour. A report covers the hours that begin at or after `from` and before `to`. */
export interface UsagePeriod {
  readonly from: Date
  readonly to: Date
}

export interface UsageRow {
  readonly topic: string
  /** Null for the storage of a topic that had no producer in the period. */
  readonly principal: string | null
  readonly bytesIn: number
  readonly bytesOut: number
  /** On disk, of one replica. A topic's storage is divided among its producers by their bytes. */
  readonly storedByteHours: number
  /** In tiered storage, which holds one copy for all replicas. It is divided in the same way. */
  readonly remoteByteHours: number
}

export interface UsageReport {
  /** Sorted by topic and principal. */
  readonly rows: readonly UsageRow[]
  /** False if a broker has `usage.metering.enable=false`. */
  readonly isEnabled: boolean
  /** These brokers are down or could not write to the usage topic, so their latest usage may be missing. */
  readonly incompleteBrokerIds: readonly number[]
}

/** Longer than a broker's own limit for a write. */
const FLUSH_TIMEOUT_MS = 10_000
/** The broker reads the usage topic from the start of the period. */
const DESCRIBE_TIMEOUT_MS = 120_000

const date = {
  expected: 'a valid Date',
  accepts: (value: unknown) => Number.isFinite((value as Partial<Date> | null)?.getTime?.()),
}

/** Returns null for a broker that did not respond. */
async function flush(cluster: Cluster, nodeId: number): Promise<UsageResponse | null> {
  try {
    return await cluster.request(
      nodeId,
      usage,
      { action: usageAction.flush },
      { timeoutMs: FLUSH_TIMEOUT_MS },
    )
  } catch (error) {
    if (error instanceof ClientError && error.retriable) return null
    throw error
  }
}

const compare = (a: string, b: string): number => Number(a > b) - Number(a < b)

/** Makes every broker flush first, so that the report includes the traffic up to the call. */
export async function describeUsage(cluster: Cluster, period: UsagePeriod): Promise<UsageReport> {
  checkOptions('the period', period, { from: date, to: date })
  const fromMs = period.from?.getTime()
  const toMs = period.to?.getTime()
  if (!(fromMs < toMs)) throw invalidOption('the period needs `from` and a later `to`')
  const brokerIds = (await cluster.refresh([])).brokers.map(({ nodeId }) => nodeId)
  const flushed = await Promise.all(brokerIds.map((nodeId) => flush(cluster, nodeId)))
  const leaderId = flushed.find((one) => one !== null && one.leaderId >= 0)?.leaderId ?? null
  const request = { action: usageAction.describe, fromMs, toMs }
  const response = await cluster.request(leaderId, usage, request, { timeoutMs: DESCRIBE_TIMEOUT_MS })
  if (response.errorCode !== errorCode.NONE)
    throw brokerError(response.errorCode, 'the usage', response.errorMessage)
  const unflushed = brokerIds.filter((_, index) => flushed[index]?.errorCode !== errorCode.NONE)
  return {
    rows: response.rows
      .map(({ topic, principal, bytesIn, bytesOut, storedByteHours, remoteByteHours }) => ({
        topic,
        principal,
        bytesIn,
        bytesOut,
        storedByteHours,
        remoteByteHours,
      }))
      .sort((a, b) => compare(a.topic, b.topic) || compare(a.principal ?? '', b.principal ?? '')),
    isEnabled: flushed.every((one) => one?.isEnabled !== false),
    incompleteBrokerIds: [...new Set([...unflushed, ...response.fencedBrokerIds])].sort((a, b) => a - b),
  }
}
