/**
 * A controller command: one API that the active controller executes.
 *
 * Most commands are a pure decision over the metadata image and never see the client's connection. The broker
 * that receives the request forwards it if another node is the active controller (KIP-590).
 */

import type { BrokerReport } from '../../../coordination/health/broker-report.ts'
import type { NodeFacts } from '../../../coordination/metadata/config-layers.ts'
import type { QuorumFacts } from '../../../coordination/metadata/decide/update-features.ts'
import type { MetadataDecision } from '../../../coordination/metadata/decision.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import type { Fields, StructInput, StructValue } from '../../../protocol/schema/field.ts'
import type { Api } from '../../../protocol/schema/message.ts'
import type { Random } from '../../../runtime/random.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'
import type { MutationQuotas } from '../../quotas/mutation-quotas.ts'
import type { AbsentBrokers } from '../active/absent-brokers.ts'
import type { Balancer } from '../active/balancer.ts'
import type { DelegationTokenManager } from '../active/delegation-token-manager.ts'
import type { RestartReservations } from '../active/restart-reservations.ts'
import type { HealthReport } from '../cluster-health.ts'
import type { Requester } from './envelope.ts'

/** How long a command that changed nothing waits for other brokers to apply earlier changes. */
const NOOP_COMMAND_APPLY_WAIT_MS = 1_000

export interface ControllerContext {
  readonly quorum: ClusterQuorum
  /** `Controller` adds the quorum's facts. */
  readonly node: NodeFacts & QuorumFacts
  /** The broker that received the request from the client. */
  readonly receivedBy: number
  /** Null for a command of a node itself. */
  readonly requester: Requester | null
  readonly mutationQuotas: MutationQuotas
  readonly balancer: Balancer
  readonly tokens: DelegationTokenManager
  readonly restarts: RestartReservations
  readonly random: Random
  /** Unset on a dedicated controller, which cannot know how many brokers will register. */
  readonly absentBrokers?: AbsentBrokers | undefined
  /** Whether the broker has an unexpired session, in which case no other process may register with its id. */
  hasLiveSession(brokerId: number): boolean
  /** Whether the address accepts connections from the controller. */
  canReach(host: string, port: number): Promise<boolean>
  /** Renews the session of this incarnation of the broker. */
  renewSession(brokerId: number, brokerEpoch: bigint): void
  onBrokerReport(brokerId: number, brokerEpoch: bigint, report: BrokerReport): void
  /** The health of the cluster as this controller sees it. */
  describeHealth(): HealthReport
}

export interface ControllerCommand<Q extends Fields = Fields, R extends Fields = Fields> {
  readonly api: Api<Q, R>
  /** The time allowed for the request, including the response. */
  readonly timeoutMs: (request: StructValue<Q>) => number
  /** Runs on the active controller. Rejects like `MetadataQuorum.submit`. */
  readonly execute: (
    request: StructValue<Q>,
    context: ControllerContext,
    apiVersion: number,
  ) => Promise<StructInput<R>>
  /** Builds the response for a request that failed as a whole. */
  readonly errorResponse: (request: StructValue<Q>, code: number, message: string) => StructInput<R>
}

/** The timeout of a request that has none of its own. */
export const COMMAND_TIMEOUT_MS = 30_000
/** Minimum time for the round trip to the controller, for clients that set a timeout of 0. */
const ROUND_TRIP_MS = 1_000
/**
 * Share of the client's timeout spent waiting for other brokers. The rest lets the response arrive in time.
 */
const APPLY_WAIT_SHARE = 0.75

interface DecisionCommandSpec<Q extends Fields, R extends Fields> {
  readonly decide: (
    image: MetadataImage,
    request: StructValue<Q>,
    context: ControllerContext,
    nextOffset: number,
    apiVersion: number,
  ) => MetadataDecision<StructInput<R>>
  readonly errorResponse: ControllerCommand<Q, R>['errorResponse']
  readonly timeoutMs?: (request: StructValue<Q>) => number
  /**
   * Delays the response until every live broker has applied the change, within the request's timeout. A
   * client then finds its change on any broker.
   */
  readonly awaitsAllBrokers: boolean
}

/** Builds a command from a single metadata decision. */
export function decisionCommand<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  {
    decide,
    errorResponse,
    awaitsAllBrokers,
    timeoutMs = () => COMMAND_TIMEOUT_MS,
  }: DecisionCommandSpec<Q, R>,
): ControllerCommand<Q, R> {
  return {
    api,
    errorResponse,
    timeoutMs: awaitsAllBrokers ? (request) => Math.max(timeoutMs(request), ROUND_TRIP_MS) : timeoutMs,
    async execute(request, context, apiVersion) {
      const { quorum } = context
      let hasChanges = false
      const reply = await quorum.submit((image, nextOffset) => {
        const decision = decide(image, request, context, nextOffset, apiVersion)
        hasChanges = decision.records.length > 0
        return decision
      })
      if (awaitsAllBrokers) {
        // A response such as TOPIC_ALREADY_EXISTS may reveal a change committed just before, so it waits too.
        // But a request that changed nothing waits only briefly for an unresponsive broker.
        const budgetMs = timeoutMs(request) * APPLY_WAIT_SHARE
        const waitMs = hasChanges ? budgetMs : Math.min(budgetMs, NOOP_COMMAND_APPLY_WAIT_MS)
        await quorum.whenApplied(quorum.appliedOffset, () => liveBrokers(quorum.image), waitMs)
      }
      return reply
    },
  }
}

function* liveBrokers(image: MetadataImage): Generator<number> {
  for (const broker of image.brokers.values()) if (!broker.fenced) yield broker.id
}

/** Erases the request and response types for the registry. */
export function untyped<Q extends Fields, R extends Fields>(
  command: ControllerCommand<Q, R>,
): ControllerCommand {
  // Safe, because the command's own API decodes its requests and encodes its responses.
  return command as unknown as ControllerCommand
}
