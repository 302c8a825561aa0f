/**
 * Serves ListOffsets and DeleteRecords at a gateway, which its clients take for the leader of every partition.
 *
 * The handler runs first. The partitions that it refuses with NOT_LEADER_OR_FOLLOWER then go to their leaders.
 */
import { assert } from '../../../common/assert.ts'
import { backoffMs } from '../../../common/backoff.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { writeForwardedClient } from '../../../protocol/extensions/forwarding-tags.ts'
import { limits } from '../../../runtime/limits.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import { isPeerDenial } from '../../forwarding/forwarded-write.ts'
import type { BrokerConnection } from '../../peers/broker-channel.ts'
import { clientOf } from '../../requests/call.ts'
import { withOverrides } from './call-overrides.ts'
import { type Call, replyAsync } from './handler.ts'

interface ByPartition<Item = unknown> {
  readonly topics: readonly {
    readonly name: string
    readonly partitions: readonly (Item & { readonly partitionIndex: number })[]
  }[]
}

type Results = ByPartition<{ readonly errorCode: number }>
type Result = Results['topics'][number]['partitions'][number]

export interface LeaderApi<Request extends ByPartition, Response extends Results> {
  readonly name: string
  /** Whether a client with the gateway view can have sent the request. */
  readonly isForwarded: (request: Request, apiVersion: number) => boolean
  readonly handle: (request: Request, call: Call<Response>) => void
  /** Sends the request in a version with tagged fields, and returns the response as the client's version needs it. */
  readonly forward: (peer: BrokerConnection, request: Request, apiVersion: number) => Promise<Response>
}

export function forwardedToLeaders<Request extends ByPartition, Response extends Results>(
  api: LeaderApi<Request, Response>,
): LeaderApi<Request, Response>['handle'] {
  return (request, call) => {
    const { apiVersion, connection, broker } = call
    if (api.isForwarded(request, apiVersion) && broker.legacyProducers.gateway.serves(connection))
      replyAsync(call, serveByLeaders(api, request, call))
    else api.handle(request, call)
  }
}

function partitionsOf<Item>({ topics }: ByPartition<Item>): {
  readonly name: string
  readonly item: Item & { readonly partitionIndex: number }
}[] {
  return topics.flatMap(({ name, partitions }) => partitions.map((item) => ({ name, item })))
}

function keyOf({ name, item }: { name: string; item: { readonly partitionIndex: number } }): string {
  return `${name}-${item.partitionIndex}`
}

async function serveByLeaders<Request extends ByPartition, Response extends Results>(
  api: LeaderApi<Request, Response>,
  request: Request,
  call: Call<Response>,
): Promise<Response> {
  const { quorum, world, config } = call.broker
  const first = await serveAt(config.nodeId, api, request, call)
  assert(first !== null, 'this broker always responds to itself')
  const results = new Map<string, Result>(partitionsOf(first as Results).map((one) => [keyOf(one), one.item]))

  const endMs = world.clock.monotonicMs() + limits.forwardWaitMsShort
  for (let retries = 0; !call.connection.closed && world.clock.monotonicMs() < endMs; retries++) {
    const refused = partitionsOf(request).filter(
      (one) => results.get(keyOf(one))?.errorCode === errorCode.NOT_LEADER_OR_FOLLOWER,
    )
    if (refused.length === 0) break
    if (retries > 0) await pause(world.clock, backoffMs(limits.forwardBackoff, retries))

    const byLeader = Map.groupBy(
      refused,
      ({ name, item }) => topicByName(quorum.image, name)?.partitions.get(item.partitionIndex)?.leader,
    )
    const responses = [...byLeader].map(([leaderId = config.nodeId, led]) => {
      const topics = [...Map.groupBy(led, ({ name }) => name)].map(([name, ofTopic]) => ({
        name,
        partitions: ofTopic.map(({ item }) => item),
      }))
      return serveAt(leaderId, api, { ...request, topics }, call)
    })
    for (const response of await Promise.all(responses))
      for (const one of partitionsOf(response ?? { topics: [] })) results.set(keyOf(one), one.item)
  }

  const topics = first.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map((item) => results.get(keyOf({ name, item })) ?? item),
  }))
  return { ...first, topics }
}

/** Resolves with null if another broker did not respond, or did not accept this one as a broker. */
async function serveAt<Request extends ByPartition, Response extends Results>(
  brokerId: number,
  api: LeaderApi<Request, Response>,
  request: Request,
  call: Call<Response>,
): Promise<Response | null> {
  const { broker, apiVersion } = call
  if (brokerId === broker.config.nodeId)
    return await new Promise<Response>((reply) => api.handle(request, withOverrides(call, { reply })))

  const { principal, address } = clientOf(call)
  const tagged = { ...request, _unknownTaggedFields: writeForwardedClient(api.name, { principal, address }) }
  const send = async (peer: BrokerConnection): Promise<Response | null> => {
    const response = await api.forward(peer, tagged, apiVersion)
    const isDenied = partitionsOf(response as Results).some(({ item }) => isPeerDenial(peer, item.errorCode))
    return isDenied ? null : response
  }
  return (await broker.legacyProducers.gateway.channel.send(brokerId, send)) as Response | null
}
