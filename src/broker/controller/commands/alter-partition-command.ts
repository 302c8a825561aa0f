/**
 * AlterPartition (56): a partition leader proposes a new ISR to the controller. It is not exposed to clients.
 */
import { decideAlterPartition } from '../../../coordination/metadata/decide/alter-partition.ts'
import { alterPartition } from '../../../protocol/messages/alter-partition.ts'
import { isHandOver, readLostReplicas } from './broker-tags.ts'
import { decisionCommand } from './command.ts'

export const alterPartitionCommand = decisionCommand(alterPartition, {
  decide: (image, request, { node }) =>
    decideAlterPartition(image, request, {
      ...node,
      lostBy: ({ _unknownTaggedFields: fields }) => readLostReplicas(fields),
      isHandOver: ({ _unknownTaggedFields: fields }) => isHandOver(fields),
    }),
  errorResponse: (_request, errorCode) => ({ throttleTimeMs: 0, errorCode, topics: [] }),
  timeoutMs: () => 5_000,
  awaitsAllBrokers: false,
})
