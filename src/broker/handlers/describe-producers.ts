/** DescribeProducers (61), version 0: the producers that a replica knows, and their open transactions (KIP-664). */

import { topicNameProblem } from '../../coordination/metadata/topic-name.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  type DescribeProducersResponse,
  describeProducers,
} from '../../protocol/messages/describe-producers.ts'
import { needsEachTopic } from './common/access.ts'
import { errorResponses } from './common/error-responses.ts'
import { type AccessTo, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'

type PartitionResponse = DescribeProducersResponse['topics'][number]['partitions'][number]

function describePartition(broker: BrokerServices, topic: string, partitionIndex: number): PartitionResponse {
  const isValid = topicNameProblem(topic) === undefined
  const partition = isValid
    ? broker.partitions.byName(topic, partitionIndex)
    : errorCode.INVALID_TOPIC_EXCEPTION
  const code = typeof partition === 'number' ? partition : partition.replicaError(-1)
  const producers = typeof partition === 'number' || code !== 0 ? [] : partition.log.activeProducers()
  const activeProducers = producers.map((producer) => ({
    producerId: producer.producerId,
    producerEpoch: producer.producerEpoch,
    lastSequence: producer.lastSequence,
    lastTimestamp: BigInt(producer.lastTimestampMs),
    coordinatorEpoch: producer.coordinatorEpoch,
    currentTxnStartOffset: BigInt(producer.currentTransactionStartOffset),
  }))
  return { partitionIndex, errorCode: code, errorMessage: null, activeProducers }
}

const access: AccessTo<typeof describeProducers> = needsEachTopic(
  'READ',
  'topics',
  errorResponses.DescribeProducers,
)

export const describeProducersHandler = serve(describeProducers, access, (request, call) => {
  // A partition can have many producers, so repeating it must not multiply the response.
  const seen = new Set<string>()
  const topics = request.topics.map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes
      .filter((index) => seen.size < seen.add(`${name}\0${index}`).size)
      .map((index) => describePartition(call.broker, name, index)),
  }))
  call.reply({ throttleTimeMs: 0, topics })
})
