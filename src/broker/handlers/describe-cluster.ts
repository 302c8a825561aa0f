/**
 * DescribeCluster (60), versions 0–2: the cluster id, the controller, and the brokers on the client's
 * listener (KIP-700).
 */

import { describeCluster as describe } from '../../coordination/metadata/describe/describe-cluster.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { publicAccess } from './common/access.ts'
import { clientView } from './common/client-view.ts'
import { serve } from './common/handler.ts'

export const describeClusterHandler = serve(describeCluster, publicAccess(), (request, call, permissions) => {
  call.reply(describe(call.broker.quorum.image, request, clientView(call, permissions)))
})
