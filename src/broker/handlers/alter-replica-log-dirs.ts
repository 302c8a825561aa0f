/**
 * AlterReplicaLogDirs (34), versions 1–2: moves replicas between log directories. Responds once the moves
 * have started.
 */

import {
  type AlterReplicaLogDirsResponseInput,
  alterReplicaLogDirs,
} from '../../protocol/messages/alter-replica-log-dirs.ts'
import { needsCluster } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'

type Result = NonNullable<AlterReplicaLogDirsResponseInput['results']>[number]

const access: AccessTo<typeof alterReplicaLogDirs> = needsCluster('ALTER', errorResponses.AlterReplicaLogDirs)

export const alterReplicaLogDirsHandler = serve(alterReplicaLogDirs, access, (request, call) => {
  const byTopic = new Map<string, Map<number, { partitionIndex: number; errorCode: number }>>()
  for (const { path, topics } of request.dirs) {
    for (const { name, partitions } of topics) {
      const results = byTopic.get(name) ?? new Map()
      byTopic.set(name, results)
      for (const partitionIndex of partitions)
        results.set(partitionIndex, {
          partitionIndex,
          errorCode: call.broker.logDirectoryMoves.start(name, partitionIndex, path),
        })
    }
  }
  const results = [...byTopic].map(
    ([topicName, partitions]): Result => ({ topicName, partitions: [...partitions.values()] }),
  )
  call.reply({ throttleTimeMs: 0, results })
})
