/** Sends share state commands to another broker's coordinators, as the five ShareGroupState APIs. */

import type { ShareStateCommand, ShareStateResult } from '../../../coordination/share/coordinator/decide.ts'
import { UNSET } from '../../../coordination/share/coordinator/state.ts'
import {
  fromWireBatch,
  toOffset,
  toWireBatch,
  type WireStateBatch,
} from '../../../coordination/share/state-batches.ts'
import { deleteShareGroupState } from '../../../protocol/messages/delete-share-group-state.ts'
import { initializeShareGroupState } from '../../../protocol/messages/initialize-share-group-state.ts'
import { readShareGroupState } from '../../../protocol/messages/read-share-group-state.ts'
import { readShareGroupStateSummary } from '../../../protocol/messages/read-share-group-state-summary.ts'
import { writeShareGroupState } from '../../../protocol/messages/write-share-group-state.ts'
import { PRIVATE_TAGS } from '../../../protocol/private-tags.ts'
import { writeTaggedInt64 } from '../../../protocol/tagged-int64.ts'
import type { BrokerConnection } from '../../peers/broker-channel.ts'

/** A partition's result in any of the responses. */
interface WireResult {
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly stateEpoch?: number
  readonly leaderEpoch?: number
  readonly startOffset?: bigint
  readonly deliveryCompleteCount?: number
  readonly stateBatches?: readonly WireStateBatch[]
}

/** Sends one request for each API and group. Returns the results in the order of `commands`. */
export async function sendStateCommands(
  connection: BrokerConnection,
  commands: readonly ShareStateCommand[],
): Promise<ShareStateResult[]> {
  const results = new Map<ShareStateCommand, ShareStateResult | undefined>()
  for (const batch of Map.groupBy(commands, ({ type, id }) => `${type} ${id.groupId}`).values()) {
    const received = await send(connection, batch)
    if (received.length !== batch.length) throw new Error('The share coordinator omitted a partition')
    for (const [index, command] of batch.entries()) results.set(command, received[index])
  }
  return commands.map((command) => results.get(command) as ShareStateResult)
}

function send(
  connection: BrokerConnection,
  commands: readonly ShareStateCommand[],
): Promise<ShareStateResult[]> {
  const { type, id } = commands[0] as ShareStateCommand
  // Each API's schema takes the fields that it has.
  const topics = commands.map((command) => ({ topicId: command.id.topicId, partitions: [toWire(command)] }))
  const body = { groupId: id.groupId, topics }
  switch (type) {
    case 'initialize':
      return connection.request(initializeShareGroupState, body, resultsOf)
    case 'read':
      return connection.request(readShareGroupState, body, resultsOf)
    case 'read-summary':
      return connection.request(readShareGroupStateSummary, body, resultsOf)
    case 'write':
      return connection.request(writeShareGroupState, body, resultsOf)
    case 'delete':
      return connection.request(deleteShareGroupState, body, resultsOf)
  }
}

function toWire(command: ShareStateCommand) {
  const stateEpoch = 'stateEpoch' in command ? (command.stateEpoch ?? UNSET) : UNSET
  return {
    partition: command.id.partition,
    stateEpoch,
    // DeleteShareGroupState has no field for the epoch.
    _unknownTaggedFields:
      command.type === 'delete'
        ? writeTaggedInt64(PRIVATE_TAGS.deleteShareGroupStatePartition.stateEpoch, stateEpoch)
        : undefined,
    leaderEpoch: 'leaderEpoch' in command ? command.leaderEpoch : UNSET,
    startOffset: BigInt('startOffset' in command ? command.startOffset : UNSET),
    deliveryCompleteCount: command.type === 'write' ? command.deliveryCompleteCount : UNSET,
    stateBatches: command.type === 'write' ? command.stateBatches.map(toWireBatch) : [],
  }
}

function resultsOf(response: {
  readonly results: readonly { readonly partitions: readonly WireResult[] }[]
}): ShareStateResult[] {
  return response.results
    .flatMap(({ partitions }) => partitions)
    .map((result) => ({
      errorCode: result.errorCode,
      errorMessage: result.errorMessage,
      stateEpoch: result.stateEpoch ?? 0,
      leaderEpoch: result.leaderEpoch ?? 0,
      startOffset: toOffset(result.startOffset ?? -1n),
      deliveryCompleteCount: result.deliveryCompleteCount ?? UNSET,
      stateBatches: result.stateBatches?.map(fromWireBatch) ?? [],
    }))
}
