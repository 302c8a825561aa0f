/** Balance (1001): describes the balancer's plan and progress, after an optional action. */
import {
  array,
  bool,
  float64,
  type Input,
  int8,
  int16,
  int32,
  int64,
  string,
  struct,
  type Value,
} from '../schema/field.ts'
import { api } from '../schema/message.ts'

/**
 * `run` spreads the gateways' clients if that is planned. It then executes plans until the cluster is balanced, even if the balancer is off,
 * and `stop` withdraws that.
 * `release` lets the balancer move the manually assigned partitions of `topics`.
 */
export const balanceAction = { describe: 0, run: 1, stop: 2, release: 3 } as const

const share = struct({ replicas: int32(), leaders: int32(), bytes: int64() })

export const balance = api({
  key: 1_001,
  name: 'Balance',
  versions: [0, 2],
  flexibleSince: 0,
  listeners: ['broker'],
  request: { action: int8(), topics: array(string()) },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: true }),
    isEnabled: bool({ default: false }),
    isRequested: bool({ default: false }),
    // What keeps the balancer from doing more.
    obstacles: array(string(), { default: [] }),
    manualTopics: array(string(), { default: [] }),
    // These also count the moves that the list omits.
    runningCount: int32({ default: 0 }),
    plannedCount: int32({ default: 0 }),
    remainingBytes: int64({ default: 0n }),
    moves: array(
      struct({
        topic: string(),
        partition: int32(),
        before: array(int32()),
        after: array(int32()),
        reason: string(),
        sizeBytes: int64(),
        isRunning: bool(),
      }),
      { default: [] },
    ),
    brokers: array(
      struct({
        brokerId: int32(),
        before: share,
        after: share,
        // The share of its time in which the broker was working, or -1 if it has not reported that.
        busyShare: float64({ since: 1, ignorable: true, default: -1 }),
        // The topics whose leaders are on this broker because most of their writes arrive there.
        gatheredTopics: array(string(), { since: 1, ignorable: true, default: [] }),
        // The share of the client ids whose gateway this broker is, now and after `run`.
        clientShare: float64({ since: 2, ignorable: true, default: 0 }),
        plannedClientShare: float64({ since: 2, ignorable: true, default: 0 }),
        isBusyGateway: bool({ since: 2, ignorable: true, default: false }),
      }),
      { default: [] },
    ),
    // Only release 0.8.0 fills this.
    spreadTopics: array(string(), { since: 1, until: 1, ignorable: true, default: [] }),
  },
})

export type BalanceRequest = Value<typeof balance.request>
export type BalanceResponse = Value<typeof balance.response>
export type BalanceResponseInput = Input<typeof balance.response>
