/**
 * DescribeTopicPartitions (75), version 0: paginated topic metadata with eligible leader replicas (KIP-966).
 */

import { describeTopicPartitions as describe } from '../../coordination/metadata/describe/describe-topic-partitions.ts'
import { describeTopicPartitions } from '../../protocol/messages/describe-topic-partitions.ts'
import { checkedByHandler } from './common/access.ts'
import { clientView } from './common/client-view.ts'
import { serve } from './common/handler.ts'

export const describeTopicPartitionsHandler = serve(
  describeTopicPartitions,
  checkedByHandler(),
  (request, call, permissions) => {
    call.reply(
      describe(call.broker.quorum.image, request, clientView(call, permissions, request.topics.length === 0)),
    )
  },
)
