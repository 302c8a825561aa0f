/**
 * Records each node's view of the registered brokers, and of the job queue's leader epochs, as the node applies it.
 *
 * A leader whose metadata lags waits for a different set of brokers than the metadata log names. The observer
 * uses the `BrokerOptions.followed` hook.
 */
import type { BrokerOptions } from '../../broker/node/broker.ts'
import type { History } from '../history.ts'

export function observeBrokerView(
  history: History,
  nowMs: () => number,
  node: number,
): Pick<BrokerOptions, 'followed'> {
  return {
    followed: (image, { brokersChanged, partitionsChanged }) => {
      const { brokers } = image
      if (partitionsChanged.length > 0) history.share.onImage(node, image, nowMs())
      if (brokersChanged.length > 0) history.brokerViews.push({ node, atMs: nowMs(), brokers })
    },
  }
}
