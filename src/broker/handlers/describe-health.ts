/** DescribeHealth (1002): Sluice's API for `sluice cluster health`. Every broker answers from what it knows. */
import type { PartitionState } from '../../coordination/metadata/describe/partition-health.ts'
import { errorCode } from '../../protocol/errors.ts'
import { describeHealth } from '../../protocol/extensions/describe-health.ts'
import { limits } from '../../runtime/limits.ts'
import { needsCluster } from './common/access.ts'
import { serve } from './common/handler.ts'

export const describeHealthError = (_request: unknown, code: number, errorMessage: string | null) => ({
  throttleTimeMs: 0,
  errorCode: code,
  errorMessage,
})

export const describeHealthHandler = serve(
  describeHealth,
  needsCluster('DESCRIBE', describeHealthError),
  (_request, call, permissions) => {
    const { quorumProblem, nodes, partitions } = call.broker.health.report()
    const countOf = (wanted: PartitionState): number =>
      partitions.filter(({ state }) => state === wanted).length
    call.reply({
      throttleTimeMs: 0,
      errorCode: errorCode.NONE,
      errorMessage: null,
      reportingNodeId: call.broker.config.nodeId,
      quorumProblem,
      nodes,
      offlineCount: countOf('offline'),
      underMinIsrCount: countOf('under-min-isr'),
      underReplicatedCount: countOf('under-replicated'),
      partitions: partitions
        .filter(({ topic }) => permissions.allows('DESCRIBE', 'Topic', topic))
        .slice(0, limits.healthPartitionsListedMax),
    })
  },
)
