/** The APIs of groups with server-side assignment: consumer, share and streams groups. */

import type { Handler } from '../common/handler.ts'
import {
  alterShareGroupOffsetsHandler,
  deleteShareGroupOffsetsHandler,
} from './change-share-group-offsets.ts'
import { consumerGroupHeartbeatHandler } from './consumer-group-heartbeat.ts'
import { groupDescribeHandlers } from './describe.ts'
import { describeShareGroupOffsetsHandler } from './describe-share-group-offsets.ts'
import { shareGroupHeartbeatHandler } from './share-group-heartbeat.ts'
import { streamsGroupHeartbeatHandler } from './streams-group-heartbeat.ts'

export const groupHandlers: readonly Handler[] = [
  consumerGroupHeartbeatHandler,
  shareGroupHeartbeatHandler,
  streamsGroupHeartbeatHandler,
  ...groupDescribeHandlers,
  describeShareGroupOffsetsHandler,
  alterShareGroupOffsetsHandler,
  deleteShareGroupOffsetsHandler,
]
