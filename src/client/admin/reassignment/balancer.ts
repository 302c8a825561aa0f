/** Admin operations on Sluice's balancer. */
import { type BalanceResponse, balance, balanceAction } from '../../../protocol/extensions/balance.ts'
import { brokerError, ClientError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'

/** Returns the plan and the progress after the action. Every action can be repeated safely. */
export function callBalancer(
  cluster: Cluster,
  action: keyof typeof balanceAction,
  topics: readonly string[] = [],
): Promise<BalanceResponse> {
  return cluster.retrying(async () => {
    const response = await cluster.request(null, balance, { action: balanceAction[action], topics })
    if (response.errorCode === 0) return response
    const error = brokerError(response.errorCode, 'the balancer', response.errorMessage)
    // The controller knows every topic, so a retry cannot find this one.
    throw error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
      ? new ClientError(error.code, error.message, false)
      : error
  })
}
