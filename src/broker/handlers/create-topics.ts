/**
 * CreateTopics (19), versions 2–7. The active controller decides. The response waits until every live broker
 * serves the new topics, so that the client's next request finds them.
 */
import { decideCreateTopics } from '../../coordination/metadata/decide/create-topics.ts'
import {
  type CreateTopicsRequest,
  type CreateTopicsResponseInput,
  createTopics,
} from '../../protocol/messages/create-topics.ts'
import { randomUuid } from '../../runtime/random.ts'
import { decisionCommand } from '../controller/command.ts'
import { replyAsync, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'

const creation = decisionCommand(createTopics, {
  decide: (image, request, { node, random, absentBrokers }) =>
    decideCreateTopics(image, request, {
      ...node,
      topicIds: request.topics.map(() => randomUuid(random)),
      absentBrokers: absentBrokers?.ids ?? [],
    }),
  errorResponse: (request, errorCode, errorMessage) => ({
    throttleTimeMs: 0,
    topics: request.topics.map(({ name }) => ({ name, errorCode, errorMessage })),
  }),
  timeoutMs: ({ timeoutMs }) => timeoutMs,
  awaitsAllBrokers: true,
})

export const createTopicsCommand: typeof creation = {
  ...creation,
  async execute(request, facts, apiVersion) {
    await facts.absentBrokers?.awaitRegistrations()
    return creation.execute(request, facts, apiVersion)
  },
}

/** Sends the request to the controller with this broker's static defaults, which the controller cannot see. */
export function forwardCreateTopics(
  { controller, config }: BrokerServices,
  apiVersion: number,
  request: CreateTopicsRequest,
): Promise<CreateTopicsResponseInput> {
  const orStatic = (value: number, name: string): number =>
    value === -1 ? Number(config.statics.get(name) ?? -1) : value
  const topics = request.topics.map((topic) => {
    if (topic.assignments.length > 0) return topic
    return {
      ...topic,
      numPartitions: orStatic(topic.numPartitions, 'num.partitions'),
      replicationFactor: orStatic(topic.replicationFactor, 'default.replication.factor'),
    }
  })
  return controller.call(createTopicsCommand, apiVersion, { ...request, topics })
}

export const createTopicsHandler = serve(createTopics, (request, call) =>
  replyAsync(call, forwardCreateTopics(call.broker, call.apiVersion, request)),
)
